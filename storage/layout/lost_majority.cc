#include "storage/layout/lost_majority.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/format_level.h"
#include "base/generation.h"
#include "base/log/control_record.h"
#include "base/recovery/recovery_files.h"

namespace quorum::storage {
namespace {

using Condition = InspectedReplica::Condition;

// The point at `end`, which lies between the start and the end of the log.
OffsetAndEpoch PointAt(const RecoveredReplica& replica, Offset end) {
  OffsetAndEpoch point{end, replica.start.point().epoch};
  for (const auto& [epoch, start] : replica.leader_epochs) {
    if (start < end) point.epoch = epoch;
  }
  return point;
}

OffsetAndEpoch EndOf(const RecoveredReplica& replica) { return PointAt(replica, replica.log_end); }

// The condition of the log itself, whether or not it is superseded.
Condition ConditionOfLog(const RecoveredReplica& replica) {
  if (replica.tombstone) return Condition::kDeleted;
  if (replica.damage.has_value()) return Condition::kDamaged;
  const OffsetAndEpoch end = EndOf(replica);
  const bool lacks =
      end < replica.election.promised_end.value_or(end) || end.offset < replica.start.image.end;
  return lacks ? Condition::kIncomplete : Condition::kSound;
}

InspectedReplica InspectReplica(const RecoveredReplica& replica) {
  InspectedReplica found;
  found.partition = replica.partition;
  found.condition = replica.election.superseded ? Condition::kSuperseded : ConditionOfLog(replica);
  found.epoch = std::max(replica.election.epoch, EndOf(replica).epoch);
  found.leader = replica.election.leader;
  found.promised_end = replica.election.promised_end;
  found.end = EndOf(replica);
  found.image_end = replica.start.image.end;
  // An image stands only for committed records, and may be newer than the stored bound.
  const Offset imaged = std::min(found.image_end, replica.log_end);
  found.committed = PointAt(replica, std::max(replica.high_watermark_bound, imaged));
  for (const auto& epoch : replica.leader_epochs) {
    if (epoch.second >= found.committed.offset) found.later_epochs.push_back(epoch);
  }
  for (const Voter& voter : replica.voters.Latest()) found.voters.push_back(voter.key);
  found.newest_time_ms = replica.last_timestamp_ms;
  return found;
}

FatalError Outdated(PartitionId partition, const char* why) {
  return ConfigError(kPlanOutdated,
                     absl::StrCat("The plan does not fit replica ", partition.topic.value(), ":",
                                  partition.index, ": ", why, ". Nothing was changed. Stop all ",
                                  "nodes, inspect them again, and make a new plan."));
}

// No timestamp of a batch is lower than that of the batch before it.
BatchDraft Stamp(const RecoveredReplica& replica, int64_t now_ms, BatchDraft draft) {
  draft.base_timestamp_ms = std::max(now_ms, replica.producers.summary.timestamp_ms);
  for (const BatchHeader& batch : replica.batches_above) {
    draft.base_timestamp_ms = std::max(draft.base_timestamp_ms, batch.base_timestamp_ms);
  }
  draft.max_timestamp_ms = std::max(draft.base_timestamp_ms, replica.last_timestamp_ms);
  return draft;
}

// Collects the writes of one directory.
class Preparation {
 public:
  Preparation(const RecoveredStore& store, const RecoveryPlan& plan, int64_t now_ms,
              RecoveryWrite* result)
      : store_(store),
        plan_(plan),
        digest_(DigestOf(EncodeRecoveryPlan(plan))),
        now_ms_(now_ms),
        result_(*result) {
    for (const RecoveredReplica& replica : store.replicas) replicas_[replica.partition] = &replica;
    for (const ReportedPartition& noted : store.recoveries.partitions) {
      noted_[noted.partition] = noted;
    }
  }

  std::optional<FatalError> Add(const PlannedRecovery& planned);
  void Finish();

 private:
  std::optional<FatalError> AddBase(const PlannedRecovery& planned,
                                    const RecoveredReplica& replica);
  std::optional<FatalError> AddOther(const PlannedRecovery& planned, const Survivor& survivor,
                                     const RecoveredReplica& replica);
  void Put(Write write) { result_.writes.writes.push_back(std::move(write)); }

