// A node whose own replica of the catalog is quarantined follows the catalog through other nodes.

#include <gtest/gtest.h>

#include <chrono>

#include "base/prng.h"
#include "tests/service/controller/mini_cluster.h"

namespace quorum::controller {
namespace {

class FollowingElsewhereTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.AllRegistered(); }));
    const ControllerResult created = cluster_.Create("orders", 1, 3);
    ASSERT_EQ(created.error, ControllerError::kNone) << created.message;
    orders_ = PartitionId{created.topic->id, 0};
    ASSERT_TRUE(cluster_.RunUntil([&] { return victim().HasReplica(orders_); }));
  }

  MiniNode& victim() { return cluster_.node(3); }

  void DamageCatalogOfVictim() {
    victim().Stop();
    victim().PreventRefills();
    Prng prng(1);
    ASSERT_TRUE(victim().disk().FlipBitOfLog(kMetadataPartition, &prng));
    victim().Start();
    ASSERT_TRUE(victim().Find(kMetadataPartition)->quarantine().has_value());
  }

  MiniCluster cluster_{3, 0};
  PartitionId orders_;
};

TEST_F(FollowingElsewhereTest, ADeletedTopicIsRemovedHereToo) {
  DamageCatalogOfVictim();
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.Controller() != nullptr; }));
  EXPECT_EQ(cluster_.Delete("orders").error, ControllerError::kNone);
  EXPECT_TRUE(cluster_.RunUntil([&] { return !victim().HasReplica(orders_); }));
}

TEST_F(FollowingElsewhereTest, TheNodeRegistersAndItsReplicaStaysQuarantined) {
  DamageCatalogOfVictim();
  EXPECT_TRUE(cluster_.RunUntil(
      [&] { return victim().controller().caught_up() && victim().controller().registered(); }));
  EXPECT_EQ(victim().failure(), "");
  EXPECT_TRUE(victim().Find(kMetadataPartition)->quarantine().has_value());
}

TEST_F(FollowingElsewhereTest, TheNodeCountsAsAliveAndIsNotReplaced) {
  DamageCatalogOfVictim();
  cluster_.RunFor(std::chrono::seconds(15));
  const RemovalRequest removal{victim().key().id, /*lost=*/true};
  ASSERT_EQ(cluster_.Ask(removal).error, ControllerError::kNodeInUse);
  const Broker* broker = victim().controller().catalog().FindBroker(removal.node);
  BrokerRegistration mistake = RegistrationOf(cluster_, *broker);
  mistake.key.directory = DirectoryId{0xe0, 1};
  EXPECT_EQ(Register(cluster_, mistake).error, ControllerError::kDuplicateRegistration);
  victim().Stop();
  cluster_.RunFor(std::chrono::seconds(5));
  EXPECT_EQ(cluster_.Ask(removal).error, ControllerError::kNone);
}

TEST_F(FollowingElsewhereTest, ItsReportsEndWithTheQuarantine) {
  int reports = 0;
  victim().on_report = [&reports](const NodeReport&) { return ++reports > 0; };
  DamageCatalogOfVictim();
  ASSERT_TRUE(cluster_.RunUntil([&] { return reports > 0; }));
  victim().on_answer = nullptr;
  cluster_.RunFor(std::chrono::seconds(10));
  ASSERT_FALSE(victim().Find(kMetadataPartition)->quarantine().has_value());
  reports = 0;
  cluster_.RunFor(std::chrono::seconds(5));
  EXPECT_EQ(reports, 0);
}

TEST_F(FollowingElsewhereTest, ItContinuesAfterTheLeaderOfTheCatalogEnds) {
  DamageCatalogOfVictim();
  ASSERT_TRUE(cluster_.RunUntil([&] { return victim().controller().caught_up(); }));
  MiniNode* leader = cluster_.Controller();
  ASSERT_NE(leader, nullptr);
  leader->Stop();
  leader->Start();
  // The first node that claims to be the controller may have lost the leadership already.
  ControllerError error = ControllerError::kNotController;
  for (int attempt = 0; attempt < 10 && error != ControllerError::kNone; ++attempt) {
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.Controller() != nullptr; }));
    error = cluster_.Delete("orders").error;
    cluster_.RunFor(std::chrono::seconds(1));
  }
  EXPECT_EQ(error, ControllerError::kNone);
  EXPECT_TRUE(cluster_.RunUntil([&] { return !victim().HasReplica(orders_); }));
}

}  // namespace
}  // namespace quorum::controller
