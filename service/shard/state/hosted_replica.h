// HostedReplica: a replica of this shard, with everything that the shard knows about it.
// ReplicaTable holds them all.
//
// Most parts of the shard can only read the table. For each member below, a comment names the only
// part that changes it.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "base/cleanup_policy.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/raft/replica.h"
#include "service/raft/voter_plan.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/state/derived_state.h"
#include "service/shard/state/log_points.h"
#include "service/shard/state/stall_clock.h"

namespace quorum::shard {

// The part of a replica's state that LogKeeper (log_keeper.h) keeps about the log.
struct KeptLog {
  explicit KeptLog(DerivedState derived_state) : derived(std::move(derived_state)) {}

  DerivedState derived;
  // The number of the newest write that contains a part of the log; 0 if there is none.
  uint64_t write = 0;
  // The same for the start of the log, and for its stored points.
  uint64_t start_write = 0;
  uint64_t points_write = 0;
  // Whether the disk has a PutVoterRowSum for the present voter sets.
  bool has_voter_row_sum = false;
  // No batch of the log has a later timestamp.
  int64_t last_timestamp_ms = 0;
  // The high watermark that was stored last.
  Offset noted_bound;
  // The offset up to which the derived state was stored, and the time from which it may be stored
  // again.
  Offset noted_derived;
  MonoTime note_derived_at = {};
  // The deadline under which LogKeeper has filed this log.
  MonoTime bound_due = kNever;
};

// The leader had this watermark at some moment after `at`.
struct NamedWatermark {
  Offset watermark;
  MonoTime at;
};

struct HostedReplica {
  HostedReplica(PartitionId partition, Lane partition_lane, uint64_t replica_life,
                raft::Replica opened, Prng random, DerivedState derived)
      : id(partition),
        lane(partition_lane),
        life(replica_life),
        replica(std::move(opened)),
        prng(random),
        log(std::move(derived)) {}

  // The offset after the last record of a client, committed or not.
  Offset data_end() const { return log.derived.producers().data_end(); }
  const LogPoints& points() const { return log.derived.points(); }

  const PartitionId id;
  const Lane lane;
  // Distinguishes this replica from earlier ones of the same partition. If work was started for an
  // earlier one, its result is dropped.
  const uint64_t life;

  // Changed by the router.
  raft::Replica replica;
  Prng prng;
  // The number of the newest write that contains its election state; 0 if there is none.
  uint64_t election_write = 0;
  // Reads of its log that have failed in a row.
  int failed_reads = 0;
  // How the disk described the damage for which the replica was quarantined, with the name of the
  // file. Empty if there is no damage.
  std::string damage;
  // See storage::RecoveredReplica.
  bool election_damaged = false;
  // The leader has allowed a refill. The replica is replaced at the end of the round.
  std::optional<ElectionState> refill_with;
  // From the last PolicyCall. A CompactCall raises the second.
  CleanupPolicy policy;
  // False from a start until the first PolicyCall, and while the catalog lacks the topic.
  bool knows_policy = false;
  Offset fold_below;
  // From the last PlanCall.
  std::optional<raft::VoterPlan> plan;
  // Only for `__metadata`: from the last DiscoveryCall.
  std::vector<ReplicaKey> found_peers;
  // Goes into each Fetch of the replica.
  raft::ReplicaReport report;
  // Readers see all that was committed at `confirmed_at`. `unreached` is a newer watermark that
  // they do not see yet.
  std::optional<MonoTime> confirmed_at;
  std::optional<NamedWatermark> unreached;
  StallClock stall_clock;

  // Changed by LogKeeper.
  KeptLog log;

  // Changed by ReplicaTimers: the deadline of the timer, and whether the replica rests without one.
  MonoTime armed = kNever;
  bool resting = false;
};

class ReplicaTable {
 public:
  using Replicas = std::map<PartitionId, HostedReplica>;

  // Null if the partition is not open here.
  HostedReplica* Find(PartitionId partition) {
    const auto found = index_.find(partition);
    return found == index_.end() ? nullptr : found->second;
  }
  const HostedReplica* Find(PartitionId partition) const {
    const auto found = index_.find(partition);
    return found == index_.end() ? nullptr : found->second;
  }

  // The arguments are those of HostedReplica. The partition must not be open.
  template <typename... Arguments>
  HostedReplica& Add(PartitionId partition, Arguments&&... arguments) {
    const auto added =
        replicas_.try_emplace(partition, partition, std::forward<Arguments>(arguments)...).first;
    index_.emplace(partition, &added->second);
    return added->second;
  }
  void Remove(PartitionId partition) {
    index_.erase(partition);
    replicas_.erase(partition);
  }

  size_t size() const { return replicas_.size(); }
  Replicas::iterator begin() { return replicas_.begin(); }
  Replicas::iterator end() { return replicas_.end(); }
  Replicas::const_iterator begin() const { return replicas_.begin(); }
  Replicas::const_iterator end() const { return replicas_.end(); }

 private:
  // Ordered, so that each run of the simulator can be repeated.
  Replicas replicas_;
  // Each record takes a dozen look-ups, and each level of the tree lies on another page.
  absl::flat_hash_map<PartitionId, HostedReplica*> index_;
};

// The leader, as far as the replica knows.
inline LeaderHint HintOf(const raft::Replica& replica) {
  return LeaderHint{replica.election().leader, replica.election().epoch};
}

// Whether the replica leads and may act as a leader.
inline bool Leads(const raft::Replica& replica) {
  return replica.role() == raft::RoleKind::kLeader && !replica.quarantine().has_value();
}

// Why the replica is quarantined, with the disk's description of the damage if there is one. Absent
// if it is not quarantined.
inline std::optional<std::string> WhyQuarantined(const HostedReplica& hosted) {
  const std::optional<std::string>& reason = hosted.replica.quarantine();
  if (!reason.has_value() || hosted.damage.empty()) return reason;
  return absl::StrCat(*reason, ": ", hosted.damage);
}

// See ReplicaStatus::loading.
inline bool IsLoading(const HostedReplica& hosted) {
  const ImageId& image = hosted.points().start().image;
  return hosted.replica.loading().has_value() ||
         hosted.replica.election().promised_end.has_value() || image.IsAwaited() ||
         image.end > hosted.replica.exposed();
}

// Whether the partition still waits for the records of a restore.
inline bool IsRestoring(const HostedReplica& hosted) {
  const PointState* point = hosted.points().NewestCommitted();
  return point != nullptr && point->adopted.image.IsAwaited();
}

}  // namespace quorum::shard
