// An operator changes the voters of partitions, over real shards: plans reach the leaders, replicas
// are created and deleted, and the catalog learns that a move has ended.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "tests/service/controller/moving_cluster.h"

namespace quorum::controller {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using Error = ControllerError;
using Kind = PlanChange::Kind;
using PlansTest = MovingCluster;

bool RefuseBirths(shard::ShardCall& call) {
  return !std::holds_alternative<shard::BirthCall>(call);
}

TEST_F(PlansTest, OneToFiveAndBack_KeepsTheRecordsAndDeletesTheOldReplicas) {
  Start(3, 2);
  const PartitionId id = CreateOn({1});
  Offset version = catalog().FindPartition(id)->version;
  for (const Nodes& nodes : {Nodes{1, 2, 3}, Nodes{1, 2, 3, 4, 5}, Nodes{3, 4, 5}, Nodes{4}}) {
    Append(id);
    const Offset committed = cluster().LeaderOf(id)->Find(id)->committed();
    const ControllerResult result = Alter(Entry(id, nodes));
    ASSERT_EQ(result.error, Error::kNone) << result.message;
    EXPECT_GT(result.plans.at(0).version, version);
    version = result.plans.at(0).version;
    ASSERT_TRUE(Settles());
    EXPECT_EQ(Voters(id), nodes);
    EXPECT_EQ(Holders(id), nodes);
    EXPECT_EQ(catalog().FindPartition(id)->version, version);
    EXPECT_GT(cluster().LeaderOf(id)->Find(id)->committed(), committed);
  }
}

TEST_F(PlansTest, BadEntry_IsNamedAndChangesNoPartition) {
  Start(3, 2);
  const PartitionId good = CreateOn({1, 2, 3});
  const PartitionId id = CreateOn({1});
  ASSERT_EQ(Drain(5).error, Error::kNone);
  PlanChange old_version = Entry(id, {2});
  old_version.expected_version = Offset(1);
  PlanChange other_disk = Entry(id, {2});
  other_disk.replicas[0].directory = DirectoryId{9, 9};
  const std::pair<PlanChange, Error> cases[] = {
      {Entry(PartitionId{id.topic, 1}, {1}), Error::kUnknownTopic},
      {Entry(PartitionId{kMetadataPartition.topic, 1}, {1}), Error::kUnknownTopic},
      {Entry(good, {1}), Error::kInvalidRequest},
      {Entry(id, {}), Error::kInvalidRequest},
      {Entry(id, {2, 2}), Error::kInvalidRequest},
      {Entry(id, Nodes(kAssignedMax + 1, 99)), Error::kInvalidRequest},
      {Entry(id, {2, 3}, Kind::kAdd), Error::kInvalidRequest},
      {Entry(id, {1}, Kind::kRemove), Error::kInvalidRequest},
      {Entry(id, {1}, Kind::kAdd), Error::kDuplicateVoter},
      {Entry(id, {2}, Kind::kRemove), Error::kVoterNotFound},
      {Entry(id, {9}), Error::kUnknownNode},
      {Entry(id, {-1}), Error::kUnknownNode},
      {Entry(id, {5}), Error::kNodeUnfit},
      {other_disk, Error::kNodeUnfit},
      {old_version, Error::kPlanChanged},
  };
  const Offset position = catalog().position();
  for (const auto& [entry, error] : cases) {
    const ControllerResult result = cluster().Ask(QuorumAlteration{{Entry(good, {4}), entry}});
    EXPECT_EQ(result.error, error) << result.message;
    EXPECT_EQ(result.refused_entry, 1u) << result.message;
  }
  EXPECT_EQ(cluster().Ask(QuorumAlteration()).error, Error::kInvalidRequest);
  const ControllerResult checked = cluster().Ask(QuorumAlteration{{Entry(good, {4})}, true});
  EXPECT_THAT(checked.plans.at(0).assignment, ElementsAre(node(4).key()));
  EXPECT_EQ(catalog().position(), position);
}

TEST_F(PlansTest, AddAndRemove_ChangeOneVoterAlsoOfTheCatalog) {
  Start(3, 1);
  const int controller = cluster().Controller()->key().id.value();
  ASSERT_EQ(Alter(Entry(kMetadataPartition, {4}, Kind::kAdd)).error, Error::kNone);
  ASSERT_TRUE(Settles());
  EXPECT_THAT(Voters(kMetadataPartition), ElementsAre(1, 2, 3, 4));
  ASSERT_EQ(Alter(Entry(kMetadataPartition, {controller}, Kind::kRemove)).error, Error::kNone);
  ASSERT_TRUE(Settles());
  EXPECT_THAT(Voters(kMetadataPartition), testing::Not(testing::Contains(controller)));
  const PartitionId id = Create(1, 4);
  EXPECT_TRUE(node(controller).HasReplica(id)) << "it must go on reading the catalog";
  const auto view = node(controller).controller().view().FindTopic("__metadata");
  EXPECT_EQ(view->partitions.at(0).assignment, catalog().FindPlan(kMetadataPartition)->assignment);
}

TEST_F(PlansTest, C197_PlanIsRepeatedReplacedAndCancelled) {
  Start(3, 2);
  const PartitionId id = CreateOn({1, 2, 3});
  for (const int slow : {4, 5}) node(slow).on_call = RefuseBirths;
  const AlteredPlan first = Alter(Entry(id, {1, 2, 4})).plans.at(0);
  cluster().RunFor(seconds(3));
  const AlteredPlan repeated = Alter(Entry(id, {1, 2, 4})).plans.at(0);
  EXPECT_FALSE(repeated.changed);
  EXPECT_EQ(repeated.version, first.version);
  PlanChange replacement = Entry(id, {1, 2, 5});
  replacement.expected_version = first.version;
  ASSERT_EQ(Alter(replacement).error, Error::kNone);
  EXPECT_EQ(Alter(replacement).error, Error::kPlanChanged);
  cluster().RunFor(seconds(3));
  const PartitionView view = node(1).controller().view().FindTopic(id.topic)->partitions.at(0);
  EXPECT_THAT(view.leaving, ElementsAre(node(3).key(), node(4).key()));
  EXPECT_EQ(view.reason, MoveReason::kOperator);
  EXPECT_EQ(node(1).controller().view().Counts().moving, 1u);
  EXPECT_THAT(Holders(id), ElementsAre(1, 2, 3)) << "node 3 is not assigned, but still votes";
  ASSERT_EQ(Alter(Entry(id, {1, 2, 3})).error, Error::kNone);
  for (const int slow : {4, 5}) node(slow).on_call = nullptr;
  ASSERT_TRUE(Settles());
  EXPECT_THAT(Voters(id), ElementsAre(1, 2, 3));
  EXPECT_TRUE(catalog().FindPartition(id)->leaving.empty());
}

TEST_F(PlansTest, C197_LeaderWithAnOldPlan_DoesNotUndoTheNewOne) {
  Start(3, 1);
  const PartitionId id = CreateOn({1, 2, 3});
  MiniNode& first = *cluster().LeaderOf(id);
  MiniNode& behind = node(&first == &node(1) ? 2 : 1);
  behind.on_call = [](shard::ShardCall& call) {
    return !std::holds_alternative<shard::PlanCall>(call);
  };
  ASSERT_EQ(Alter(Entry(id, {4}, Kind::kAdd)).error, Error::kNone);
  ASSERT_TRUE(Settles());
  ASSERT_TRUE(first.shard()->Post(shard::ResignCall{id, behind.key(), [](auto, auto) {}}));
  ASSERT_TRUE(cluster().RunUntil([&] { return cluster().LeaderOf(id) == &behind; }));
  ASSERT_EQ(Alter(Entry(id, {3}, Kind::kRemove)).error, Error::kNone);
  cluster().RunFor(seconds(5));
  EXPECT_THAT(Voters(id), ElementsAre(1, 2, 3, 4));
  behind.on_call = nullptr;
  ASSERT_TRUE(Settles());
  EXPECT_THAT(Voters(id), ElementsAre(1, 2, 4));
}

TEST_F(PlansTest, Reports_AreRepeatedAndCountOnlyForThePresentVersion) {
  Start(3, 2);
  const PartitionId id = CreateOn({4});
  for (const int lossy : {4, 5}) node(lossy).on_report = [](const NodeReport&) { return false; };
  const Offset version = Alter(Entry(id, {5})).plans.at(0).version;
  ASSERT_TRUE(cluster().RunUntil([&] { return Holders(id) == Nodes{5}; }));
  cluster().Controller()->controller().TakeReport(NodeReport{
      node(5).key(),
      PlansFinished{{{id, Offset(version.value() - 1)}, {PartitionId{TopicId(99), 0}, version}}}});
  cluster().RunFor(seconds(1));
  EXPECT_TRUE(catalog().FindPartition(id)->moving());
  cluster().Controller()->Stop();
  node(5).on_report = nullptr;
  EXPECT_TRUE(Settles()) << "the next controller must get the report";
}

TEST_F(PlansTest, C198_WhileCreating_PlansAreRefusedAndALostDiskWaits) {
  Start(3, 1);
  for (MiniNode* up : cluster().Up()) up->on_call = RefuseBirths;
  const PartitionId id{cluster().Create("orders", 1, 4).topic->id, 0};
  const ControllerResult refused = Alter(Entry(id, {1, 2, 3}));
  EXPECT_EQ(refused.error, Error::kPartitionCreating);
  EXPECT_THAT(refused.message, HasSubstr("orders:0"));
  const std::vector<ReplicaKey> first_voters = catalog().FindPartition(id)->assignment;
  node(4).Stop();
  node(4).on_call = nullptr;
  node(4).Wipe(DirectoryId{0xe0, 4});
  node(4).Start();
  ASSERT_TRUE(cluster().RunUntil([&] { return cluster().AllRegistered(); }));
  cluster().RunFor(seconds(4));
  EXPECT_EQ(catalog().FindPartition(id)->assignment, first_voters);
  EXPECT_FALSE(node(4).HasReplica(id));
  for (MiniNode* up : cluster().Up()) up->on_call = nullptr;
  ASSERT_TRUE(Settles());
  EXPECT_TRUE(node(4).HasReplica(id) && node(4).Find(id)->is_voter());
}

TEST_F(PlansTest, FirstVoterThatWasNeverBorn_HelpsToRemoveItself) {
  Start(3, 2);
  node(5).on_call = RefuseBirths;
  const PartitionId id = Create(1, 5);
  for (const int down : {4, 5}) node(down).Stop();
  MiniNode& third = node(cluster().Controller() == &node(3) ? 2 : 3);
  third.Stop();
  ASSERT_TRUE(cluster().RunUntil([&] { return cluster().LeaderOf(id) == nullptr; }));
  ASSERT_EQ(Alter(Entry(id, {1, 5 - third.key().id.value()})).error, Error::kNone);
  node(5).on_call = nullptr;
  node(5).Start();
  EXPECT_TRUE(Settles());
}

TEST_F(PlansTest, C200_TombstoneStaysWithItsTopic_AndAReturningReplicaStartsFromIt) {
  Start(3, 1);
  const PartitionId id = CreateOn({1, 2, 4});
  Append(id);
  const Offset acknowledged = cluster().LeaderOf(id)->Find(id)->committed();
  const auto move_away_and_restart = [&] {
    ASSERT_EQ(Alter(Entry(id, {1, 2, 3})).error, Error::kNone);
    ASSERT_TRUE(Settles());
    for (int start = 0; start < 2; ++start) {
      node(4).Stop();
      node(4).Start();
      cluster().RunFor(seconds(2));
      EXPECT_EQ(node(4).found_tombstones(), 1u);
    }
  };
  move_away_and_restart();
  std::optional<shard::BirthCall> birth;
  node(4).on_call = [&](shard::ShardCall& call) {
    if (const auto* found = std::get_if<shard::BirthCall>(&call)) birth = *found;
    return true;
  };
  ASSERT_EQ(Alter(Entry(id, {1, 2, 4})).error, Error::kNone);
  ASSERT_TRUE(Settles());
  ASSERT_TRUE(birth.has_value() && birth->election.promised_end.has_value());
  EXPECT_GE(birth->election.promised_end->offset, acknowledged);
  EXPECT_FALSE(birth->initial_voters.has_value());
  move_away_and_restart();
  ASSERT_EQ(cluster().Delete(catalog().FindTopic(id.topic)->name).error, Error::kNone);
  // The tombstone is dropped without a sync of its own.
  Create(1, 4);
  node(4).Stop();
  node(4).Start();
  EXPECT_EQ(node(4).found_tombstones(), 0u);
}

TEST_F(PlansTest, C200_QuarantinedReplica_LeavesNoTombstoneToReturnFrom) {
  Start(3, 1);
  const PartitionId id = CreateOn({1, 2, 4});
  bool quarantined = true;
  node(4).on_call = [&](shard::ShardCall& call) {
    auto* describe = std::get_if<shard::DescribeCall>(&call);
    if (describe == nullptr || !quarantined) return true;
    describe->done = [done = describe->done](shard::PartitionDescription found) {
      found.quarantine = "its quorum state is damaged";
      done(found);
    };
    return true;
  };
  ASSERT_EQ(Alter(Entry(id, {1, 2, 3})).error, Error::kNone);
  ASSERT_TRUE(cluster().RunUntil([&] { return catalog().moving().empty(); }));
  cluster().RunFor(seconds(2));
  EXPECT_TRUE(node(4).HasReplica(id));
  quarantined = false;
  EXPECT_TRUE(Settles());
}

TEST_F(PlansTest, ReplicaThatWasDownDuringItsRemoval_IsDeletedThoughAllItsPeersAreNew) {
  Start(3, 3);
  const PartitionId id = CreateOn({4, 5, 6});
  node(6).Stop();
  ASSERT_EQ(Alter(Entry(id, {1, 2, 3})).error, Error::kNone);
  ASSERT_TRUE(Settles());
  node(6).Start();
  EXPECT_TRUE(node(6).HasReplica(id));
  EXPECT_TRUE(Settles());
}

TEST_F(PlansTest, FoldedCatalog_KeepsPlansDrainsAndRemovals) {
  Start(3, 3, [](ControllerConfig* config) { config->fold_dead_min = 40; });
  const PartitionId id = CreateOn({1, 2, 3});
  ASSERT_EQ(Alter(Entry(kMetadataPartition, {3, 2, 1})).error, Error::kNone);
  for (const int drained : {5, 6}) ASSERT_EQ(Drain(drained).error, Error::kNone);
  ASSERT_EQ(cluster().Ask(RemovalRequest{NodeId(6)}).error, Error::kNone);
  node(6).Stop();
  node(4).on_call = RefuseBirths;
  const Offset version = Alter(Entry(id, {1, 2, 4})).plans.at(0).version;
  Offset last;
  for (int i = 0; i < 60; ++i) last = cluster().AllocateProducerIds(1).catalog_offset;
  ASSERT_TRUE(cluster().RunUntil(
      [&] { return cluster().Controller()->FindStart(kMetadataPartition)->point().offset > last; },
      seconds(90)));
  MiniNode& late = cluster().Join(7);
  ASSERT_TRUE(cluster().RunUntil([&] { return late.controller().view().CaughtUp(); }));
  const Catalog& loaded = late.controller().catalog();
  EXPECT_THAT(loaded.moving(), ElementsAre(id));
  EXPECT_EQ(loaded.FindPartition(id)->version, version);
  EXPECT_THAT(loaded.FindPartition(id)->leaving, ElementsAre(node(3).key()));
  EXPECT_TRUE(loaded.FindPartition(id)->pinned);
  EXPECT_EQ(loaded.FindPlan(kMetadataPartition)->assignment.front(), node(3).key());
  EXPECT_NE(loaded.FindDrain(NodeId(5)), nullptr);
  EXPECT_EQ(loaded.FindBroker(NodeId(6)), nullptr);
  EXPECT_TRUE(loaded.IsLost(node(6).key()));
  EXPECT_EQ(loaded.CountLiveRecords(), catalog().CountLiveRecords());
  EXPECT_GT(Alter(Entry(id, {1, 2, 7})).plans.at(0).version, version);
  EXPECT_TRUE(Settles());
}

}  // namespace
}  // namespace quorum::controller
