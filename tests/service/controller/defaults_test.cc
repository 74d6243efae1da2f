// What a topic gets if its creator names nothing.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "tests/service/controller/mini_cluster.h"

namespace quorum::controller {
namespace {

constexpr uint64_t kMiB = 1 << 20;

TopicCreation Creation(std::string name, topics::TopicConfig config = {}) {
  TopicCreation creation;
  creation.name = std::move(name);
  creation.config = std::move(config);
  return creation;
}

class TopicDefaultsTest : public testing::Test {
 protected:
  template <typename Request>
  CleanupPolicy PolicyAfter(const Request& request) {
    CHECK(cluster_.RunUntil([&] { return cluster_.AllRegistered(); }));
    const ControllerResult result = cluster_.Ask(request);
    CHECK(result.error == ControllerError::kNone) << result.message;
    return result.topic->policy;
  }
  CleanupPolicy Create(const std::string& name, const topics::TopicConfig& config) {
    return PolicyAfter(Creation(name, config));
  }
  CleanupPolicy Alter(const std::string& name, const topics::TopicConfig& config) {
    return PolicyAfter(TopicAlteration{name, std::nullopt, config});
  }

  MiniCluster cluster_{1, 0};
};

TEST_F(TopicDefaultsTest, TheGraceFollowsATimeoutThatItEquals) {
  EXPECT_EQ(Create("a", {}).lead, (LeadSettings{10'000, 10'000}));
  EXPECT_EQ(Alter("a", {{"lead.timeout.ms", "2000"}}).lead, (LeadSettings{2'000, 2'000}));
  EXPECT_EQ(Alter("a", {{"lead.timeout.ms", ""}}).lead, (LeadSettings{10'000, 10'000}));
  EXPECT_EQ(Create("b", {{"lead.timeout.ms", "30000"}}).lead, (LeadSettings{30'000, 30'000}));
}

TEST_F(TopicDefaultsTest, AShortGraceStaysUntilItIsRemoved) {
  EXPECT_EQ(Create("a", {{"lead.grace.ms", "300"}}).lead, (LeadSettings{10'000, 300}));
  EXPECT_EQ(Alter("a", {{"lead.timeout.ms", "2000"}}).lead, (LeadSettings{2'000, 300}));
  EXPECT_EQ(Alter("a", {{"lead.grace.ms", ""}}).lead, (LeadSettings{2'000, 2'000}));
}

TEST_F(TopicDefaultsTest, AHistoryGetsRoomUnlessItHasABoundOrLeases) {
  const topics::TopicConfig day = {{"history.ms", "86400000"}};
  topics::TopicConfig keys = {{"cleanup.policy", "compact"}, {"key.partitioner", "murmur2"}};
  EXPECT_EQ(Create("later", keys).history_bytes, 32 * kMiB);
  EXPECT_EQ(Alter("later", day).history_bytes, 256 * kMiB);
  EXPECT_EQ(Alter("later", {{"history.bytes", "33554432"}}).history_bytes, 32 * kMiB);
  EXPECT_EQ(Alter("later", {{"history.ms", "5"}}).history_bytes, 32 * kMiB);
  EXPECT_EQ(Alter("later", {{"history.bytes", ""}}).history_bytes, 256 * kMiB);
  Create("bounded", {{"cleanup.policy", "compact"}, {"history.bytes", "1000"}});
  EXPECT_EQ(Alter("bounded", day).history_bytes, 1'000u);
  keys.insert(day.begin(), day.end());
  EXPECT_EQ(Create("at-once", keys).history_bytes, 256 * kMiB);
  keys["key.leases"] = "true";
  EXPECT_EQ(Create("leases", keys).history_bytes, 32 * kMiB);
}

TEST_F(TopicDefaultsTest, ARestoredTopicKeepsWhatItsBackupOmits) {
  TopicCreation restore = Creation("a", {{"cleanup.policy", "compact"}, {"history.ms", "5"}});
  restore.backup_digest = "digest";
  const CleanupPolicy restored = PolicyAfter(restore);
  EXPECT_EQ(restored.lead, (LeadSettings{10'000, 300}));
  EXPECT_EQ(restored.history_bytes, 32 * kMiB);
  EXPECT_EQ(Alter("a", {{"segment.bytes", "9000"}}).lead, restored.lead);
}

// Node 1 has founded a cluster that is to have three nodes.
class FirstTopicTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.AllRegistered(); }));
  }

  MiniCluster cluster_{1, 0, [](ControllerConfig* config) { config->founding_nodes = 3; }};
};

TEST_F(FirstTopicTest, ItWaitsForTheOtherNodesAndLetsOtherChangesPass) {
  std::optional<ControllerResult> early;
  cluster_.node(1).controller().ServeClient(
      Creation("early"), [&](ControllerResult result) { early = std::move(result); });
  EXPECT_EQ(cluster_.Create("single", 1, 1).error, ControllerError::kNone);
  cluster_.Join(2);
  cluster_.RunFor(std::chrono::seconds(5));
  ASSERT_FALSE(early.has_value());
  cluster_.Join(3);
  ASSERT_TRUE(cluster_.RunUntil([&] { return early.has_value(); }));
  ASSERT_EQ(early->error, ControllerError::kNone) << early->message;
  EXPECT_EQ(early->topic->replica_count, 3u);

  cluster_.node(3).Stop();
  cluster_.RunFor(std::chrono::seconds(5));
  EXPECT_EQ(cluster_.Ask(Creation("late")).error, ControllerError::kNone);
}

TEST_F(FirstTopicTest, ItsDeadlineSuggestsReplicasButOtherErrorsComeAtOnce) {
  const ControllerResult late = cluster_.Ask(Creation("early"));
  EXPECT_EQ(late.error, ControllerError::kNotEnoughNodes);
  EXPECT_NE(late.message.find("name the number of replicas"), std::string::npos) << late.message;
  ASSERT_EQ(cluster_.Create("single", 1, 1).error, ControllerError::kNone);
  EXPECT_EQ(cluster_.Ask(Creation("single")).error, ControllerError::kTopicAlreadyExists);
  EXPECT_EQ(cluster_.Ask(Creation("no name")).field, "name");
}

}  // namespace
}  // namespace quorum::controller
