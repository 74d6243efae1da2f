// ShardStats: numbers about the work and the state of one shard. Other threads may read them at any
// time. Counters only rise. Gauges have the value of their last update.
//
// Thread: written by the shard's thread, read by any.

#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "service/raft/errors.h"
#include "service/raft/trace.h"
#include "service/rpc/plan_waits.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/shard_config.h"

namespace quorum::server {

inline constexpr std::array<raft::RaftError, 11> kRefusals = {
    raft::RaftError::kUnknownTopicOrPartition, raft::RaftError::kNotLeaderOrFollower,
    raft::RaftError::kBrokerNotAvailable,      raft::RaftError::kUnsupportedVersion,
    raft::RaftError::kInvalidRequest,          raft::RaftError::kFencedLeaderEpoch,
    raft::RaftError::kUnknownLeaderEpoch,      raft::RaftError::kInvalidVoterKey,
    raft::RaftError::kInconsistentVoterSet,    raft::RaftError::kThrottled,
    raft::RaftError::kRequestTimedOut,
};

inline constexpr std::array<shard::AppendRefusal, 8> kAppendRefusals = {
    shard::AppendRefusal::kProducerFenced,  shard::AppendRefusal::kOutOfOrderSequence,
    shard::AppendRefusal::kUnknownProducer, shard::AppendRefusal::kOffsetMismatch,
    shard::AppendRefusal::kNotOwner,        shard::AppendRefusal::kFilesLost,
    shard::AppendRefusal::kStorageFull,     shard::AppendRefusal::kRestoring,
};

inline constexpr std::array<raft::RoleKind, 6> kRoles = {
    raft::RoleKind::kUnattached, raft::RoleKind::kProspective, raft::RoleKind::kCandidate,
    raft::RoleKind::kLeader,     raft::RoleKind::kFollower,    raft::RoleKind::kResigned,
};

// Each alarm with its name in the log and in /metrics.
inline constexpr std::array<std::pair<shard::Alarm, const char*>, 5> kAlarms = {{
    {shard::Alarm::kClocksDisagree, "clocks_disagree"},
    {shard::Alarm::kDigestsDiffer, "digests_differ"},
    {shard::Alarm::kFoldFailed, "fold_failed"},
    {shard::Alarm::kImageMissing, "image_missing"},
    {shard::Alarm::kNoRoom, "no_room"},
}};

// The label and the explanation of each shard::HistoryLoss, in its order.
inline constexpr std::array<std::pair<const char*, const char*>, 4> kHistoryLosses = {{
    {"erasure", "max.compaction.lag.ms would not be kept otherwise"},
    {"disk", "a replica is below its low-water mark of free space"},
    {"table", "the keys fit --table-memory only without their old values"},
    {"dispute", "the replicas' results of the last compaction differ"},
}};

using Counter = std::atomic<uint64_t>;

inline void Add(Counter* counter, uint64_t count) {
  counter->fetch_add(count, std::memory_order_relaxed);
}

struct ShardStats {
  // Batches of clients, and their records, that leaders here have appended.
  Counter appended_batches{0};
  Counter appended_records{0};
  Counter appended_bytes{0};
  // Retries of batches that the log held already.
  Counter duplicates{0};
  // Batches that were refused because of their producer or condition, in the order of
  // kAppendRefusals.
  std::array<Counter, kAppendRefusals.size()> append_refusals{};
  // Elections that replicas here have begun and won.
  Counter elections{0};
  Counter elections_won{0};
  Counter votes_granted{0};
  Counter votes_refused{0};
  Counter role_changes{0};
  Counter suspicions{0};
  Counter truncations{0};
  // Messages of peers about leaders and epochs that were ignored, and answers that could not be
  // used.
  Counter refused_claims{0};
  Counter refused_answers{0};
  // Answers from another node than the one that was asked.
  Counter misrouted_answers{0};
  // Answers to a Fetch whose records arrived damaged.
  Counter damaged_fetches{0};
  // In the order of kRefusals.
  std::array<Counter, kRefusals.size()> refusals{};
  // Changes of the start of a log (shard::StartChange).
  Counter trims{0};
  Counter installs{0};
  Counter refills{0};
  // Images that folds have built, and their sizes.
  Counter folds{0};
  Counter folded_bytes{0};
  std::array<Counter, kHistoryLosses.size()> history_losses{};
  Counter downloaded_bytes{0};
  Counter scrubbed_bytes{0};
  // Voters that leaders here have added and removed. A change counts when it is appended.
  Counter voters_added{0};
  Counter voters_removed{0};

  // --- Gauges ---
  Counter replicas{0};
  // In the order of kRoles.
  std::array<Counter, kRoles.size()> roles{};
  Counter quarantined{0};
  // See Census::without_leader_contact.
  Counter without_leader_contact{0};
  // Voters that have not been in step with their leader since the start of the process.
  Counter catching_up{0};
  // How long the worst voter has been behind its leader's high watermark.
  Counter lag_ms{0};
  Counter unsynced_bytes{0};
  Counter waiters{0};
  // Replicas that load a snapshot, and replicas below their promised end. One replica can be both.
  // Neither is in step.
  Counter loading{0};
  Counter refilling{0};
  // Replicas that a plan has assigned and that are no voters yet. They count as in step, because no
  // partition relies on them.
  Counter joining{0};
  // The plans that leaders here do not follow at the moment, in the order of kPlanWaits.
  std::array<Counter, kPlanWaits.size()> waiting_plans{};
  // The number of replicas with each alarm, in the order of kAlarms.
  std::array<Counter, kAlarms.size()> alarms{};
  // How far the scrub is behind its plan.
  Counter scrub_lag_ms{0};
};

}  // namespace quorum::server
