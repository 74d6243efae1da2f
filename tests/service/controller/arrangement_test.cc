// The assignments that the controller changes by itself, as a function of the catalog and of the
// nodes that are alive.

#include "service/controller/catalog/arrangement.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/prng.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/catalog/placement.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Nodes = std::vector<int>;

constexpr TopicId kTopic{2};

ReplicaKey Key(int id, uint64_t disk = 1) {
  return ReplicaKey{NodeId(id), DirectoryId{disk, static_cast<uint64_t>(id)}};
}

std::vector<ReplicaKey> Keys(const Nodes& nodes) {
  std::vector<ReplicaKey> keys;
  for (const int id : nodes) keys.push_back(Key(id));
  return keys;
}

class ArrangementTest : public testing::Test {
 protected:
  ArrangementTest() { Write(Topic{kTopic, "orders", 10'000, 3}); }

  // Through the encoding, so that the tests cover it too.
  void Write(const CatalogRecord& record) {
    const auto decoded = DecodeCatalogRecord(EncodeCatalogRecord(record));
    ASSERT_TRUE(decoded.ok() && decoded->has_value());
    ASSERT_TRUE(catalog_.Apply(catalog_.position(), **decoded));
    catalog_.AdvanceTo(Offset(catalog_.position().value() + 1));
  }

  void Register(const ReplicaKey& key, const std::string& rack = "") {
    Write(Broker{key, Incarnation(1), {}, "", 1, rack});
    survey_.live.insert(key.id);
  }

  void Found(const Nodes& voters, const Nodes& others) {
    std::vector<Voter> set;
    for (const int id : voters) set.push_back(Voter{Key(id), ""});
    survey_.metadata_voters = VoterSet(set);
    for (const int id : voters) Register(Key(id));
    for (const int id : others) Register(Key(id));
  }

  PartitionPlan Add(const Nodes& nodes, PartitionLife life = PartitionLife::kCreated) {
    PartitionPlan plan;
    plan.id = PartitionId{kTopic, static_cast<uint32_t>(catalog_.partitions().size())};
    plan.assignment = Keys(nodes);
    plan.life = life;
    Write(plan);
    return plan;
  }

  void Silence(int id) {
    survey_.live.erase(NodeId(id));
    survey_.steady.erase(NodeId(id));
    survey_.overdue.insert(NodeId(id));
  }

  Arrangement Decide() { return Arrange(catalog_, survey_, config_); }

  // Makes and finishes moves until none is left. Returns their number.
  size_t Converge() {
    size_t moves = 0;
    for (std::vector<PartitionPlan> plans; !(plans = Decide().plans).empty() && moves < 10'000;) {
      for (const PartitionPlan& plan : plans) Write(Settle(plan));
      moves += plans.size();
    }
    EXPECT_LT(moves, 10'000u) << "the moves must end";
    return moves;
  }

  const std::vector<ReplicaKey>& Assigned(PartitionId id) {
    return catalog_.FindPlan(id)->assignment;
  }

  Catalog catalog_;
  Survey survey_;
  ControllerConfig config_;
};

TEST_F(ArrangementTest, NewDisk_TakesThePlacesOfTheOldOne) {
  Found({1, 2, 3}, {4});
  const PartitionId id = Add({2, 3, 1}).id;
  Add({1, 3, 4});
  EXPECT_THAT(Decide().plans, IsEmpty());
  Register(Key(2, 7));
  const std::vector<PartitionPlan> plans = Decide().plans;
  ASSERT_EQ(plans.size(), 2u);
  EXPECT_EQ(plans[0].id, kMetadataPartition);
  EXPECT_EQ(plans[1].id, id);
  EXPECT_THAT(plans[1].assignment, ElementsAre(Key(2, 7), Key(3), Key(1)));
  EXPECT_THAT(plans[1].leaving, ElementsAre(Key(2)));
  EXPECT_EQ(plans[1].reason, MoveReason::kLostDisk);
  EXPECT_GT(plans[1].version, Offset(0));
}

TEST_F(ArrangementTest, WeakNode_GetsNoReplicaByAMove) {
  Found({1, 2, 3}, {4, 5, 6});
  Add({1, 2, 4});
  Silence(4);
  survey_.weak = {NodeId(3), NodeId(5), NodeId(6)};
  EXPECT_THAT(Decide().plans, IsEmpty());
  EXPECT_THAT(Decide().holds[NodeId(4)], HasSubstr("low on disk space"));
  survey_.weak.erase(NodeId(6));
  const std::vector<PartitionPlan> plans = Decide().plans;
  ASSERT_EQ(plans.size(), 1u);
  EXPECT_THAT(plans[0].assignment, ElementsAre(Key(1), Key(2), Key(6)));
}

TEST_F(ArrangementTest, WeakNode_GetsANewReplicaOnlyAsTheLastChoice) {
  const std::set<NodeId> weak = {NodeId(1), NodeId(2)};
  for (const auto& assignment : Place(Keys({1, 2, 3, 4, 5}), 10, 3, {}, {}, weak)) {
    EXPECT_THAT(assignment, testing::UnorderedElementsAre(Key(3), Key(4), Key(5)));
  }
  for (const auto& assignment : Place(Keys({2, 3, 4}), 10, 3, {}, {}, weak)) {
    EXPECT_EQ(assignment.back(), Key(2));
  }
}

TEST_F(ArrangementTest, LostDisk_LowestToleranceFirstAndWithinTheLimit) {
  Found({1, 2, 3}, {4, 5});
  const PartitionId hopeless = Add({4}).id;
  const PartitionId of_five = Add({1, 2, 3, 4, 5}).id;
  const PartitionId of_three = Add({1, 2, 4}).id;
  Register(Key(4, 7));
  const auto order = [&] {
    std::vector<PartitionId> ids;
    for (const PartitionPlan& plan : Decide().plans) ids.push_back(plan.id);
    return ids;
  };
  EXPECT_THAT(order(), ElementsAre(of_three, of_five, hopeless));
  survey_.moves = config_.moves_max - 1;
  EXPECT_THAT(order(), ElementsAre(of_three));
  survey_.moves = config_.moves_max;
  EXPECT_THAT(order(), IsEmpty());
  Register(Key(3, 7));
  EXPECT_THAT(order(), ElementsAre(kMetadataPartition)) << "the catalog never waits";
}

TEST_F(ArrangementTest, C198_PartitionThatIsBeingCreated_KeepsItsAssignment) {
  Found({1, 2, 3}, {4});
  PartitionPlan plan = Add({1, 2, 4}, PartitionLife::kCreating);
  Register(Key(4, 7));
  EXPECT_THAT(Decide().plans, IsEmpty());
  plan.life = PartitionLife::kCreated;
  Write(plan);
  EXPECT_EQ(Converge(), 1u);
}

TEST_F(ArrangementTest, Drain_PrefersAnotherRackToALowerLoad) {
  Found({1, 2, 3}, {});
  for (const auto& [id, rack] : std::map<int, std::string>{{1, "a"}, {2, "b"}, {5, "a"}}) {
    Register(Key(id), rack);
  }
  for (const int id : {4, 6}) Register(Key(id), "c");
  const PartitionId id = Add({4, 1, 2}).id;
  Add({3, 6});
  Add({3});
  Write(NodeDrain{NodeId(4)});
  Converge();
  EXPECT_EQ(Assigned(id), Keys({6, 1, 2}));
}

TEST_F(ArrangementTest, Reduce_WaitsForANodeThatIsOnlyDown) {
  Found({1, 2, 3}, {4, 5});
  const PartitionId id = Add({1, 2, 3, 4}).id;
  survey_.live.erase(NodeId(5));
  Write(NodeDrain{NodeId(4), true, true});
  EXPECT_THAT(Decide().plans, IsEmpty());
  EXPECT_THAT(Decide().holds[NodeId(4)], HasSubstr("no live node can take 1 of its replicas"));
  Write(NodeDrain{NodeId(5), true, false});
  Converge();
  EXPECT_EQ(Assigned(id), Keys({1, 2, 3}));
}

TEST_F(ArrangementTest, Reduce_LeavesTheFreeNodeToADrainThatNeedsIt) {
  Found({1, 2, 3}, {4});
  const PartitionId id = Add({1, 3, 2}).id;
  Write(NodeDrain{NodeId(3), true, false});
  Write(NodeDrain{NodeId(2), true, true});
  Converge();
  EXPECT_EQ(Assigned(id), Keys({1, 4}));
  EXPECT_EQ(Assigned(kMetadataPartition), Keys({1, 4}));
}

TEST_F(ArrangementTest, Reduce_DoesNotWaitForANodeWhoseDiskIsLost) {
  Found({1, 2, 3}, {4, 5});
  const PartitionId id = Add({1, 2, 3, 4}).id;
  Write(Directory{Key(5).directory, NodeId(5), {}, {}, Retirement{1}});
  Write(NodeDrain{NodeId(4), true, true});
  Converge();
  EXPECT_EQ(Assigned(id), Keys({1, 2, 3}));
}

TEST_F(ArrangementTest, C210_TwoSilentNodes_StopAllButCommands) {
  Found({1, 2, 3}, {4, 5, 6});
  const PartitionId id = Add({1, 2, 4}).id;
  Add({1, 2, 5});
  Silence(4);
  survey_.live.erase(NodeId(5));
  EXPECT_THAT(Decide().plans, IsEmpty());
  EXPECT_THAT(Decide().holds[NodeId(4)], HasSubstr("the nodes 4, 5 are all unreachable"));
  Write(NodeDrain{NodeId(5)});
  EXPECT_EQ(Converge(), 2u) << "node 4 is the only silent one when node 5 is empty";
  EXPECT_EQ(FindOn(Assigned(id), NodeId(4)), nullptr);
}

TEST_F(ArrangementTest, Metadata_GrowsOnlyToAUsefulNumber) {
  Found({1}, {2});
  EXPECT_EQ(Converge(), 0u) << "two voters tolerate no failure";
  config_.metadata_voters = 2;
  EXPECT_EQ(Converge(), 0u);
  config_.metadata_voters = 5;
  for (const int id : {3, 4}) Register(Key(id));
  EXPECT_EQ(Converge(), 1u);
  EXPECT_EQ(Assigned(kMetadataPartition), Keys({1, 2, 3}));
  Register(Key(5));
  Converge();
  EXPECT_EQ(Assigned(kMetadataPartition).size(), 5u);
  config_.metadata_voters = 3;
  EXPECT_EQ(Converge(), 0u) << "only an operator shrinks it";
}

TEST_F(ArrangementTest, NewNodes_GetTheirShareOfReplicasAndLeaders) {
  Found({1, 2, 3}, {4, 5});
  for (int i = 0; i < 100; ++i) Add({1 + i % 3, 1 + (i + 1) % 3, 1 + (i + 2) % 3});
  survey_.steady = {NodeId(1), NodeId(2), NodeId(3)};
  EXPECT_THAT(Decide().plans, IsEmpty()) << "the new nodes have only just started";
  survey_.steady = survey_.live;
  EXPECT_EQ(Decide().plans.size(), config_.balance_moves_max);
  EXPECT_LE(Converge(), 125u) << "120 moves are needed";
  for (const auto& [id, load] : CountLoad(catalog_)) {
    EXPECT_NEAR(static_cast<double>(load.replicas), 60, 1) << id;
    EXPECT_NEAR(static_cast<double>(load.leaders), 20, 2) << id;
  }
}

TEST_F(ArrangementTest, Balancing_SparesPinnedPlansAndPausesForASilentNode) {
  Found({1, 2, 3}, {4});
  survey_.steady = survey_.live;
  for (int i = 0; i < 8; ++i) {
    PartitionPlan plan = Add({1, 2, 3});
    plan.pinned = true;
    Write(plan);
  }
  EXPECT_THAT(Decide().plans, IsEmpty());
  Add({1, 2, 3});
  EXPECT_EQ(Decide().plans.size(), 1u);
  survey_.live.erase(NodeId(3));
  survey_.steady.erase(NodeId(3));
  EXPECT_THAT(Decide().plans, IsEmpty());
}

TEST_F(ArrangementTest, Balancing_EndsWithEveryPartitionOnAllRacks) {
  Found({1, 2, 3}, {});
  for (int id = 1; id <= 7; ++id) Register(Key(id), id <= 4 ? "a" : id <= 6 ? "b" : "c");
  survey_.steady = survey_.live;
  Prng prng(1);
  for (int i = 0; i < 60; ++i) {
    const int first = static_cast<int>(prng.Below(7));
    Add({1 + first, 1 + (first + 1) % 7, 1 + (first + 2) % 7});
  }
  Converge();
  const Racks racks = ListRacks(catalog_);
  for (const auto& [id, plan] : catalog_.partitions()) {
    std::set<std::string> used;
    for (const ReplicaKey& key : plan.assignment) used.insert(racks.at(key.id));
    EXPECT_EQ(used.size(), 3u) << id;
  }
  std::map<NodeId, NodeLoad> load = CountLoad(catalog_);
  for (int id = 1; id <= 4; ++id)
    EXPECT_NEAR(static_cast<double>(load[NodeId(id)].replicas), 15, 1);
}

// Two nodes in each of the racks a and b, and node 3 alone in rack c.
class ZonesTest : public ArrangementTest {
 protected:
  ZonesTest() {
    Found({1, 2, 3}, {});
    for (int id = 1; id <= 5; ++id) Register(Key(id), std::string(1, "abcab"[id - 1]));
    survey_.steady = survey_.live;
  }

  void Return(int id) {
    survey_.live.insert(NodeId(id));
    survey_.steady.insert(NodeId(id));
    survey_.overdue.erase(NodeId(id));
  }
};

TEST_F(ZonesTest, AfterALongOutage_EachPartitionGetsItsRacksBack) {
  Add({1, 2, 3});
  EXPECT_EQ(Decide().rack_at_risk, 0u);
  Silence(3);
  Converge();
  EXPECT_EQ(Decide().rack_at_risk, 2u) << "the metadata log counts too";
  Return(3);
  Converge();
  EXPECT_THAT(Assigned(kMetadataPartition), testing::Contains(Key(3)));
  EXPECT_EQ(Decide().rack_at_risk, 0u);
}

TEST_F(ZonesTest, ReplicaThatNothingWouldMoveBack_StaysInItsRack) {
  PartitionPlan plan = Add({1, 2, 3});
  plan.pinned = true;
  Write(plan);
  Silence(3);
  Converge();
  EXPECT_EQ(Assigned(plan.id), Keys({1, 2, 3}));
}

TEST_F(ZonesTest, DrainOfALastNodeOfARack_IsARisk) {
  Add({1, 2, 3});
  Write(NodeDrain{NodeId(3)});
  Converge();
  EXPECT_EQ(Decide().rack_at_risk, 2u);
}

TEST_F(ZonesTest, TwoRacks_AreNoRiskThatAMoveCouldEnd) {
  Register(Key(3), "b");
  Add({1, 2, 4});
  EXPECT_EQ(Decide().rack_at_risk, 0u);
}

TEST(PlaceTest, Replicas_GoToDifferentRacks) {
  const Racks racks = {{NodeId(1), "a"}, {NodeId(2), "a"}, {NodeId(3), "a"}, {NodeId(4), "b"}};
  for (const std::vector<ReplicaKey>& assignment : Place(Keys({1, 2, 3, 4, 5}), 9, 3, {}, racks)) {
    EXPECT_THAT(assignment, testing::IsSupersetOf({Key(4), Key(5)}));
  }
}

TEST(PlanRecordTest, UnknownReasonOrNegativeVersion_IsAnError) {
  PartitionPlan plan;
  plan.id = PartitionId{kTopic, 0};
  plan.assignment = Keys({1});
  plan.version = Offset(-1);
  EXPECT_TRUE(absl::IsDataLoss(DecodeCatalogRecord(EncodeCatalogRecord(plan)).status()));
  plan.version = Offset(1);
  plan.reason = static_cast<MoveReason>(99);
  EXPECT_TRUE(absl::IsUnimplemented(DecodeCatalogRecord(EncodeCatalogRecord(plan)).status()));
}

}  // namespace
}  // namespace quorum::controller
