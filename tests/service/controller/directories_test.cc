// Which data directory a node id belongs to, and node ids that the cluster generates.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/format_level.h"
#include "base/ids.h"
#include "service/controller/catalog/catalog.h"
#include "service/controller/catalog/catalog_records.h"
#include "tests/service/controller/mini_cluster.h"

namespace quorum::controller {
namespace {

using std::chrono::seconds;
using testing::AllOf;
using testing::HasSubstr;
using Error = ControllerError;

constexpr DirectoryId kNew{0xe0, 1};
constexpr seconds kReplaceAfter(20);

// Three voters and the observer 4.
class DirectoriesTest : public testing::Test {
 protected:
  explicit DirectoriesTest(uint32_t level = kFormatLevelMax) : level_(level) {}
  void SetUp() override { ASSERT_TRUE(AwaitRegistered()); }

  bool AwaitRegistered() {
    return cluster_.RunUntil([&] { return cluster_.AllRegistered(); }, seconds(60));
  }
  const Catalog& catalog() { return cluster_.Controller()->controller().catalog(); }
  Broker BrokerOf(int id) { return *catalog().FindBroker(NodeId(id)); }

  void ReplaceDisk(int id) {
    cluster_.node(id).Stop();
    cluster_.node(id).Wipe(kNew);
    cluster_.node(id).Start();
  }

  // Folds the catalog, and restarts all nodes, so that each knows only the image.
  void FoldAndRestart() {
    Offset last;
    for (int i = 0; i < 60; ++i) last = cluster_.AllocateProducerIds(1).catalog_offset;
    for (MiniNode* node : cluster_.Up()) {
      ASSERT_TRUE(cluster_.RunUntil(
          [&] { return node->FindStart(kMetadataPartition)->point().offset > last; }, seconds(90)));
    }
    Restart();
  }

  void Restart() {
    for (MiniNode* node : cluster_.Up()) {
      node->Stop();
      node->Start();
    }
    ASSERT_TRUE(cluster_.RunUntil([&] {
      MiniNode* leader = cluster_.LeaderOf(kMetadataPartition);
      return leader != nullptr && leader == cluster_.Controller();
    }));
  }

  void Remove(NodeId node) {
    EXPECT_EQ(cluster_.Ask(DrainRequest{node}).error, Error::kNone);
    EXPECT_EQ(cluster_.Ask(RemovalRequest{node}).error, Error::kNone);
  }

  ControllerResult AskForId(uint64_t directory, uint32_t lanes = 16) {
    EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.Controller() != nullptr; }));
    return Register(cluster_, NodeIdRequest{DirectoryId{0xf0, directory}, lanes, kFormatLevelMax});
  }

  uint32_t level_;
  MiniCluster cluster_{3, 1, [this](ControllerConfig* config) {
                         config->replace_after = kReplaceAfter;
                         config->format_level_max = level_;
                         config->fold_dead_min = 50;
                       }};
};

// C-201
TEST_F(DirectoriesTest, ANewDirectoryWaitsUntilTheOldOneHasBeenSilentLongEnough) {
  const Broker old = BrokerOf(4);
  cluster_.RunFor(2 * kReplaceAfter);
  ReplaceDisk(4);
  cluster_.RunFor(kReplaceAfter - seconds(3));
  EXPECT_EQ(BrokerOf(4).key, old.key);
  EXPECT_THAT(cluster_.node(4).refusals(),
              testing::ElementsAre(AllOf(HasSubstr(old.key.directory.ToString()),
                                         HasSubstr("unreachable for 20000 ms"))));
  cluster_.RunFor(seconds(5));
  EXPECT_EQ(BrokerOf(4).key.directory, kNew);
  const std::optional<Retirement>& retired = catalog().FindDirectory(old.key.directory)->retired;
  ASSERT_TRUE(retired.has_value());
  EXPECT_EQ(retired->successor, kNew);
}

// C-201
TEST_F(DirectoriesTest, ANewControllerCountsTheSilenceFromItsOwnStart) {
  const Broker old = BrokerOf(4);
  cluster_.node(4).Stop();
  cluster_.RunFor(2 * kReplaceAfter);
  Restart();
  cluster_.node(4).Wipe(kNew);
  cluster_.node(4).Start();
  cluster_.RunFor(kReplaceAfter - seconds(1));
  EXPECT_EQ(BrokerOf(4).key, old.key);
  EXPECT_TRUE(AwaitRegistered());
}

TEST_F(DirectoriesTest, ANodeThatRunsIsNeverReplaced) {
  cluster_.RunFor(2 * kReplaceAfter);
  for (const int id : {1, 2, 3, 4}) {
    BrokerRegistration mistake = RegistrationOf(cluster_, BrokerOf(id));
    mistake.key.directory = kNew;
    EXPECT_EQ(Register(cluster_, mistake).error, Error::kDuplicateRegistration) << id;
  }
  EXPECT_EQ(catalog().FindDirectory(kNew), nullptr);
}

