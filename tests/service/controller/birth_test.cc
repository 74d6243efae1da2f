// The first change of a new catalog, and the way up from the levels of earlier releases.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <vector>

#include "service/base/cluster/founding_number.h"
#include "service/base/format_level.h"
#include "service/controller/catalog/catalog_records.h"
#include "tests/service/controller/mini_cluster.h"

namespace quorum::controller {
namespace {

const Catalog& LeadersCatalog(MiniCluster& cluster) {
  return CHECK_NOTNULL(cluster.Controller())->controller().catalog();
}

bool AwaitAllRegistered(MiniCluster& cluster) {
  return cluster.RunUntil([&] {
    const std::vector<MiniNode*> up = cluster.Up();
    return cluster.Controller() != nullptr && std::all_of(up.begin(), up.end(), [](MiniNode* node) {
             return node->controller().registered();
           });
  });
}

// Stops the node, and returns the format level of its directory.
uint32_t StopAndReadLevel(MiniNode& node) {
  node.Stop();
  storage::RecoveredStore store;
  CHECK(!node.disk().Recover({"mini", node.key().id}, &store).has_value());
  return store.format_level;
}

TEST(BirthTest, AMajorityOfFoundersBeginsAtTheHighestLevel) {
  MiniCluster cluster(3, 0);
  cluster.node(3).Stop();
  ASSERT_TRUE(AwaitAllRegistered(cluster));
  EXPECT_EQ(LeadersCatalog(cluster).format_level(), kFormatLevelMax);
  TopicCreation creation;
  creation.name = "table";
  creation.config = {{"cleanup.policy", "compact"}};
  EXPECT_EQ(cluster.Ask(creation).error, ControllerError::kNone);
}

TEST(BirthTest, IdsBeginWithTheFoundingNumberUnderEveryController) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(AwaitAllRegistered(cluster));
  const uint32_t number = LeadersCatalog(cluster).founding_number();
  EXPECT_GE(number, kFoundingNumberMin);
  cluster.Controller()->Stop();
  const int64_t base = IdBaseOf(number);
  EXPECT_EQ(cluster.AllocateProducerIds(1).first_producer_id, base);
  const ControllerResult created = cluster.Create("first", 1, 1);
  ASSERT_EQ(created.error, ControllerError::kNone) << created.message;
  EXPECT_EQ(created.topic->id, TopicId(static_cast<uint64_t>(base) + 2));
  EXPECT_EQ(ShortFormOf(created.topic->id), TopicId(2));
  EXPECT_EQ(cluster.Controller()->controller().view().FoundingNumber(), number);
}

TEST(BirthTest, TheSameFoundersDrawAnotherNumberInAnotherStart) {
  MiniCluster first(1, 0);
  MiniCluster second(1, 0);
  second.node(1).Stop();
  second.node(1).Start();
  ASSERT_TRUE(AwaitAllRegistered(first));
  ASSERT_TRUE(AwaitAllRegistered(second));
  EXPECT_NE(LeadersCatalog(first).founding_number(), LeadersCatalog(second).founding_number());
}

TEST(BirthTest, TheNumberNeverChangesAndMustBeInRange) {
  Catalog catalog;
  EXPECT_TRUE(catalog.Apply(Offset(1), FoundingMark{kFoundingNumberMin}));
  EXPECT_FALSE(catalog.Apply(Offset(2), FoundingMark{kFoundingNumberMin + 1}));
  EXPECT_EQ(catalog.founding_number(), kFoundingNumberMin);
  for (const uint32_t number : {0u, kFoundingNumberEnd}) {
    EXPECT_FALSE(DecodeCatalogRecord(EncodeCatalogRecord(FoundingMark{number})).ok());
  }
}

// Programs of level 1 have founded the cluster without founder 3, and were then replaced.
class LevelOneTest : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.node(3).Stop();
    ASSERT_TRUE(AwaitAllRegistered(cluster_));
    level_max_ = kFormatLevelMax;
    for (MiniNode* node : cluster_.Up()) {
      node->Stop();
      node->Start();
    }
    ASSERT_TRUE(AwaitAllRegistered(cluster_));
  }

  uint32_t level_max_ = 1;
  MiniCluster cluster_{3, 0,
                       [this](ControllerConfig* config) { config->format_level_max = level_max_; }};
};

TEST_F(LevelOneTest, DirectoriesOfTheNewProgramKeepTheLevelOfTheCluster) {
  cluster_.node(3).Start();
  cluster_.Join(4);
  ASSERT_TRUE(AwaitAllRegistered(cluster_));
  cluster_.RunFor(std::chrono::seconds(3));
  EXPECT_EQ(LeadersCatalog(cluster_).format_level(), 1u);
  for (const int id : {1, 3, 4}) EXPECT_EQ(StopAndReadLevel(cluster_.node(id)), 1u) << id;
}

TEST_F(LevelOneTest, TheUpgradeRaisesEachDirectoryAndKeepsTheIds) {
  EXPECT_EQ(cluster_.Ask(ClusterUpgrade()).blocking_nodes, std::vector{NodeId(3)});
  cluster_.node(3).Start();
  ASSERT_TRUE(AwaitAllRegistered(cluster_));
  const ControllerResult raised = cluster_.Ask(ClusterUpgrade());
  EXPECT_EQ(raised.previous_format_level, 1u);
  EXPECT_EQ(raised.format_level, kFormatLevelMax);
  const ControllerResult created = cluster_.Create("first", 1, 1);
  ASSERT_EQ(created.error, ControllerError::kNone) << created.message;
  EXPECT_EQ(created.topic->id, TopicId(2));
  cluster_.RunFor(std::chrono::seconds(3));
  EXPECT_EQ(LeadersCatalog(cluster_).founding_number(), 0u);
  EXPECT_EQ(StopAndReadLevel(cluster_.node(3)), kFormatLevelMax);
}

}  // namespace
}  // namespace quorum::controller
