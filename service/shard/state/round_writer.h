// RoundWriter: gathers the writes of one round of the shard, for all partitions, and submits them
// as one synced write. It also holds back what may leave the node only after a write is synced
// (docs/internals/architecture.md, "The core"). If a vote left earlier, for example, a crash could
// make this node forget it, and the node could vote twice.
//
// Writes are numbered from 1 in the order in which they are submitted. number() is the number that
// the writes of the present round will carry, so effects can name it before the write exists.
//
// Guarantee: what waits for write n runs, in order of arrival, after OnDurable(m) with m >= n.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "absl/container/btree_set.h"
#include "base/format_level.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/shard/state/caller.h"
#include "service/shard/state/shard_context.h"
#include "storage/api/write_set.h"

namespace quorum::shard {

class RoundWriter {
 public:
  explicit RoundWriter(const ShardContext& context) : context_(context) {}

  void Add(storage::Write write);
  // Adds a write that must never be forgotten once it has had an effect: an epoch, a vote, or the
  // creation or deletion of a replica (WriteSet::exact_floor in storage/api/write_set.h).
  void AddExact(storage::Write write);
  // Makes this round store the changes of KnownStarts, even if it has no other write.
  void StoreStarts() { writes_.stores_starts = writes_.exact_floor = true; }

  // Stores a higher format level of the directory, before anything of that level is added.
  void RaiseFormatLevel(uint32_t level);
  // The writes of this round hold a part of the partition's log, or its election state.
  void TouchLog(PartitionId partition) { round_.logs.insert(partition); }
  void TouchElection(PartitionId partition) { round_.elections.push_back(partition); }
  // The writes of this round hold so many bytes of records: appended here, or fetched from a
  // leader.
  void CountAppended(size_t bytes);
  void CountFetched(size_t bytes);
  // The writes of this round hold one more append whose sync the meter is told of.
  void MeasureAppend() { ++round_.measured; }

  // For parts that add many writes at once.
  storage::WriteSet* writes() { return &writes_; }
  // The partitions whose log the writes of this round touch.
  const absl::btree_set<PartitionId>& touched_logs() const { return round_.logs; }

  uint64_t number() const { return number_; }
  // The newest write that there is, submitted or not.
  uint64_t newest() const { return writes_.empty() ? number_ - 1 : number_; }
  bool IsDurable(uint64_t number) const { return number <= durable_; }

  // Runs `action` once write `number` is synced: now, if it is synced already. A replica may change
  // its role or epoch meanwhile. The action must then drop a message to a peer, which speaks for
  // the earlier role. An answer to a client reports a fact, so it is never dropped.
  void AfterWrite(uint64_t number, std::function<void()> action);

  // Submits the writes of the round, if there are any. `synced` gets their number, on any thread.
  void Submit(std::function<void(uint64_t)> synced);
  // Write `number`, and all before it, are synced. Returns the partitions whose log or election
  // state these writes hold. The caller steps these, and calls Release.
  absl::btree_set<PartitionId> OnDurable(uint64_t number);
  // Runs the actions whose writes are synced.
  void Release();

  // True if so much waits for the disk that further requests of this caller must be refused.
  // Clients may use only half of the room, so that peers always find some.
  bool IsBehind(Caller caller) const { return HasUsed(caller == Caller::kClient ? 2 : 1); }
  // True at a quarter of the room. Leaders must then stop sending ahead.
  bool IsBusy() const { return HasUsed(4); }
  // The longest time that a write has lately taken.
  Duration sync_time() const { return sync_time_; }
  // Bytes of records whose sync is still out.
  size_t appended_unsynced() const { return appended_unsynced_; }
  size_t fetched_unsynced() const { return fetched_unsynced_; }
  size_t gated() const { return gated_; }

 private:
  struct Round {
    uint64_t number = 0;
    MonoTime submitted_at;
    absl::btree_set<PartitionId> logs;
    std::vector<PartitionId> elections;
    size_t appended_bytes = 0;
    size_t fetched_bytes = 0;
    uint64_t measured = 0;
  };

  // Whether the room divided by `share` is in use.
  bool HasUsed(size_t share) const;

  const ShardContext& context_;
  storage::WriteSet writes_;
  Round round_;
  uint64_t number_ = 1;
  uint64_t durable_ = 0;
  uint32_t format_level_ = context_.config.format_level;
  // Oldest first. Bounded by ShardConfig::writes_in_flight_max, because beyond it IsBehind is true.
  std::deque<Round> in_flight_;
  Duration sync_time_ = Duration::zero();
  size_t appended_unsynced_ = 0;
  size_t fetched_unsynced_ = 0;
  // The waiting actions by the number of their write, and their total count.
  std::map<uint64_t, std::deque<std::function<void()>>> gate_;
  size_t gated_ = 0;
};

}  // namespace quorum::shard
