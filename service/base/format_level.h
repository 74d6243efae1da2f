// Format levels say which kinds of records a cluster may write. An older program cannot read newer
// kinds. So the catalog holds a committed level, which rises only when every node supports it. A
// data directory stores the level before it holds anything of that level, and an older program
// refuses to open it.
//
// A new cluster is born at the highest level of the program that has formatted its founders. Lower
// levels exist only in clusters of earlier releases, until `quorumctl cluster upgrade`.
//
// LevelOf is the only place that knows what a level allows. Code that is about to write something
// asks Catalog::Allows or RoundWriter::Allows, and compares no numbers.
//
// Thread: constants and pure functions.

#pragma once

#include <cstdint>

namespace quorum {

// Level 1. Level 0 keeps every log whole, and never changes its voters.
inline constexpr uint32_t kLevelOfPoints = 1;
inline constexpr uint32_t kLevelOfVoterChanges = kLevelOfPoints;
// Level 2.
inline constexpr uint32_t kLevelOfLead = 2;
// Level 3.
inline constexpr uint32_t kLevelOfAddedPartitions = 3;
inline constexpr uint32_t kLevelOfLogBytes = 3;
// Level 4.
inline constexpr uint32_t kLevelOfVoterRowSums = 4;
inline constexpr uint32_t kLevelOfInheritedEpochs = 4;
inline constexpr uint32_t kLevelOfBackupDigests = 4;
// Level 5.
inline constexpr uint32_t kLevelOfKeys = 5;
// Level 6.
inline constexpr uint32_t kLevelOfSuspicion = 6;
inline constexpr uint32_t kLevelOfHistory = 6;
// Level 7.
inline constexpr uint32_t kLevelOfPrefixPartitioner = 7;
inline constexpr uint32_t kLevelOfDeletionProtection = 7;
inline constexpr uint32_t kLevelOfCompressedBatches = 7;
// The highest level that this program supports.
inline constexpr uint32_t kFormatLevelMax = 7;

// Something that the programs of some level cannot read.
enum class Feature {
  // Points in logs, images, and logs that begin above offset 0.
  kPoints,
  // The promised end of a replica that was deleted or is being refilled.
  kPromisedEnds,
  // Cleanup policies of topics, restored topics and replaced topics.
  kTopicSettings,
  // Restored partitions that start in a higher epoch than that of their backup.
  kRestoreAfterEpoch,
  // Tombstones for deleted topics in the catalog. The votes of such topics may then be forgotten.
  kTopicTombstones,
  // Plans, drains, and retired directories.
  kVoterChanges,
  // Directories that have a node id and have not registered.
  kGeneratedNodeIds,
  // Recoveries from a lost majority, and the replicas that they supersede.
  kRecoveries,
  // The number that tells the foundings of a cluster id apart (founding_number.h).
  kFoundingNumber,
  // The topic setting max.compaction.lag.ms.
  kCompactionLag,
  // Grants, static tokens and quotas.
  kAccess,
  // The bindings of Lead (grant.h), and the topic settings lead.*.
  kLead,
  // A higher partition count for an existing topic. Older programs skip such a record.
  kAddedPartitions,
  // The stored size of a log without a point. Older programs treat it as corruption.
  kLogBytes,
  // The record by which a start notices a lost voter set (storage::PutVoterRowSum).
  kVoterRowSums,
  // Partitions without an origin that start above the epochs of their topic's restore.
  kInheritedEpochs,
  // The digest of the backup that a topic was restored from. Older programs would drop it.
  kBackupDigests,
  // KeyService, and the topic settings key.*.
  kKeys,
  // The default of --silence-timeout-ms. It stores nothing, but new programs alone must not change
  // the stalls that an existing cluster tolerates.
  kSuspicion,
  // HistoryService, and the topic settings history.*.
  kHistory,
  // key.partitioner=prefix. Older programs would hash whole keys.
  kPrefixPartitioner,
  // The topic setting deletion.protection. Older programs would drop it.
  kDeletionProtection,
  // The compressed form of a batch. Older programs treat it as corruption.
  kCompressedBatches,
};

// The lowest level at which the feature may be written.
inline constexpr uint32_t LevelOf(Feature feature) {
  switch (feature) {
    case Feature::kPoints:
    case Feature::kPromisedEnds:
    case Feature::kTopicSettings:
    case Feature::kTopicTombstones:
      return kLevelOfPoints;
    case Feature::kVoterChanges:
    case Feature::kGeneratedNodeIds:
    case Feature::kRecoveries:
      return kLevelOfVoterChanges;
    case Feature::kFoundingNumber:
    case Feature::kCompactionLag:
    case Feature::kAccess:
    case Feature::kLead:
      return kLevelOfLead;
    case Feature::kRestoreAfterEpoch:
    case Feature::kAddedPartitions:
      return kLevelOfAddedPartitions;
    case Feature::kLogBytes:
      return kLevelOfLogBytes;
    case Feature::kVoterRowSums:
      return kLevelOfVoterRowSums;
    case Feature::kInheritedEpochs:
      return kLevelOfInheritedEpochs;
    case Feature::kBackupDigests:
      return kLevelOfBackupDigests;
    case Feature::kKeys:
      return kLevelOfKeys;
    case Feature::kSuspicion:
      return kLevelOfSuspicion;
    case Feature::kHistory:
      return kLevelOfHistory;
    case Feature::kPrefixPartitioner:
      return kLevelOfPrefixPartitioner;
    case Feature::kDeletionProtection:
      return kLevelOfDeletionProtection;
    case Feature::kCompressedBatches:
      return kLevelOfCompressedBatches;
  }
  return kFormatLevelMax;
}

inline constexpr bool LevelAllows(uint32_t level, Feature feature) {
  return level >= LevelOf(feature);
}

// The rules by which replicas fold a log at kLevelOfPoints. Other rules give other bytes, so they
// need another level.
inline constexpr uint32_t kFoldVersion = 1;

}  // namespace quorum
