// Statistics: counts what happened in the simulated clusters. A run that finds no bug proves little
// if, for example, no log was truncated in it. So most counters are marked as required
// (statistics.cc), and a run of many seeds fails if one of them stays at zero.
//
// A run also proves little if many of its seeds leave checks out. So the counters of such seeds
// have a highest share, and a run fails if it lies clearly above one.
//
// Thread: the simulator's only one.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "base/time.h"

namespace quorum::sim {

enum class Counter : size_t {
  kSeeds,
  kEvents,
  kRounds,
  kElections,
  kVotesRefused,
  kResignations,
  kHandOvers,
  kTruncations,
  kLongTruncations,
  kCommittedRecords,
  kAppendsCommitted,
  kAppendsRefused,
  kAppendsUnknown,
  kAppendsForwarded,
  kUnknownCommitted,
  kUnknownLost,
  kBatchesRead,
  kDescribes,
  kLinearizableAnswers,
  kCrashes,
  kCrashesWithLostData,
  kPowerCuts,
  kRestarts,
  kPauses,
  kCuts,
  kRequestsLost,
  kAnswersLost,
  kDuplicates,
  kConnectionsBroken,
  kConnectionsRefused,
  kLeadersFoundGone,
  kSessionsEnded,
  kResponsesSentAhead,
  kStuckDisks,
  kSyncsInFlightMax,
  kQuarantines,
  kWipes,
  kTopicsCreated,
  kTopicsDeleted,
  kRegistrations,
  kControllerChanges,
  kBirths,
  kLateBirths,
  kBurials,
  kObserversMoved,
  kProducerIds,
  kProducerBatches,
  kDuplicatesTold,
  kBindings,
  kProducersFenced,
  kProducersForgotten,
  kConditionsMet,
  kConditionsMetBesideOtherKeys,
  kGetsChecked,
  kKeyReadsChecked,
  kTxnsChecked,
  kCompressedBatches,
  kWritesOfOwners,
  kWritesOfReplacedOwners,
  kFencedTxnsCommitted,
  kFencedTxnsRefused,
  kFailedConditionsChecked,
  kWatchedMapsChecked,
  kExpiriesChecked,
  kLockTurnsTaken,
  kLockHolds,
  kConsumedBatches,
  kStoredPositions,
  kStreamsResumedAtRest,
  kHistoriesChecked,
  kFoldsAtLimit,
  kHistoryLosses,
  kConditionsMissed,
  kConditionalBatches,
  kConditionalBatchesRefused,
  kConditionalDuplicatesTold,
  kBatchesOfOldEpochs,
  kStalledControllers,
  kClockChanges,
  kLeadersDeposed,
  kFullDisks,
  kAppendsWithoutRoom,
  kAttemptsGivenUp,
  kForgedMessages,
  kMisroutedRequests,
  kBatchPieces,
  kMovedNodes,
  kForgottenLives,
  kFencedLives,
  kUpgrades,
  kAlterations,
  kPoints,
  kTrims,
  kInstallations,
  kCatalogInstallations,
  kFolds,
  kFoldsAdopted,
  kDeletionsByAge,
  kDeletionsBySize,
  kDeletionsOnRequest,
  kUploads,
  kUploadsAbandoned,
  kUploadsFenced,
  kRestores,
  kRefills,
  kRefillsDemanded,
  kResets,
  kTablesCompared,
  kAgesChecked,
  kTailRecords,
  kTailResets,
  kTailSnapshots,
  kRelayedMessages,
  kDownloadsDisturbed,
  kKillsInStartChanges,
  kImagesDamaged,
  kFoldsSkewed,
  kImagesWithoutRoom,
  kClockAlarms,
  kVoterChanges,
  kCatalogVoterChanges,
  kVoterSetsTruncated,
  kPlanHandOvers,
  kLeadsAskedBack,
  kPlansReplaced,
  kPlansCancelled,
  kPlansWhileCreating,
  kRemovedBurials,
  kReturns,
  kDisksReplaced,
  kRetiredReturns,
  kDrains,
  kNodesRemoved,
  kChangesDisturbed,
  kLeadersKilled,
  kOlderStarts,
  kIsolationTrials,
  kAdditionsDuringQuestions,
  kRecoveries,
  kRecoveriesWithLoss,
  kLossesTold,
  kCatalogRecoveries,
  kTopicsFound,
  kSuperseded,
  kLeftLogsDiscarded,
  kOldMajorities,
  kNodeIds,
  kNodeIdsRepeated,
  kGeneratedNodes,
  kNodeRowsDamaged,
  kReplicaRowsDamaged,
  kVoterRowsDamaged,
  kThirdVotersHidden,
  kRefusedDisksLeftAlone,
  kSeedsWithoutTrim,
  // Seeds that have ended early, and each reason for that (Failure::Abandon).
  kAbandonedSeeds,
  kLostCatalogs,
  kRepeatedIds,
  kRepeatedGenerations,
  kOldCatalogMajorities,
  kRevivedTopics,
  kWrongFoldsOfMajorities,
  // Seeds that have passed with fewer checks.
  kSeedsWithLostTopics,
  kSeedsWithUnrebuiltTopics,
  kSeedsBeyondTolerance,
  kReplayedSeeds,
  // From here on: only in seeds with members.
  kMemberSeeds,
  kCoordinators,
  kCoordinatorsAtRest,
  kGrants,
  kWarmGrants,
  kRevocations,
  kGrantsTaken,
  kClaimsKept,
  kClaimsRefused,
  kFalseClaims,
  kBindingsOutrun,
  kLateBindings,
  kRelaysLost,
  kConnectionsClosed,
  kMembersExpired,
  kMembersReplaced,
  kMembersLeft,
  kOwnerBatches,
  kOwnersFenced,
  kLeasesChecked,
  kCount,
};

const char* Name(Counter counter);

// So many seeds must together have seen every event but the rare ones, and every event. A rare
// event happens in about one seed of 80, so a short run may miss it by chance.
inline constexpr uint64_t kSeedsThatSeeMost = 200;
inline constexpr uint64_t kSeedsThatSeeAll = 2'000;

class Statistics {
 public:
  void Add(Counter counter, uint64_t amount = 1) {
    values_[static_cast<size_t>(counter)] += amount;
  }
  void Max(Counter counter, uint64_t value);
  uint64_t Get(Counter counter) const { return values_[static_cast<size_t>(counter)]; }

  // The CPU time of one seed. If the seed ran twice, only the first run counts.
  void AddCost(Duration cost) { costs_.push_back(cost); }
  // Zero if no seed has run.
  Duration CostMedian() const;
  Duration CostMax() const;

  // Adds the counts of other seeds.
  void Merge(const Statistics& other);
  // A text form that a child process sends to its parent.
  std::string Encode() const;
  static Statistics Decode(const std::string& text);

  void Print(std::ostream& out) const;
  // The names of the counters that are zero, although a run of `seeds` seeds must see their events.
  std::vector<const char*> Missing(uint64_t seeds) const;
  // The names of the counters of seeds with fewer checks that lie too far above their highest share
  // of all seeds. If the true share is within its limit, chance puts a name here in less than one
  // run of a million, for any number of seeds.
  std::vector<const char*> TooFrequent() const;

 private:
  std::array<uint64_t, static_cast<size_t>(Counter::kCount)> values_{};
  // One per seed.
  std::vector<Duration> costs_;
};

}  // namespace quorum::sim
