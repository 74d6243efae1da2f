// C-211 for the plan, and the files of a recovery.

#include "base/recovery/recovery_plan.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "base/digest.h"
#include "base/generation.h"
#include "base/recovery/recovery_files.h"

namespace quorum {
namespace {

using Condition = InspectedReplica::Condition;

constexpr PartitionId kOrders{TopicId(2), 0};

ReplicaKey Key(int node) { return {NodeId(node), DirectoryId{7, static_cast<uint64_t>(node)}}; }
OffsetAndEpoch End(int64_t epoch, int64_t offset) { return {Offset(offset), Epoch(epoch)}; }

// The first five records are of epoch 1, and are known to be committed.
Inspection Node(int node, OffsetAndEpoch end, const std::vector<int>& voters) {
  InspectedReplica replica;
  replica.partition = kOrders;
  replica.epoch = end.epoch;
  replica.end = end;
  replica.committed = End(1, 5);
  if (end.epoch > Epoch(1)) replica.later_epochs.emplace_back(end.epoch, Offset(5));
  for (const int voter : voters) replica.voters.push_back(Key(voter));
  return Inspection{"a cluster", Key(node), 1, {replica}};
}

absl::StatusOr<RecoveryPlan> Plan(const std::vector<Inspection>& inspections,
                                  const std::vector<int>& lost) {
  std::vector<DirectoryId> directories;
  for (const int node : lost) directories.push_back(Key(node).directory);
  return PlanRecovery(inspections, directories);
}

PlannedRecovery Planned(const std::vector<Inspection>& inspections, const std::vector<int>& lost) {
  const absl::StatusOr<RecoveryPlan> plan = Plan(inspections, lost);
  if (plan.ok() && plan->partitions.size() == 1) return plan->partitions.front();
  ADD_FAILURE() << "no plan: " << plan.status();
  return PlannedRecovery();
}

void ExpectRefusal(const absl::Status& status, const std::string& part) {
  EXPECT_NE(std::string(status.message()).find(part), std::string::npos) << status;
}

TEST(RecoveryPlan, C211_TwoOfThreeLost_TheSurvivorIsTheBase) {
  const PlannedRecovery planned = Planned({Node(1, End(2, 9), {1, 2, 3})}, {2, 3});
  EXPECT_EQ(planned.base, Key(1));
  EXPECT_EQ(planned.end, End(2, 9));
  EXPECT_EQ(planned.committed, Offset(5));
  EXPECT_TRUE(IsLaterGeneration(Epoch(2), planned.epoch));
  EXPECT_EQ(GenerationOf(planned.epoch), 1);
}

TEST(RecoveryPlan, SeveralVotersAreUnaccounted_OneRefusalNamesAll) {
  Inspection survivor = Node(1, End(1, 9), {1, 2, 3});
  survivor.replicas.push_back(Node(1, End(1, 9), {1, 3, 4}).replicas.front());
  survivor.replicas.back().partition.index = 1;
  for (const int node : {2, 3, 4}) {
    ExpectRefusal(Plan({survivor}, {}).status(), Key(node).directory.ToString());
  }
}

TEST(RecoveryPlan, C211_LiveMajority_IsLeftAlone) {
  Inspection unborn = Node(2, End(1, 9), {});
  unborn.replicas.clear();
  for (const Inspection& second : {Node(2, End(1, 7), {1, 2, 3}), unborn}) {
    EXPECT_TRUE(Plan({Node(1, End(1, 9), {1, 2, 3}), second}, {3}).value().partitions.empty());
  }
}

TEST(RecoveryPlan, C211_BadInput_IsRefused) {
  const Inspection first = Node(1, End(1, 9), {1, 2, 3});
  Inspection foreign = Node(2, End(1, 9), {1, 2, 3});
  foreign.cluster_id = "other";
  ExpectRefusal(Plan({first}, {2}).status(), "of node 3 (partition 2:0)");
  ExpectRefusal(Plan({}, {2}).status(), "needs an inspection");
  ExpectRefusal(Plan({first, first}, {2, 3}).status(), "two inspections");
  ExpectRefusal(Plan({first, foreign}, {3}).status(), "one cluster");
  ExpectRefusal(Plan({first}, {1, 2, 3}).status(), "but has an inspection");
  ExpectRefusal(Plan({first}, {2, 3, 4}).status(), "is no voter in any inspection");
  const Inspection last = Node(1, End(kEpochLimit.value() - 1, 9), {1, 2});
  ExpectRefusal(Plan({last}, {2}).status(), "no epochs left");
  Inspection edited = Node(1, End(kEpochsPerGeneration, 9), {1, 2, 3});
  edited.replicas.front().epoch = Epoch(1);
  ExpectRefusal(Plan({edited}, {2, 3}).status(), "a lower epoch than its log");
}

TEST(RecoveryPlan, AnInspectionOfLevelZeroIsEnough) {
  Inspection old = Node(1, End(1, 9), {1, 2, 3});
  old.format_level = 0;
  EXPECT_EQ(Planned({old}, {2, 3}).base, Key(1));
  old.replicas.front().partition = kMetadataPartition;
  EXPECT_EQ(Planned({old}, {2, 3}).base, Key(1));
}

TEST(RecoveryPlan, C211_TheSetOfTheGreatestLogDecides) {
  const PlannedRecovery planned =
      Planned({Node(2, End(1, 9), {1, 2, 3}), Node(1, End(1, 10), {1, 2, 3, 4})}, {3, 4});
  EXPECT_EQ(planned.base, Key(1));
  ASSERT_EQ(planned.others.size(), 1u);
  EXPECT_FALSE(planned.others.front().superseded);
}

TEST(RecoveryPlan, AnObserverIsTheBase_OnlyWithAGreaterLog) {
  const Inspection voter = Node(1, End(1, 9), {1, 2, 3});
  EXPECT_EQ(Planned({voter, Node(4, End(1, 10), {1, 2, 3})}, {2, 3}).base, Key(4));
  EXPECT_EQ(Planned({voter, Node(4, End(1, 9), {1, 2, 3})}, {2, 3}).base, Key(1));
}

TEST(RecoveryPlan, UnsoundReplica_CountsAsLostAndKeepsAGreaterLog) {
  for (const Condition condition :
       {Condition::kIncomplete, Condition::kDamaged, Condition::kSuperseded}) {
    Inspection unsound = Node(2, End(1, 20), {1, 2, 3});
    unsound.replicas.front().condition = condition;
    const PlannedRecovery planned = Planned({Node(1, End(1, 9), {1, 2, 3}), unsound}, {3});
    EXPECT_EQ(planned.base, Key(1));
    ASSERT_EQ(planned.others.size(), 1u);
    EXPECT_TRUE(planned.others.front().superseded);
    EXPECT_EQ(Plan({unsound}, {1, 3}).value().hopeless, std::vector{kOrders});
  }
}

TEST(RecoveryPlan, ImageReachesAboveTheCommittedRecords_ItsReplicaIsSuperseded) {
  Inspection loading = Node(2, End(1, 3), {1, 2, 3});
  InspectedReplica& replica = loading.replicas.front();
  replica.condition = Condition::kIncomplete;
  replica.committed = replica.end;
  for (const int64_t image_end : {5, 6}) {
    replica.image_end = Offset(image_end);
    const PlannedRecovery planned = Planned({Node(1, End(1, 9), {1, 2, 3}), loading}, {3});
    ASSERT_EQ(planned.others.size(), 1u);
    EXPECT_EQ(planned.others.front().superseded, image_end > 5);
  }
}

TEST(RecoveryPlan, GreatestLogLacksCommittedRecords_TheirHolderIsTheBase) {
  Inspection holder = Node(2, End(2, 8), {1, 2, 3, 4, 5});
  holder.replicas.front().committed = End(2, 8);
  holder.replicas.front().later_epochs.clear();
  const PlannedRecovery planned = Planned({Node(1, End(3, 9), {1, 2, 3, 4, 5}), holder}, {3, 4, 5});
  EXPECT_EQ(planned.base, Key(2));
  ASSERT_EQ(planned.others.size(), 1u);
  EXPECT_TRUE(planned.others.front().superseded);
}

TEST(RecoveryPlan, C211_BaseLostAfterApply_AFollowerIsTheBaseOfTheNextGeneration) {
  std::vector<Inspection> followers = {Node(1, End(1, 9), {1, 2, 3}),
                                       Node(2, End(1, 8), {1, 2, 3})};
  for (Inspection& follower : followers) {
    follower.replicas.front().epoch = Epoch(kEpochsPerGeneration);
    follower.replicas.front().leader = Key(4);
  }
  ExpectRefusal(Plan(followers, {3}).status(), "of node 4");
  const PlannedRecovery planned = Planned(followers, {3, 4});
  EXPECT_EQ(planned.base, Key(1));
  EXPECT_EQ(GenerationOf(planned.epoch), 2);
}

TEST(RecoveryPlan, MissedAnEarlierRecovery_IsSupersededOnlyWithRecords) {
  Inspection base = Node(1, End(kEpochsPerGeneration, 9), {1, 4, 5});
  base.replicas.front().epoch = Epoch(kEpochsPerGeneration);
  for (const int64_t end : {0, 3}) {
    const Inspection behind = Node(2, End(end > 0 ? 1 : 0, end), {1, 2, 3});
    EXPECT_EQ(Planned({base, behind}, {3, 4, 5}).others.at(0).superseded, end > 0);
  }
}

// The first recovery has kept five records, and its base has acknowledged others above them.
TEST(RecoveryPlan, C211_BaseLostAfterApply_TheLossBeginsBelowTheCommitsOfAnOverlookedReplica) {
  Inspection follower = Node(1, End(1, 5), {1, 2, 3});
  follower.replicas.front().epoch = Epoch(kEpochsPerGeneration);
  follower.replicas.front().leader = Key(4);
  Inspection overlooked = Node(2, End(1, 9), {1, 2, 3});
  overlooked.replicas.front().committed = End(1, 9);
  const PlannedRecovery planned = Planned({follower, overlooked}, {3, 4});
  EXPECT_EQ(planned.base, Key(2));
  EXPECT_EQ(planned.committed, Offset(5));
}

// Without a new plan, the observer would supersede both voters.
TEST(RecoveryPlan, C211_DiskReturnsAfterAnObserverHasApplied_ANewPlanKeepsTheGreatestLog) {
  const Inspection first = Node(1, End(1, 9), {1, 2, 3});
  const Inspection returned = Node(2, End(1, 20), {1, 2, 3});
  Inspection observer = Node(4, End(1, 8), {1, 2, 3});
  observer.replicas.front().epoch = Planned({first, observer}, {2, 3}).epoch;
  observer.replicas.front().leader = Key(1);
  const PlannedRecovery planned = Planned({first, returned, observer}, {3});
  EXPECT_EQ(planned.base, Key(2));
  EXPECT_EQ(planned.end, End(1, 20));
  EXPECT_EQ(GenerationOf(planned.epoch), 2);
  ASSERT_EQ(planned.others.size(), 2u);
  for (const Survivor& other : planned.others) EXPECT_FALSE(other.superseded);
  // The base of the earlier plan may have acknowledged records, even if it was no voter.
  observer.replicas.front().leader = Key(5);
  ExpectRefusal(Plan({first, returned, observer}, {3}).status(), "of node 5");
}

TEST(RecoveryPlan, TwoPlansWithOtherBases_CannotAdoptEachOthersEpochs) {
  const Epoch first = Planned({Node(1, End(1, 9), {1, 2, 3})}, {2, 3}).epoch;
  const Epoch second = Planned({Node(2, End(1, 9), {1, 2, 3})}, {1, 3}).epoch;
  EXPECT_GT(std::abs(first.value() - second.value()), 2 * kEpochJumpMax);
  EXPECT_EQ(GenerationOf(first), GenerationOf(second));
}

TEST(RecoveryFiles, RoundTrip_KeepsEveryField) {
  Inspection inspection = Node(2, End(3, 20), {1, 2, 3});
  InspectedReplica& replica = inspection.replicas.front();
  replica.condition = Condition::kIncomplete;
  replica.leader = Key(3);
  replica.promised_end = OffsetAndEpoch{kOffsetLimit, Epoch(4)};
  replica.newest_time_ms = 1234;
  const Inspection read = DecodeInspection(EncodeInspection(inspection)).value();
  EXPECT_EQ(read.cluster_id, "a cluster");
  EXPECT_EQ(read.replicas.at(0).promised_end, replica.promised_end);
  EXPECT_EQ(read.replicas.at(0).later_epochs, replica.later_epochs);
  EXPECT_EQ(EncodeInspection(read), EncodeInspection(inspection));
  const std::string plan =
      EncodeRecoveryPlan(Plan({Node(1, End(1, 9), {1, 2, 3}), read}, {3}).value());
  EXPECT_TRUE(DecodeRecoveryPlan(plan).value().partitions.at(0).others.at(0).superseded);
  EXPECT_EQ(EncodeRecoveryPlan(DecodeRecoveryPlan(plan).value()), plan);
  ExpectRefusal(DecodeInspection(plan).status(), "does not begin with");
}

TEST(RecoveryFiles, CutOrChanged_IsRefused) {
  const std::string text = EncodeInspection(Node(1, End(2, 9), {1, 2, 3}));
  for (size_t at = 0; at < text.size(); ++at) {
    std::string changed = text;
    changed[at] ^= 1;
    EXPECT_FALSE(DecodeInspection(changed).ok()) << at;
    EXPECT_FALSE(DecodeInspection(text.substr(0, at)).ok()) << at;
  }
}

TEST(RecoveryFiles, SoundDigestOfMalformedLines_IsRefused) {
  const std::string text = EncodeInspection(Node(1, End(2, 9), {1, 2, 3}));
  const std::string body = text.substr(0, text.rfind("sha256="));
  const auto decode = [](const std::string& lines) {
    return DecodeInspection(lines + "sha256=" + DigestOf(lines).ToHex() + "\n").status();
  };
  EXPECT_TRUE(decode(body).ok());
  for (const auto& [from, to] :
       std::vector<std::pair<std::string, std::string>>{{"end=2:9", "end=2:-9"},
                                                        {"sound", "fine"},
                                                        {"voters=1/", "voters=0/"},
                                                        {" end=", " x="}}) {
    ExpectRefusal(decode(std::string(body).replace(body.find(from), from.size(), to)), "line 2");
  }
  ExpectRefusal(decode(body + body.substr(body.find("replica "))), "repeated");
}

TEST(RecoveryFiles, DirectoryWithoutNodeId_IsNamedAsTheCause) {
  const std::string text = EncodeInspection(Inspection{"a cluster", Key(0), 0, {}});
  ExpectRefusal(DecodeInspection(text).status(), "no node id yet");
}

TEST(RecoveryPlan, LostDirectoryWithTwoNodeIds_TheOrderOfInspectionsDoesNotMatter) {
  const Inspection first = Node(1, End(1, 9), {1, 2, 3, 4});
  Inspection second = Node(2, End(1, 8), {1, 2, 3, 4});
  second.replicas.front().voters.back().id = NodeId(5);
  const absl::StatusOr<RecoveryPlan> plan = Plan({second, first}, {3, 4});
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(EncodeRecoveryPlan(*plan), EncodeRecoveryPlan(Plan({first, second}, {3, 4}).value()));
}

}  // namespace
}  // namespace quorum
