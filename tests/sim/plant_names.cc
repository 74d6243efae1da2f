#include "tests/sim/plant_names.h"

namespace quorum::plants {
namespace {

struct NamedPlant {
  absl::string_view name;
  Plant plant;
};

constexpr NamedPlant kPlants[] = {
    {"VoteLeavesBeforeSync", Plant::kVoteLeavesBeforeSync},
    {"LeaderLeadsOnAfterRestart", Plant::kLeaderLeadsOnAfterRestart},
    {"HalfIsAMajority", Plant::kHalfIsAMajority},
    {"LeaderCountsUnsyncedTail", Plant::kLeaderCountsUnsyncedTail},
    {"FetchLeavesBeforeSync", Plant::kFetchLeavesBeforeSync},
    {"WatermarkShowsAtEpochStart", Plant::kWatermarkShowsAtEpochStart},
    {"DivergingFetchMovesProgress", Plant::kDivergingFetchMovesProgress},
    {"TruncationBelowWatermark", Plant::kTruncationBelowWatermark},
    {"EpochIndexIsNotCut", Plant::kEpochIndexIsNotCut},
    {"ParkedFetchHangs", Plant::kParkedFetchHangs},
    {"RefusalWithoutProof", Plant::kRefusalWithoutProof},
    {"CompletionOutlivesTruncation", Plant::kCompletionOutlivesTruncation},
    {"LateReplicaTakesFirstVoters", Plant::kLateReplicaTakesFirstVoters},
    {"LeftOutInsteadOfWithdrawn", Plant::kLeftOutInsteadOfWithdrawn},
    {"FloorRisesBeforeSync", Plant::kFloorRisesBeforeSync},
    {"RecoveredTailCountsAsSynced", Plant::kRecoveredTailCountsAsSynced},
    {"DuplicateIsToldBeforeCommit", Plant::kDuplicateIsToldBeforeCommit},
    {"LoggedAppendIsRefused", Plant::kLoggedAppendIsRefused},
    {"ProducersOutliveTruncation", Plant::kProducersOutliveTruncation},
    {"ProducersExpireByLocalClock", Plant::kProducersExpireByLocalClock},
    {"ForwarderRepeatsUnknown", Plant::kForwarderRepeatsUnknown},
    {"RefusalHidesUnknown", Plant::kRefusalHidesUnknown},
    {"ConditionIsJudgedAtWatermark", Plant::kConditionIsJudgedAtWatermark},
    {"OldAnswerProvesARead", Plant::kOldAnswerProvesARead},
    {"ConditionIsJudgedAtLogEnd", Plant::kConditionIsJudgedAtLogEnd},
    {"RestartForgetsProducers", Plant::kRestartForgetsProducers},
    {"ConditionIsJudgedBeforeRetry", Plant::kConditionIsJudgedBeforeRetry},
    {"SlowSyncsCountAsSilence", Plant::kSlowSyncsCountAsSilence},
    {"AnyClaimIsBelieved", Plant::kAnyClaimIsBelieved},
    {"FirstAddressStays", Plant::kFirstAddressStays},
    {"FenceIsACounter", Plant::kFenceIsACounter},
    {"EmptyLogVotesAsEpochZero", Plant::kEmptyLogVotesAsEpochZero},
    {"StartRisesBeforeCommit", Plant::kStartRisesBeforeCommit},
    {"MinorityImageIsAdopted", Plant::kMinorityImageIsAdopted},
    {"FoldKeepsDeletedValue", Plant::kFoldKeepsDeletedValue},
    {"FoldLooksAboveThePoint", Plant::kFoldLooksAboveThePoint},
    {"PointStateIsTakenLate", Plant::kPointStateIsTakenLate},
    {"InstallForgetsEndBound", Plant::kInstallForgetsEndBound},
    {"ImageIsHeldBeforeSync", Plant::kImageIsHeldBeforeSync},
    {"RefilledVotesByItsNewLog", Plant::kRefilledVotesByItsNewLog},
    {"RefilledCampaigns", Plant::kRefilledCampaigns},
    {"ReadRoundCreditsNewVoter", Plant::kReadRoundCreditsNewVoter},
    {"ReaderSkipsTheImage", Plant::kReaderSkipsTheImage},
    {"ReaderContinuesInAnotherImage", Plant::kReaderContinuesInAnotherImage},
    {"HalfReadCatalogBuries", Plant::kHalfReadCatalogBuries},
    {"RetentionTrustsOneClock", Plant::kRetentionTrustsOneClock},
    {"LateDownloadIsInstalled", Plant::kLateDownloadIsInstalled},
    {"TrimDeletesVoterSet", Plant::kTrimDeletesVoterSet},
    {"DamagedLogPromisesNothing", Plant::kDamagedLogPromisesNothing},
    {"PointIsThinnedTooEarly", Plant::kPointIsThinnedTooEarly},
    {"SecondChangeBeforeCommit", Plant::kSecondChangeBeforeCommit},
    {"VotersChangeBeforeFirstCommit", Plant::kVotersChangeBeforeFirstCommit},
    {"TwoVotersChangeAtOnce", Plant::kTwoVotersChangeAtOnce},
    {"LeaderRemovesItself", Plant::kLeaderRemovesItself},
    {"ObserverGetsUncommittedRecords", Plant::kObserverGetsUncommittedRecords},
    {"ReturningReplicaForgetsPromise", Plant::kReturningReplicaForgetsPromise},
    {"ObserverRefusesPollsPermanently", Plant::kObserverRefusesPollsPermanently},
    {"AssignmentChangesWhileCreating", Plant::kAssignmentChangesWhileCreating},
    {"RetiredDirectoryRegistersAgain", Plant::kRetiredDirectoryRegistersAgain},
    {"OlderStartAcknowledges", Plant::kOlderStartAcknowledges},
    {"ImagePassesByItsNonces", Plant::kImagePassesByItsNonces},
    {"OldPlanIsFollowed", Plant::kOldPlanIsFollowed},
    {"AdditionBeforeDeadVoterLeaves", Plant::kAdditionBeforeDeadVoterLeaves},
    {"GenerationIsNotCompared", Plant::kGenerationIsNotCompared},
    {"RecoveredCatalogBuries", Plant::kRecoveredCatalogBuries},
    {"RecoveryRepeatsProducerEpochs", Plant::kRecoveryRepeatsProducerEpochs},
    {"LostPositionIsServed", Plant::kLostPositionIsServed},
    {"GrantLeavesBeforeCommit", Plant::kGrantLeavesBeforeCommit},
    {"BindingIgnoresItsCondition", Plant::kBindingIgnoresItsCondition},
    {"ClaimIsBelievedUnchecked", Plant::kClaimIsBelievedUnchecked},
    {"AliveWithoutReadRound", Plant::kAliveWithoutReadRound},
    {"LostRelayCountsAsClose", Plant::kLostRelayCountsAsClose},
    {"RelayInventsClose", Plant::kRelayInventsClose},
    {"NewCoordinatorDoesNotWait", Plant::kNewCoordinatorDoesNotWait},
    {"RefillTrustsDamagedVoters", Plant::kRefillTrustsDamagedVoters},
    {"RefusalExpires", Plant::kRefusalExpires},
    {"RestartForgetsRefusal", Plant::kRestartForgetsRefusal},
    {"RelayResumesLate", Plant::kRelayResumesLate},
    {"ResetIsDropped", Plant::kResetIsDropped},
    {"LaggingCatalogDeniesPartition", Plant::kLaggingCatalogDeniesPartition},
    {"GrowthReplacesCoordinator", Plant::kGrowthReplacesCoordinator},
    {"AddedPartitionsStayForgotten", Plant::kAddedPartitionsStayForgotten},
    {"TopicGrowsAfterRecovery", Plant::kTopicGrowsAfterRecovery},
    {"KeyWindowOutlivesEpoch", Plant::kKeyWindowOutlivesEpoch},
    {"EvictionKeepsKeyFloor", Plant::kEvictionKeepsKeyFloor},
    {"PlainAppendSkipsKeyWindow", Plant::kPlainAppendSkipsKeyWindow},
    {"ParkedPollProvesARead", Plant::kParkedPollProvesARead},
    {"PollOvertakesWithdrawal", Plant::kPollOvertakesWithdrawal},
    {"OldResponseServesNewFetch", Plant::kOldResponseServesNewFetch},
    {"SparePollIgnoresBudget", Plant::kSparePollIgnoresBudget},
    {"NewLeaderRefusesAllAttempts", Plant::kNewLeaderRefusesAllAttempts},
};

}  // namespace

Plant ParsePlant(absl::string_view name) {
  for (const NamedPlant& entry : kPlants) {
    if (entry.name == name) return entry.plant;
  }
  return Plant::kNone;
}

}  // namespace quorum::plants
