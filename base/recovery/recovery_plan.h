// Decides how partitions continue that have lost the majority of their voters
// (docs/internals/voters.md, "A lost majority").
//
//   quorumd recover inspect   a stopped directory  ->  Inspection
//   quorumctl recover plan    all inspections      ->  RecoveryPlan
//   quorumd recover apply     the plan             ->  one write in each directory
//
// Each such partition continues from the log of one survivor, its *base*, which becomes its only
// voter in a later generation (generation.h).
//
// Thread: plain values and pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/ids.h"

namespace quorum {

struct InspectedReplica {
  // Only a sound replica can be a base, or counts for a majority.
  enum class Condition {
    kSound,
    // The log ends below its promised end, or below its image.
    kIncomplete,
    kDamaged,
    kSuperseded,
    // Only the tombstone is left.
    kDeleted,
  };

  PartitionId partition;
  Condition condition = Condition::kSound;
  // From the election state.
  Epoch epoch;
  std::optional<ReplicaKey> leader;
  std::optional<OffsetAndEpoch> promised_end;
  OffsetAndEpoch end;
  // The replica knew that the log is committed up to here.
  OffsetAndEpoch committed;
  // Its image stands for the records below this offset, which may lie above `end`.
  Offset image_end;
  // The leader epochs that begin at or above `committed`, with their first offsets, rising.
  std::vector<std::pair<Epoch, Offset>> later_epochs;
  // The latest set of the log; empty if the replica knows none.
  std::vector<ReplicaKey> voters;
  // The newest timestamp in the log, in milliseconds since 1970 UTC; 0 if it is empty.
  int64_t newest_time_ms = 0;
};

struct Inspection {
  std::string cluster_id;
  ReplicaKey key;
  uint32_t format_level = 0;
  std::vector<InspectedReplica> replicas;
};

// A surviving replica other than the base.
struct Survivor {
  ReplicaKey key;
  OffsetAndEpoch end;
  // True: its log may hold acknowledged records that the base lacks, so it is kept untouched.
  // False: it follows the base.
  bool superseded = false;
};

struct PlannedRecovery {
  PartitionId partition;
  // The first epoch of the new generation.
  Epoch epoch;
  ReplicaKey base;
  // The end of the base's log, which is kept.
  OffsetAndEpoch end;
  // Acknowledged records from here on may be lost. That includes offsets below `end`, because the
  // lost voters may have committed other records there than the base has.
  Offset committed;
  int64_t newest_time_ms = 0;
  std::vector<ReplicaKey> old_voters;
  std::vector<Survivor> others;
};

struct RecoveryPlan {
  std::string cluster_id;
  // The inspected directories. The plan must be applied to each of them.
  std::vector<ReplicaKey> survivors;
  std::vector<ReplicaKey> lost;
  // By partition. Empty if all partitions have their majority.
  std::vector<PlannedRecovery> partitions;
  // Partitions that have lost their majority, and of which no survivor can be the base.
  std::vector<PartitionId> hopeless;
};

// The same input always gives the same plan. Errors, with a message for the operator:
//   INVALID_ARGUMENT     the inspections contradict themselves, each other or `lost`;
//   FAILED_PRECONDITION  a voter is neither inspected nor lost, or a partition has used up its
//                        generations.
absl::StatusOr<RecoveryPlan> PlanRecovery(const std::vector<Inspection>& inspections,
                                          const std::vector<DirectoryId>& lost);

}  // namespace quorum
