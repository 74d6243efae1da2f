// OwnedShard: implements Shard (lead.h), a partition that a group member owns, with its key-value
// table. The member passes it to the application's work function.
//
// A table that tails the log gets its events from the client's thread, and applies them on the
// function's thread. So the function reads its rows without a lock.
//
// Thread: as Shard; End, Offer and the queries from any.

#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "client/cpp/keys/key_calls.h"
#include "client/cpp/lead/member_waits.h"
#include "client/cpp/read/table_fold.h"
#include "client/lead.h"
#include "client/producer.h"

namespace quorum::client {

// How long one append of a shard may take.
Duration AppendTimeOf(const LeadOptions& options);

class OwnedShard final : public Shard {
 public:
  // `producer` already uses the grant's producer id and epoch. Without a table, the shard keeps no
  // rows. The references must be valid while the function runs.
  OwnedShard(Grant grant, std::optional<TableState> table, Producer& producer,
             const std::atomic<MonoTime>& lease_end, const std::shared_ptr<ClientCore>& client,
             MemberWaits& waits);

  // Makes the table follow the events of Offer. Must run before the function. `on_demand` is called
  // on the function's thread when the event queue has space again, and while an append waits for
  // the table. It gets the awaited offset if a control record may precede that, because a tail does
  // not report such an offset by itself.
  using OnDemand = std::function<void(std::optional<Offset> awaited)>;
  void Follow(const LeadOptions& options, OnDemand on_demand);
  // Queues an event. False is backpressure: offer no more until `on_demand` is called.
  bool Offer(TailEvent event, size_t bytes);

  // Advances the state; it never goes back.
  void End(State state);
  // Frees the rows, after the function has returned.
  void DropTable();
  // When the state left kOwned, or kNever.
  MonoTime ended_at();
  // The error with which Fail has ended the shard.
  std::optional<Error> failure();

  const Grant& grant() const override { return grant_; }
  State state() override;
  bool AwaitEnd(Duration time_max) override { return AwaitState(State::kRevoked, time_max); }
  MonoTime lease_end() const override { return lease_end_.load(); }
  const TableState& table() const override { return fold_.has_value() ? fold_->state() : table_; }
  using Shard::AwaitChanges;
  std::set<std::string> AwaitChanges(Duration time_max) override;
  void Fail(Error error) override;
  AppendOutcome Append(std::vector<v1::Record> records) override;
  Result<std::vector<KeyEntry>> Txn(KeyTxn txn) override;

 private:
  struct Events {
    std::deque<TailEvent> events;
    // Offer has returned false for them.
    bool was_full = false;
  };

  // Waits for events until `until` or the state `stop`, and removes those that have come. A lost
  // shard has none.
  Events TakeEvents(MonoTime until, State stop);
  bool AwaitState(State least, Duration time_max);
  void Apply(Offset offset, std::vector<v1::Record> records);
  // Applies the result of TakeEvents to the table.
  void Pump(MonoTime until, State stop);
  // Ends the shard or awaits the table, as the failure of a Txn demands. `fence` is the index of
  // its `if_owner`. Returns the error for the caller.
  Error SettleTxn(Error error, size_t fence, MonoTime until);
  // Waits until the table has reached `end`. `epoch` is given if a write of this shard ends there.
  // Returns false after a timeout or a loss.
  bool AwaitTable(Offset end, std::optional<Epoch> epoch, MonoTime until);

  const Grant grant_;
  const bool keeps_rows_;
  Producer& producer_;
  KeyCalls keys_;
  const std::atomic<MonoTime>& lease_end_;
  const Clock& clock_;
  MemberWaits& waits_;
  // Follow moves the rows from `table_` to `fold_`, which applies the events.
  TableState table_;
  std::optional<TableFold> fold_;
  std::set<std::string> changed_keys_;
  OnDemand on_demand_;
  Duration append_time_ = Duration(0);
  std::function<void(const RetryNotice&)> on_retry_;

  Mutex mutex_;
  CondVar changed_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kOwned;
  MonoTime ended_at_ ABSL_GUARDED_BY(mutex_) = kNever;
  std::optional<Error> failure_ ABSL_GUARDED_BY(mutex_);
  std::deque<TailEvent> events_ ABSL_GUARDED_BY(mutex_);
  size_t event_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::client
