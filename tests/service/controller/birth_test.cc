// The first change of a new catalog.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/cluster/founding_number.h"
#include "base/format_level.h"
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

TEST(BirthTest, FoundersOfAnEarlierReleaseBeginAtTheLowestLevel) {
  MiniCluster cluster(1, 0, nullptr, /*level=*/0);
  ASSERT_TRUE(AwaitAllRegistered(cluster));
  EXPECT_EQ(LeadersCatalog(cluster).format_level(), kFormatLevelMin);
  EXPECT_GE(LeadersCatalog(cluster).founding_number(), kFoundingNumberMin);
}

TEST(BirthTest, TheLimitOfTenantsWaitsForItsLevel) {
  MiniCluster cluster(1, 0, nullptr, kFormatLevelTenants - 1);
  ASSERT_TRUE(AwaitAllRegistered(cluster));
  TopicCreation creation;
  creation.name = "t";
  creation.config = {
      {"cleanup.policy", "compact"}, {"key.partitioner", "prefix"}, {"tenant.bytes", "1000"}};
  EXPECT_EQ(cluster.Ask(creation).error, ControllerError::kLevelTooLow);
  creation.config["tenant.bytes"] = "-1";
  ASSERT_EQ(cluster.Ask(creation).error, ControllerError::kNone);
  const TopicAlteration limit{"t", std::nullopt, {{"tenant.bytes", "1000"}}};
  EXPECT_EQ(cluster.Ask(limit).error, ControllerError::kLevelTooLow);
  ASSERT_EQ(cluster.Ask(ClusterUpgrade()).error, ControllerError::kNone);
  EXPECT_EQ(cluster.Ask(limit).error, ControllerError::kNone);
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

}  // namespace
}  // namespace quorum::controller
