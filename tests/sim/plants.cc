#include "tests/sim/plants.h"

#include <cstdlib>
#include <iostream>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/plant_testing.h"
#include "tests/sim/child.h"
#include "tests/sim/plant_names.h"
#include "tests/sim/seed_run.h"
#include "tests/sim/world/sim_options.h"

namespace quorum::sim {
namespace {

// Whether the seed passes with the planted bug. A process that ends early without a report has
// found nothing: it was killed, or the simulator has a bug. Counting that as a find would hide it.
bool Passes(const std::string& plant, uint64_t seed) {
  Child child([&]() -> std::string {
    plants::SetPlant(plants::ParsePlant(plant));
    Statistics statistics;
    (void)RunSeed(SeedRequest{seed, plant, false, false}, &statistics);
    return "";
  });
  const Child::End end = child.Wait();
  const bool failed =
      end.output.find(absl::StrCat("FAILED seed ", seed, ": ")) != std::string::npos;
  CHECK(failed || end.done) << "Seed " << seed << " ended early and without a report, with plant '"
                            << plant << "':\n"
                            << end.output;
  return !failed;
}

constexpr KnownPlant kKnownPlants[] = {
    {"VoteLeavesBeforeSync", 1},
    {"LeaderLeadsOnAfterRestart", 1},
    {"HalfIsAMajority", 1},
    {"LeaderCountsUnsyncedTail", 1},
    {"FetchLeavesBeforeSync", 1},
    {"WatermarkShowsAtEpochStart", 1},
    {"DivergingFetchMovesProgress", 3},
    {"TruncationBelowWatermark", 201},
    {"EpochIndexIsNotCut", 13},
    {"ParkedFetchHangs", 18},
    {"RefusalWithoutProof", 4},
    {"CompletionOutlivesTruncation", 2},
    {"LateReplicaTakesFirstVoters", 1},
    {"LeftOutInsteadOfWithdrawn", 1},
    {"FloorRisesBeforeSync", 29},
    {"RecoveredTailCountsAsSynced", 6},
    {"DuplicateIsToldBeforeCommit", 2},
    {"LoggedAppendIsRefused", 3},
    {"ProducersOutliveTruncation", 7},
    {"ProducersExpireByLocalClock", 437},
    {"ConditionIsJudgedAtWatermark", 1},
    {"OldAnswerProvesARead", 11},
    {"ConditionIsJudgedAtLogEnd", 1},
    {"RestartForgetsProducers", 1},
    {"ConditionIsJudgedBeforeRetry", 29},
    {"AnyClaimIsBelieved", 35},
    {"FirstAddressStays", 15},
    {"FenceIsACounter", 10},
    {"SlowSyncsCountAsSilence", 27},
    {"ForwarderRepeatsUnknown", 30},
    {"RefusalHidesUnknown", 96},
    {"EmptyLogVotesAsEpochZero", 6},
    {"StartRisesBeforeCommit", 1},
    {"MinorityImageIsAdopted", 1},
    {"FoldKeepsDeletedValue", 3},
    {"FoldLooksAboveThePoint", 6},
    {"PointStateIsTakenLate", 1},
    {"InstallForgetsEndBound", 15},
    {"ImageIsHeldBeforeSync", 1},
    {"RefilledVotesByItsNewLog", 210},
    {"RefilledCampaigns", 200},
    {"ReadRoundCreditsNewVoter", 11},
    {"ReaderSkipsTheImage", 1},
    {"ReaderContinuesInAnotherImage", 115},
    {"HalfReadCatalogBuries", 1},
    {"RetentionTrustsOneClock", 18},
    {"LateDownloadIsInstalled", 33},
    {"TrimDeletesVoterSet", 1},
    {"DamagedLogPromisesNothing", 7},
    {"PointIsThinnedTooEarly", 1},
    {"SecondChangeBeforeCommit", 11},
    {"VotersChangeBeforeFirstCommit", 1},
    {"TwoVotersChangeAtOnce", 7},
    {"LeaderRemovesItself", 1},
    {"ObserverGetsUncommittedRecords", 1},
    {"ReturningReplicaForgetsPromise", 1},
    {"ObserverRefusesPollsPermanently", 11},
    {"AssignmentChangesWhileCreating", 7},
    {"RetiredDirectoryRegistersAgain", 25},
    {"OlderStartAcknowledges", 8},
    {"ImagePassesByItsNonces", 108},
    {"OldPlanIsFollowed", 351},
    {"AdditionBeforeDeadVoterLeaves", 7},
    {"GenerationIsNotCompared", 42},
    {"RecoveredCatalogBuries", 3119},
    {"RecoveryRepeatsProducerEpochs", 34},
    {"RefillTrustsDamagedVoters", 307},
    {"RefusalExpires", 3},
    {"RestartForgetsRefusal", 3},
    {"RelayResumesLate", 16},
    {"ResetIsDropped", 16},
    {"KeyWindowOutlivesEpoch", 95},
    {"EvictionKeepsKeyFloor", 105},
    {"PlainAppendSkipsKeyWindow", 1},
    {"OpenRequestProvesARead", 21},
    {"PollOvertakesWithdrawal", 43},
    {"OldResponseServesNewFetch", 10},
    {"SendingAheadIgnoresCredit", 9},
    {"SentCountsAsDurable", 1},
    {"SentCountsAsHeartbeat", 1},
    {"EntrySkipsPositionCheck", 61},
    {"PartialEntryContinues", 52},
    {"OldEntryLooksFresh", 15},
    {"AcknowledgementErasesFetch", 19},
    {"CreditIgnoresDisk", 13},
    {"NewLeaderRefusesAllAttempts", 6},
    {"GrantLeavesBeforeCommit", kFirstMemberSeed + 2},
    {"BindingIgnoresItsCondition", kFirstMemberSeed + 12},
    {"ClaimIsBelievedUnchecked", kFirstMemberSeed + 1},
    {"AliveWithoutReadRound", kFirstMemberSeed + 27},
    {"LostRelayCountsAsClose", kFirstMemberSeed + 6},
    {"RelayInventsClose", kFirstMemberSeed + 6},
    {"NewCoordinatorDoesNotWait", kFirstMemberSeed + 5},
    {"LaggingCatalogDeniesPartition", kFirstGrowthSeed + 14},
    {"TopicGrowsAfterRecovery", kFirstMemberSeed + kFirstGrowthSeed + 324},
    {"GrowthReplacesCoordinator", kFirstMemberSeed + kFirstGrowthSeed + 189},
    {"TableKeepsRowsAtReset", kFirstKeySeed + 6},
    {"CheckedKeysAreIgnored", kFirstKeySeed + 18},
    {"ConditionFailsWithoutReadIndex", kFirstKeySeed + 13},
    {"WatchSkipsAfterPage", kFirstKeySeed + 13},
    {"UnsyncedTokenResumes", kFirstKeySeed + 4},
    {"ExpiryIsUnconditional", kFirstKeySeed + 9},
    {"LeaseCountsFromTimestamp", kFirstKeySeed + 108},
    {"ReloadRestartsLeases", kFirstKeySeed + 42},
    {"RenewalMarkIsUnchecked", kFirstKeySeed + 4},
    {"PermanentPutKeepsLease", kFirstKeySeed + 1},
    {"FeedAdmitsLaggingWatcher", kFirstKeySeed + 74},
    {"LeaverResumesAtFeed", kFirstKeySeed + 13},
    {"SupersededTailDelivers", kFirstKeySeed + 1},
    {"HeartbeatOvertakesEntries", kFirstKeySeed + 10},
    {"SyncedBeforeLastPage", kFirstKeySeed + 9},
    {"TailBeginsAtLastPage", kFirstKeySeed + 13},
    {"StampIsNotLookedUp", kFirstKeySeed + 22},
    {"StampIsLookedUpEarly", kFirstKeySeed + 110},
    {"LocalAttemptIsUnstamped", kFirstKeySeed + 24},
    {"TxnRefusalHidesUnknown", kFirstKeySeed + 12},
    {"SlotIsShared", kFirstKeySeed + 6},
    {"ReaderJoinsSentQuestion", kFirstKeySeed + 43},
    {"RelayKeepsDuplicateMark", kFirstKeySeed + 12},
    {"EvictedStampCountsAsNew", kFirstKeySeed + 98},
    {"RetryTakesNewPosition", kFirstKeySeed + 345},
    {"HistoryLimitIsIgnored", kFirstKeySeed + 7},
    {"HistoryCountsForFold", kFirstKeySeed + 7},
    {"SearchNeedsOlderBatch", kFirstKeySeed + 61},
    {"FoldIsOfferedAtImageEnd", kFirstKeySeed + 137},
    {"HistoryPassesReset", kFirstKeySeed + 17},
    {"CompactedTopicIsCompressed", kFirstKeySeed + 1001},
    {"AckIgnoresOwner", kFirstConsumeSeed + 13},
    {"AckIgnoresPosition", kFirstConsumeSeed + 63},
    {"RepeatedAckIsDropped", kFirstConsumeSeed + 17},
    {"NodeVouchesForSilentClient", kFirstConsumeSeed + 21},
    {"ResumeForgetsClaims", kFirstConsumeSeed + 2},
    {"LeaseFromEarlierHeartbeat", kFirstConsumeSeed + 20},
    {"LockAdoptsForeignValue", kFirstConsumeSeed + 3},
    {"ReaderGetsCompressedForm", 1007},
    {"LinkIsMeasuredInPlainBytes", 1007},
    {"ResponseOutgrowsLink", 5364},
    {"PlainSizeDecidesOnChunks", 1044},
    {"BudgetCountsStoredBytes", 1017},
    {"TurnWakeUpLost", kFirstLockSeed + 3},
    {"TurnNeverEnds", kFirstLockSeed + 3},
    {"OwnerIsJudgedAtWatermark", kFirstOwnerSeed + 9},
    {"OwnerIsJudgedBeforeRetry", kFirstOwnerSeed + 10},
};

}  // namespace

const std::vector<KnownPlant>& KnownPlants() {
  static const auto& plants =
      *new std::vector<KnownPlant>(std::begin(kKnownPlants), std::end(kKnownPlants));
  return plants;
}

bool PassesWithoutPlant(uint64_t seed) { return Passes("", seed); }

std::optional<uint64_t> FindPlant(const std::string& plant, uint64_t from, uint64_t seeds) {
  CHECK(plants::ParsePlant(plant) != Plant::kNone) << plant;
  for (uint64_t i = 0; i < seeds; ++i) {
    if (!Passes(plant, from + i) && PassesWithoutPlant(from + i)) return from + i;
  }
  return std::nullopt;
}

int FindPlants(uint64_t from, uint64_t seeds, const std::string& only) {
  int missing = 0;
  for (const KnownPlant& plant : KnownPlants()) {
    if (!only.empty() && only != plant.name) continue;
    // Some bugs need members, growth or keys, so the search stays in the range of the known seed.
    const uint64_t range = plant.seed - plant.seed % kFirstGrowthSeed;
    const uint64_t first = from < kFirstGrowthSeed ? from + range : from;
    const std::optional<uint64_t> seed = FindPlant(plant.name, first, seeds);
    if (seed.has_value()) {
      std::cout << plant.name << ": found after " << *seed - first + 1 << " seeds, by seed "
                << *seed << std::endl;
    } else {
      ++missing;
      std::cout << plant.name << ": not found in " << seeds << " seeds" << std::endl;
    }
  }
  return missing == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

}  // namespace quorum::sim