TEST_F(DirectoriesTest, TheDirectoryIdOfAnotherNodeIsRefusedAndItsOwnerStays) {
  const Broker owner = BrokerOf(2);
  const Offset position = catalog().position();
  for (const int id : {3, 9}) {
    BrokerRegistration mistake = RegistrationOf(cluster_, owner);
    mistake.key.id = NodeId(id);
    const ControllerResult result = Register(cluster_, mistake);
    EXPECT_EQ(result.error, Error::kFencedIncarnation);
    EXPECT_THAT(result.message, HasSubstr("it belongs to node 2"));
  }
  EXPECT_EQ(catalog().position(), position);
  EXPECT_FALSE(catalog().IsLost(owner.key));
}

// C-201, C-203
TEST_F(DirectoriesTest, AReplacedDirectoryIsRefusedAlsoAfterAFold) {
  const Broker old = BrokerOf(4);
  ReplaceDisk(4);
  ASSERT_TRUE(AwaitRegistered());
  cluster_.node(4).Stop();
  for (const bool folded : {false, true}) {
    if (folded) FoldAndRestart();
    // The successor is silent, so a directory that had no record would take over.
    cluster_.RunFor(2 * kReplaceAfter);
    BrokerRegistration next_start = RegistrationOf(cluster_, old);
    next_start.past = {PastStart{catalog().FindDirectory(old.key.directory)->accepted.present,
                                 /*last_write=*/1'000'000}};
    next_start.incarnation = Incarnation(old.incarnation.value() + 1);
    const ControllerResult result = Register(cluster_, next_start);
    EXPECT_EQ(result.error, Error::kFencedIncarnation);
    EXPECT_TRUE(result.directory_refused);
    EXPECT_THAT(result.message,
                HasSubstr("replaced by the directory " + kNew.ToString() + " at 2023-11-14T22:1"));
    EXPECT_EQ(BrokerOf(4).key.directory, kNew);
  }
}

TEST_F(DirectoriesTest, ANodeThatIsRemovedWhileItRunsIsFenced) {
  Remove(NodeId(4));
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.node(4).refused(); }));
  EXPECT_THAT(cluster_.node(4).fenced(), HasSubstr("was removed from the cluster at 2023-"));
}

// C-204
TEST_F(DirectoriesTest, ANodeIdIsGivenOncePerDirectoryAndNeverAgain) {
  EXPECT_EQ(AskForId(1).node, NodeId(5));
  EXPECT_EQ(AskForId(2).node, NodeId(6));
  EXPECT_EQ(AskForId(1).node, NodeId(5));
  EXPECT_EQ(catalog().FindBroker(NodeId(5)), nullptr);
  cluster_.node(4).Stop();
  Remove(NodeId(4));
  FoldAndRestart();
  EXPECT_EQ(AskForId(3).node, NodeId(7));
  EXPECT_EQ(AskForId(2).node, NodeId(6));

  BrokerRegistration first_start = RegistrationOf(cluster_, BrokerOf(1));
  first_start.key = ReplicaKey{NodeId(6), DirectoryId{0xf0, 2}};
  first_start.incarnation = Incarnation(1);
  EXPECT_EQ(Register(cluster_, first_start).error, Error::kNone);
  EXPECT_EQ(BrokerOf(6).key, first_start.key);
}

TEST_F(DirectoriesTest, ADirectoryThatCannotJoinGetsNoId) {
  EXPECT_EQ(AskForId(1, 8).error, Error::kInconsistentLaneCount);
  EXPECT_EQ(AskForId(2).node, NodeId(5));
}

// Founder 3 never registers.
class AbsentFounderTest : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.node(3).Stop();
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.AllRegistered(); }));
  }

  BrokerRegistration Newcomer(const ReplicaKey& key) {
    return RegistrationOf(cluster_, Broker{key, Incarnation(1), {}, "", kFormatLevelMax});
  }

  MiniCluster cluster_{3, 0};
};

TEST_F(AbsentFounderTest, NoOtherNodeGetsItsDirectoryId) {
  const ReplicaKey mistake{NodeId(4), cluster_.node(3).key().directory};
  EXPECT_THAT(Register(cluster_, Newcomer(mistake)).message, HasSubstr("it belongs to node 3"));
}

TEST_F(AbsentFounderTest, ItsIdIsNotGeneratedAfterItHasLeftTheVoters) {
  const PlanChange removal{kMetadataPartition, PlanChange::Kind::kRemove, {cluster_.node(3).key()}};
  ASSERT_EQ(cluster_.Ask(QuorumAlteration{{removal}}).error, Error::kNone);
  ASSERT_TRUE(cluster_.RunUntil(
      [&] { return cluster_.node(1).Find(kMetadataPartition)->voters().Latest().size() == 2; }));
  EXPECT_EQ(Register(cluster_, NodeIdRequest{kNew, 16, kFormatLevelMax}).node, NodeId(4));
}

TEST_F(AbsentFounderTest, ItMayStillRegister) {
  cluster_.node(3).Start();
  EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.node(3).controller().registered(); }));
}

TEST(NodeIdFloorTest, SurvivesItsRecordAndNeverFalls) {
  Catalog catalog;
  for (const int32_t floor : {1'000, 7}) {
    const auto decoded = DecodeCatalogRecord(EncodeCatalogRecord(NodeIdFloor{NodeId(floor)}));
    ASSERT_TRUE(decoded.ok() && decoded->has_value());
    EXPECT_TRUE(catalog.Apply(Offset(1), **decoded));
  }
  EXPECT_EQ(catalog.node_id_floor(), NodeId(1'000));
}

}  // namespace
}  // namespace quorum::controller
