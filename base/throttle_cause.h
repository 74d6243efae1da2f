// The limits that refuse a call with THROTTLED, in the order in which a call meets them. Their
// names are in the error's metadata `cause` and in quorum_throttled_total, so none may change. Each
// needs a row in docs/operations/sizing.md, "Which limit refuses a call".
//
// Thread: constants and pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>

namespace quorum {

enum class ThrottleCause : uint8_t {
  kCallBacklog,
  kCallQuota,
  kByteQuota,
  kCallMemory,
  kLeadStreams,
  kStreamTails,
  kNodeWaiters,
  kTopicWaiters,
  kForwardQueue,
  kShardQueue,
  kWriterBacklog,
  kUnsyncedBytes,
  kUncommittedBytes,
  kRestorePending,
  kCommitPace,
  kAppendsInFlight,
  kRetryDeadline,
  kPendingReads,
  kDiskReads,
  kReaderMemory,
  kSlowClient,
  kSnapshotCalls,
  kController,
  kPeerRequests,
};

// In the order of the enumeration.
inline constexpr const char* kThrottleCauseNames[] = {
    "call_backlog",      "call_quota",     "byte_quota",        "call_memory",     "lead_streams",
    "stream_tails",      "node_waiters",   "topic_waiters",     "forward_queue",   "shard_queue",
    "writer_backlog",    "unsynced_bytes", "uncommitted_bytes", "restore_pending", "commit_pace",
    "appends_in_flight", "retry_deadline", "pending_reads",     "disk_reads",      "reader_memory",
    "slow_client",       "snapshot_calls", "controller",        "peer_requests"};
inline constexpr size_t kThrottleCauses = std::size(kThrottleCauseNames);
static_assert(kThrottleCauses == static_cast<size_t>(ThrottleCause::kPeerRequests) + 1);

inline constexpr const char* NameOf(ThrottleCause cause) {
  return kThrottleCauseNames[static_cast<size_t>(cause)];
}

}  // namespace quorum
