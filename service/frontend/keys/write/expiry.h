// Expiry deletes the keys whose TTL is over, in the partitions that this node leads.
//
// A sweep visits each local replica of a topic with key.leases, and refreshes its table. So
// followers have their own deadlines (leases.h), and an election prolongs nothing. A leader also
// visits after a leased Put, and at its next deadline.
//
// With --warm-tables, the sweep also refreshes the other topics with key.partitioner, so that a new
// leader need not load its table first.
//
// The tombstones are a compare-and-set at the table's position. They commit only if the expired
// records are still the last ones of their keys, whoever leads by then. Rows change only through
// the log, so an unknown outcome needs no handling.
//
// Lifecycle: owned by shared_ptr. It ends with its tables. Thread: any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/write/turns.h"
#include "service/rpc/key_stats.h"

namespace quorum::frontend {

class Expiry : public std::enable_shared_from_this<Expiry> {
 public:
  // `turns` sees each refresh, so that it learns of expired locks and of a lost leadership.
  Expiry(std::shared_ptr<KeyTables> tables, std::shared_ptr<Turns> turns)
      : tables_(std::move(tables)), turns_(std::move(turns)), parts_(tables_->parts()) {}

  void Start() { Sweep(0); }
  // A Put with a TTL was committed here.
  void NoteLeasedPut(const std::string& topic, const FoundPartition& partition);
  void AddStats(KeyStats* stats) const;

 private:
  static constexpr size_t kBatchKeysMax = 1'000;
  // Keeps `parts_` alive (KeyTables::Hold).
  using Hold = std::shared_ptr<void>;

  struct Replica {
    std::string topic;
    // Otherwise its table is only kept warm.
    bool leases_keys = true;
    // A visit runs, with its refresh and at most one append.
    bool busy = false;
    // When the next visit is due, besides those of the sweep.
    MonoTime due = kNever;
    size_t batch_keys = kBatchKeysMax;
    // The disks refuse appends, and when they have last stopped doing so.
    bool storage_full = false;
    MonoTime freed_at = MonoTime::min();
    // Both are as of the last visit, and only for a leader.
    size_t leased_keys = 0;
    MonoTime next_deadline = kNever;
  };

  void Sweep(size_t step);
  void ListReplicas();
  void Visit(PartitionId id, const Hold& hold);
  void OnRefreshed(PartitionId id, const Hold& hold, const Refreshed& refreshed);
  void OnAppended(PartitionId id, size_t keys, const shard::AppendResult& result);
  void EndVisit(PartitionId id, MonoTime next);
  void VisitAt(PartitionId id, MonoTime at, Replica* replica) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::shared_ptr<KeyTables> tables_;
  const std::shared_ptr<Turns> turns_;
  ClientParts& parts_;
  // Only the sweep uses these two: its partitions, as of this position of the metadata log.
  std::vector<PartitionId> swept_;
  std::optional<Offset> listed_at_;
  mutable Mutex mutex_;
  std::map<PartitionId, Replica> replicas_ ABSL_GUARDED_BY(mutex_);
  uint64_t expiries_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::frontend
