// Shard: one event loop that owns the replicas of its lanes. In production it runs on a thread of
// its own. The simulator runs the same code step by step.
//
//   Shard shard(config, seams, wake);
//   shard.Open(recovered_replicas);
//   for (;;) {
//     const MonoTime next = shard.RunOnce();
//     // Sleep until `next`, or until `wake` is called.
//   }
//
// Each round takes requests and calls from the mailbox, fires the timers that are due, and steps
// the replicas that these concern. At its end, all their changes go to the disk in one write, and
// their messages to the same node are gathered into few requests (docs/internals/architecture.md,
// "The shard").
//
// Thread: any thread may call Post. Only the shard's thread may call the other functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/time.h"
#include "service/raft/replica.h"
#include "service/raft/soundness.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/shard_api.h"
#include "service/shard/api/shard_config.h"
#include "storage/api/recovery.h"

namespace quorum::shard {

class Router;
class ShardMeter;

class Shard : public ShardApi {
 public:
  // `wake` tells a sleeping shard that work has come in. It runs on the thread that posts the work.
  // `meter` outlives the shard.
  Shard(const ShardConfig& config, const ShardSeams& seams, std::function<void()> wake,
        ShardMeter* meter = nullptr);
  ~Shard() override;
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;

  // Opens the replicas that the disk holds, except tombstones. Call it once, before the first
  // round.
  void Open(const std::vector<storage::RecoveredReplica>& replicas);

  // Runs one round. Returns when the next round is due at the latest: now, if the mailbox is not
  // empty.
  MonoTime RunOnce();

  bool Post(LaneRequest request, PeerReply reply) override;
  bool Post(ShardCall call) override;

  // The functions below are for checks and debug pages. Find returns null if the partition is not
  // open here.
  const raft::Replica* Find(PartitionId partition) const;
  std::vector<PartitionId> Partitions() const;
  void ForEach(const std::function<void(PartitionId, const raft::Replica&)>& look) const;
  // The number of steps of all replicas so far. While it does not change, nothing about the
  // replicas changes except their lag.
  uint64_t step_count() const;
  // See VoterHealthChecker. The list is empty if the partition is not led here.
  std::vector<std::pair<NodeId, raft::Soundness>> JudgeVoters(PartitionId partition) const;
  bool KnowsDegradedNode() const;
  // The plan of the last PlanCall; null if there was none, or if the partition is not open here.
  const raft::VoterPlan* FindPlan(PartitionId partition) const;
  // Only the fields of a description that are about changes of the voters.
  PartitionDescription DescribePlan(PartitionId partition) const;
  // How many requests wait for an answer of a replica, and how many messages and answers wait for a
  // sync. The simulator checks that both numbers stay bounded.
  size_t waiter_count() const;
  size_t gated_count() const;
  // Replicas that rest without a timer (replica_timers.h).
  size_t resting_count() const;
  // Bytes of records, appended or fetched, that are not synced yet.
  size_t unsynced_bytes() const;
  size_t cached_bytes() const;
  // The start of a log; null if the partition is not open here.
  const LogStart* FindStart(PartitionId partition) const;
  // The size of the largest image that a fold of the partition may have to build now.
  uint64_t FoldBytes(PartitionId partition) const;
  // The size of a hosted replica's snapshot and log, without compression.
  uint64_t PlainBytes(PartitionId partition) const;
  // The part of that which the next fold may free.
  uint64_t UncompactedBytes(PartitionId partition) const;
  // Whether each new producer of an open replica evicts an old one.
  bool HasFullProducerTable(PartitionId partition) const;

  struct HistoryExtent {
    // The reach that the settings ask for.
    int64_t wanted_ms = 0;
    // See LogPoints::CompleteSinceMs. 0 if nothing was compacted yet.
    int64_t complete_since_ms = 0;
    // The log is so large that its size limits the history.
    bool is_full = false;
  };
  // Empty unless the topic of this open replica keeps a history.
  std::optional<HistoryExtent> HistoryOf(PartitionId partition) const;

 private:
  const Clock& clock_;
  const std::unique_ptr<Router> router_;
};

}  // namespace quorum::shard
