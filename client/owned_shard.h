// OwnedShard: the Shard that a member gives to its function.
//
// Thread: as Shard; End from any.

#pragma once

#include <atomic>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "client/lead.h"
#include "client/producer.h"
#include "client/table_fold.h"
#include "service/base/mutex.h"
#include "service/base/time.h"

namespace quorum::client {

class OwnedShard final : public Shard {
 public:
  // `producer` has adopted the grant. Without a table, the shard keeps no rows. The references must
  // be valid while the function runs.
  OwnedShard(Grant grant, std::optional<TableState> table, Producer& producer,
             const std::atomic<MonoTime>& lease_end, const Clock& clock);

  // Moves the state on, never back.
  void End(State state);
  // Frees the rows, after the function has returned.
  void DropTable() { table_ = TableState(); }

  const Grant& grant() const override { return grant_; }
  State state() override;
  bool AwaitEnd(Duration time_max) override;
  MonoTime lease_end() const override { return lease_end_.load(); }
  const TableState& table() const override { return table_; }
  AppendOutcome Append(std::vector<v1::Record> records) override;

 private:
  void Apply(Offset offset, std::vector<v1::Record> records);

  const Grant grant_;
  const bool keeps_rows_;
  Producer& producer_;
  const std::atomic<MonoTime>& lease_end_;
  const Clock& clock_;
  TableState table_;

  Mutex mutex_;
  CondVar changed_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kOwned;
};

}  // namespace quorum::client