  const RecoveredStore& store_;
  const RecoveryPlan& plan_;
  const Digest digest_;
  const int64_t now_ms_;
  RecoveryWrite& result_;
  std::map<PartitionId, const RecoveredReplica*> replicas_;
  std::map<PartitionId, ReportedPartition> noted_;
};

std::optional<FatalError> Preparation::Add(const PlannedRecovery& planned) {
  const ReplicaKey self = store_.node.key();
  const auto other = std::find_if(planned.others.begin(), planned.others.end(),
                                  [&](const Survivor& survivor) { return survivor.key == self; });
  if (planned.base != self && other == planned.others.end()) return std::nullopt;
  const auto found = replicas_.find(planned.partition);
  if (found == replicas_.end()) return Outdated(planned.partition, "the replica is gone");
  const RecoveredReplica& replica = *found->second;
  const int64_t ahead = replica.election.epoch.value() - planned.epoch.value();
  if (ahead > kEpochJumpMax ||
      (ahead < 0 && !IsLaterGeneration(replica.election.epoch, planned.epoch))) {
    return Outdated(planned.partition, "another plan has recovered the partition");
  }
  return planned.base == self ? AddBase(planned, replica) : AddOther(planned, *other, replica);
}

std::optional<FatalError> Preparation::AddBase(const PlannedRecovery& planned,
                                               const RecoveredReplica& replica) {
  const PartitionId id = planned.partition;
  // Only the base itself can go beyond the first epoch.
  if (EndOf(replica).epoch >= planned.epoch || replica.election.epoch > planned.epoch) {
    ++result_.done_before;
    return std::nullopt;
  }
  if (EndOf(replica) != planned.end || ConditionOfLog(replica) != Condition::kSound) {
    return Outdated(id, "its log has changed since the inspection");
  }
  const ReplicaKey& self = planned.base;
  const Voter* before = replica.voters.Latest().FindNode(self.id);
  // With the old version, the plan that the catalog has now adds the other voters again.
  const VoterSet voters =
      VoterSet({before != nullptr && before->key == self ? *before : Voter{self, ""}})
          .WithPlanVersion(replica.voters.Latest().plan_version());
  // A follower takes the last offset of a batch for that of its voter set.
  const BatchDraft draft = EncodeControlBatch(
      {LeaderChange{self, {self}, {self}}, RecoveryRecord{planned.old_voters, plan_.lost, digest_},
       VotersRecord{voters}},
      0);
  const RecordBatch batch =
      RecordBatch::Seal(id, replica.log_end, planned.epoch, Stamp(replica, now_ms_, draft));
  Put(PutElectionState{id, ElectionState{planned.epoch, self, std::nullopt}});
  Put(AppendBatch{id, batch});
  Put(PutLeaderEpoch{id, planned.epoch, batch.base_offset()});
  Put(PutVoters{id, batch.last_offset(), voters});
  noted_[id] = ReportedPartition{id, planned.epoch, planned.old_voters};
  ++result_.bases;
  return std::nullopt;
}

// The survivor keeps its log, or the base's disk would hold the only copy. A survivor that was
// started before its turn has the new epoch already, but is superseded.
std::optional<FatalError> Preparation::AddOther(const PlannedRecovery& planned,
                                                const Survivor& survivor,
                                                const RecoveredReplica& replica) {
  // A new quorum state would hide the damage. Such a replica never takes part anyway.
  if (replica.election_damaged) return std::nullopt;
  const ElectionState& old = replica.election;
  if (old.epoch >= planned.epoch && (survivor.superseded || !old.superseded)) {
    ++result_.done_before;
    return std::nullopt;
  }
  if (EndOf(replica) != survivor.end) {
    return Outdated(planned.partition, "its log has changed since the inspection");
  }
  ElectionState election{std::max(old.epoch, planned.epoch), std::nullopt, std::nullopt,
                         old.promised_end, survivor.superseded && !replica.tombstone};
  if (election.epoch == planned.epoch) election.leader = planned.base;
  Put(PutElectionState{planned.partition, election});
  ++(survivor.superseded ? result_.superseded : result_.followers);
  return std::nullopt;
}

// Only a base stores the lost directories, because the controller retires them on its report. The
// operator may still give up a plan that no base has applied, and use these directories again.
void Preparation::Finish() {
  if (result_.writes.empty()) return;
  if (result_.bases > 0) {
    std::set<ReplicaKey> lost(plan_.lost.begin(), plan_.lost.end());
    lost.insert(store_.recoveries.lost.begin(), store_.recoveries.lost.end());
    RecoveryReport recoveries{{lost.begin(), lost.end()}, {}};
    for (const auto& [id, noted] : noted_) recoveries.partitions.push_back(noted);
    Put(PutRecoveries{std::move(recoveries)});
  }
  Put(PutFormatLevel{std::max(store_.format_level, kFormatLevelMin)});
  result_.writes.exact_floor = true;
}

}  // namespace

Inspection Inspect(const RecoveredStore& store) {
  Inspection inspection{store.node.cluster_id, store.node.key(), store.format_level, {}};
  for (const RecoveredReplica& replica : store.replicas) {
    inspection.replicas.push_back(InspectReplica(replica));
  }
  return inspection;
}

FatalOr<RecoveryWrite> PrepareRecovery(const RecoveredStore& store, const RecoveryPlan& plan,
                                       int64_t now_ms) {
  if (plan.cluster_id != store.node.cluster_id) {
    return IdentityError(kClusterMismatch,
                         absl::StrCat("The plan is for cluster '", plan.cluster_id,
                                      "', but the directory belongs to '", store.node.cluster_id,
                                      "'. Nothing was changed."));
  }
  if (std::count(plan.survivors.begin(), plan.survivors.end(), store.node.key()) == 0) {
    return IdentityError(
        kDirectoryMismatch,
        absl::StrCat("The plan was made without an inspection of directory ",
                     store.node.directory.ToString(),
                     ". Nothing was changed. Apply it only to the inspected directories."));
  }
  RecoveryWrite result;
  Preparation preparation(store, plan, now_ms, &result);
  for (const PlannedRecovery& planned : plan.partitions) {
    if (auto error = preparation.Add(planned)) return *error;
  }
  preparation.Finish();
  return result;
}

}  // namespace quorum::storage
