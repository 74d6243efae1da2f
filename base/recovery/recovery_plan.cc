#include "base/recovery/recovery_plan.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <sstream>
#include <tuple>

#include "absl/status/status.h"
#include "base/digest.h"
#include "base/generation.h"
#include "base/little_endian.h"

namespace quorum {
namespace {

using Condition = InspectedReplica::Condition;

// A generation begins at one of these places, which lie too far apart for a replica to adopt an
// epoch of another one. The base decides the place. So if two plans with different bases are
// applied by mistake, their replicas refuse each other and do not mix their logs.
constexpr int64_t kPlaces = 50'000;
constexpr int64_t kEpochsPerPlace = 10'000'000'000;
static_assert(kEpochsPerPlace > 2 * kEpochJumpMax);
static_assert(kPlaces * kEpochsPerPlace + 2 * kGenerationGap < kEpochsPerGeneration);

struct Copy {
  ReplicaKey key;
  const InspectedReplica* replica = nullptr;
};
using Copies = std::vector<Copy>;

template <typename... Parts>
std::string Text(const Parts&... parts) {
  std::ostringstream out;
  (out << ... << parts);
  return out.str();
}

template <typename T>
bool Contains(const std::vector<T>& list, const T& item) {
  return std::find(list.begin(), list.end(), item) != list.end();
}

// Among equal logs a voter is the better base, because the catalog probably assigns it.
bool IsSmaller(const Copy& a, const Copy& b) {
  const auto rank = [](const Copy& copy) {
    return std::make_tuple(copy.replica->end, Contains(copy.replica->voters, copy.key), copy.key);
  };
  return rank(a) < rank(b);
}

template <typename Predicate>
const Copy* FindGreatest(const Copies& copies, Predicate counts) {
  const Copy* greatest = nullptr;
  for (const Copy& copy : copies) {
    if (!counts(*copy.replica)) continue;
    if (greatest == nullptr || IsSmaller(*greatest, copy)) greatest = &copy;
  }
  return greatest;
}

// The replica has missed an earlier recovery, which `newest` holds.
bool IsLeftBehind(const InspectedReplica& replica, const InspectedReplica& newest) {
  return !replica.voters.empty() && IsLaterGeneration(replica.epoch, newest.end.epoch);
}

bool Counts(const InspectedReplica& replica, const InspectedReplica& newest) {
  return replica.condition == Condition::kSound && !IsLeftBehind(replica, newest);
}

// The replica follows an earlier recovery whose first record even `newest` lacks. So the replica
// never campaigns, and its answers supersede the voters that were not in that recovery.
bool AwaitsBase(const InspectedReplica& replica, const InspectedReplica& newest) {
  return IsLaterGeneration(newest.end.epoch, replica.epoch);
}

// Whether the log holds the committed records below `point`.
bool Holds(const InspectedReplica& replica, const OffsetAndEpoch& point) {
  if (point.offset <= replica.committed.offset) return true;
  Epoch epoch = replica.committed.epoch;
  for (const auto& [later, start] : replica.later_epochs) {
    if (start < point.offset) epoch = later;
  }
  return point.offset <= replica.end.offset && epoch == point.epoch;
}

// Only the set of the greatest log decides, because its replica refuses to vote for all others. An
// inspected voter without a replica will get one, and votes then.
bool HasMajority(const RecoveryPlan& plan, const Copies& copies, const InspectedReplica& newest) {
  for (const Copy& copy : copies) {
    if (AwaitsBase(*copy.replica, newest)) return false;
  }
  const auto votes = [&](const ReplicaKey& voter) {
    return Contains(plan.survivors, voter) &&
           std::none_of(copies.begin(), copies.end(), [&](const Copy& copy) {
             return copy.key == voter && !Counts(*copy.replica, newest);
           });
  };
  const auto alive = std::count_if(newest.voters.begin(), newest.voters.end(), votes);
  return static_cast<size_t>(alive) > newest.voters.size() / 2;
}

// The directories that are neither inspected nor lost, each with a partition that it votes in.
using Unaccounted = std::map<ReplicaKey, PartitionId>;

void FindUnaccounted(const RecoveryPlan& plan, const Copies& copies, const InspectedReplica& newest,
                     Unaccounted* unaccounted) {
  std::vector<ReplicaKey> needed = newest.voters;
  for (const Copy& copy : copies) {
    const std::optional<ReplicaKey>& leader = copy.replica->leader;
    if (AwaitsBase(*copy.replica, newest) && leader.has_value()) needed.push_back(*leader);
  }
  for (const ReplicaKey& voter : needed) {
    if (Contains(plan.survivors, voter) || Contains(plan.lost, voter)) continue;
    unaccounted->emplace(voter, newest.partition);
  }
}

absl::Status RefuseUnaccounted(const Unaccounted& unaccounted) {
  std::string voters;
  for (const auto& [voter, partition] : unaccounted) {
    voters += Text(voters.empty() ? "" : ", ", "directory ", voter.directory, " of node ", voter.id,
                   " (partition ", partition, ")");
  }
  return absl::FailedPreconditionError(
      Text("voters are neither inspected nor lost: ", voters,
           "; add the inspection of each, or name it with --lost if it is gone permanently"));
}

std::optional<Epoch> FirstEpoch(const Copies& copies, const ReplicaKey& base) {
  Epoch highest;
  for (const Copy& copy : copies) highest = std::max(highest, copy.replica->epoch);
  const int64_t generation = GenerationOf(Epoch(highest.value() + 2 * kGenerationGap)) + 1;
  if (generation >= GenerationOf(kEpochLimit)) return std::nullopt;
  const uint64_t hash = ReadLittleEndian(DigestOf(base.directory.ToBytes()).bytes().substr(0, 8));
  return Epoch(generation * kEpochsPerGeneration +
               static_cast<int64_t>(hash % uint64_t{kPlaces}) * kEpochsPerPlace);
}

// The base holds the committed records below `committed`.
bool MayHoldMore(const InspectedReplica& other, const InspectedReplica& base, Offset committed) {
  // An image above its own log may stand for records that the base lacks. Readers would get them
  // from it, and other records at the same offsets from the base.
  if (other.image_end > std::max(committed, other.committed.offset)) return true;
  const bool left_behind = IsLeftBehind(other, base) && other.end.offset > Offset(0);
  // A damaged log may be longer than it seems.
  return other.condition == Condition::kDamaged || other.condition == Condition::kSuperseded ||
         left_behind || base.end < other.end || !Holds(base, other.committed);
}

// The offset from which acknowledged records may be lost. The survivors know the log as committed
// up to `committed`. But an earlier recovery may have cut it further below, without the replica
// that knows most. If no survivor holds the records of that recovery, only its followers can tell.
Offset LostFrom(const Copies& copies, const InspectedReplica& newest, Offset committed) {
  std::optional<Offset> shared;
  for (const Copy& copy : copies) {
    const InspectedReplica& replica = *copy.replica;
    if (!AwaitsBase(replica, newest)) continue;
    const bool follows = replica.condition == Condition::kSound;
    shared = std::max(shared.value_or(Offset(0)), follows ? replica.committed.offset : Offset(0));
  }
  return std::min(committed, shared.value_or(committed));
}

// The greatest log is usually the base. But its last epoch may have committed nothing, and a later
// leader may have committed the older records of a smaller log (Raft paper, figure 8).
absl::StatusOr<PlannedRecovery> PlanPartition(const Copies& copies,
                                              const InspectedReplica& newest) {
  OffsetAndEpoch committed;
  for (const Copy& copy : copies) {
    const InspectedReplica& replica = *copy.replica;
    if (!Counts(replica, newest) || replica.voters.empty()) continue;
    if (replica.committed.offset > committed.offset) committed = replica.committed;
  }
  const Copy& base = *FindGreatest(copies, [&](const InspectedReplica& replica) {
    return Counts(replica, newest) && !replica.voters.empty() && Holds(replica, committed);
  });
  const std::optional<Epoch> epoch = FirstEpoch(copies, base.key);
  if (!epoch.has_value()) {
    return absl::FailedPreconditionError(
        Text("partition ", newest.partition, " has no epochs left; restore it from a backup"));
  }
  PlannedRecovery planned{newest.partition,
                          *epoch,
                          base.key,
                          base.replica->end,
                          LostFrom(copies, newest, committed.offset),
                          base.replica->newest_time_ms,
                          newest.voters,
                          {}};
  for (const Copy& copy : copies) {
    if (copy.key == base.key || copy.replica->condition == Condition::kDeleted) continue;
    const bool superseded = MayHoldMore(*copy.replica, *base.replica, committed.offset);
    planned.others.push_back(Survivor{copy.key, copy.replica->end, superseded});
  }
  return planned;
}

absl::Status AddPartition(const Copies& copies, RecoveryPlan* plan, Unaccounted* unaccounted) {
  const Copy* sound = FindGreatest(copies, [](const InspectedReplica& replica) {
    return replica.condition == Condition::kSound && !replica.voters.empty();
  });
  const Copy* greatest =
      FindGreatest(copies, [](const InspectedReplica& replica) { return !replica.voters.empty(); });
  if (greatest == nullptr) return absl::OkStatus();
  const InspectedReplica& newest = *(sound != nullptr ? sound : greatest)->replica;
  FindUnaccounted(*plan, copies, newest, unaccounted);
  // There will be no plan, but the user must learn of the directories of all partitions.
  if (!unaccounted->empty()) return absl::OkStatus();
  if (sound == nullptr) {
    plan->hopeless.push_back(newest.partition);
    return absl::OkStatus();
  }
  if (HasMajority(*plan, copies, newest)) return absl::OkStatus();
  absl::StatusOr<PlannedRecovery> planned = PlanPartition(copies, newest);
  if (!planned.ok()) return planned.status();
  plan->partitions.push_back(*std::move(planned));
  return absl::OkStatus();
}

absl::Status CheckInspections(const std::vector<Inspection>& inspections,
                              const std::vector<DirectoryId>& lost) {
  if (inspections.empty()) return absl::InvalidArgumentError("a plan needs an inspection");
  std::set<DirectoryId> seen;
  for (const Inspection& inspection : inspections) {
    const DirectoryId& directory = inspection.key.directory;
    if (inspection.cluster_id != inspections.front().cluster_id) {
      return absl::InvalidArgumentError(
          Text("the inspections are of the clusters '", inspections.front().cluster_id, "' and '",
               inspection.cluster_id, "'; give only those of one cluster"));
    }
    if (!seen.insert(directory).second) {
      return absl::InvalidArgumentError(
          Text("directory ", directory, " has two inspections; give only the newest one"));
    }
    if (Contains(lost, directory)) {
      return absl::InvalidArgumentError(Text("directory ", directory, " is named as lost, but has ",
                                             "an inspection; leave out one of the two"));
    }
    for (const InspectedReplica& replica : inspection.replicas) {
      if (replica.epoch >= replica.end.epoch) continue;
      return absl::InvalidArgumentError(
          Text("the inspection of directory ", directory, " gives partition ", replica.partition,
               " a lower epoch than its log has; inspect the directory again"));
    }
  }
  return absl::OkStatus();
}

// The catalog may not know a lost directory, so it must be told the node too. If the inspections
// give a directory two node ids, both keys are lost.
absl::Status AddLost(const std::vector<Inspection>& inspections,
                     const std::vector<DirectoryId>& lost, RecoveryPlan* plan) {
  std::map<DirectoryId, std::set<ReplicaKey>> known;
  for (const Inspection& inspection : inspections) {
    for (const InspectedReplica& replica : inspection.replicas) {
      for (const ReplicaKey& voter : replica.voters) known[voter.directory].insert(voter);
      if (replica.leader.has_value()) known[replica.leader->directory].insert(*replica.leader);
    }
  }
  std::set<ReplicaKey> keys;
  for (const DirectoryId& directory : lost) {
    const auto found = known.find(directory);
    if (found == known.end()) {
      return absl::InvalidArgumentError(
          Text("directory ", directory, " is named as lost, but is no voter in any inspection; ",
               "check its id, or leave it out and run `quorumctl node remove --lost` afterwards"));
    }
    keys.insert(found->second.begin(), found->second.end());
  }
  plan->lost.assign(keys.begin(), keys.end());
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<RecoveryPlan> PlanRecovery(const std::vector<Inspection>& inspections,
                                          const std::vector<DirectoryId>& lost) {
  if (absl::Status status = CheckInspections(inspections, lost); !status.ok()) return status;
  RecoveryPlan plan;
  plan.cluster_id = inspections.front().cluster_id;
  if (absl::Status status = AddLost(inspections, lost, &plan); !status.ok()) return status;
  std::map<ReplicaKey, const Inspection*> by_key;
  for (const Inspection& inspection : inspections) by_key.emplace(inspection.key, &inspection);
  std::map<PartitionId, Copies> partitions;
  for (const auto& [key, inspection] : by_key) {
    plan.survivors.push_back(key);
    for (const InspectedReplica& replica : inspection->replicas) {
      partitions[replica.partition].push_back(Copy{key, &replica});
    }
  }
  Unaccounted unaccounted;
  for (const auto& [id, copies] : partitions) {
    if (absl::Status status = AddPartition(copies, &plan, &unaccounted); !status.ok())
      return status;
  }
  if (!unaccounted.empty()) return RefuseUnaccounted(unaccounted);
  return plan;
}

}  // namespace quorum
