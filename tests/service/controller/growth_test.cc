// AlterTopic with more partitions or replicas. recovery_test.cc has the case of a recovered
// catalog.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/generation.h"
#include "service/controller/catalog/catalog_views.h"
#include "tests/service/controller/moving_cluster.h"

namespace quorum::controller {
namespace {

class Growth : public MovingCluster {
 protected:
  ControllerResult Grow(std::optional<uint32_t> partitions, std::optional<uint32_t> replicas,
                        const topics::TopicConfig& config = {}) {
    return cluster().Ask(TopicAlteration{View()->name, id_, config, kNever, partitions, replicas});
  }
  std::shared_ptr<const TopicView> View() {
    return MakeTopicView(catalog(), *catalog().FindTopic(id_));
  }

  TopicId id_;
};

TEST_F(Growth, AddedPartitionsAreSpreadAndTakeAppends) {
  Start(3, 1);
  id_ = Create(2, 2).topic;
  ASSERT_EQ(Grow(6, {}).topic->partitions.size(), 6u);
  ASSERT_TRUE(Settles());
  for (int id = 1; id <= 4; ++id) EXPECT_EQ(ViewOf(id).replicas, id == 4 ? 3u : 4u) << id;
  for (uint32_t index = 0; index < 6; ++index) Append({id_, index});
}

TEST_F(Growth, AddedReplicasSpreadOverRacksAndKeepThePreferredLeaders) {
  Start(3, 1, [](ControllerConfig* config) {
    config->rack = config->self.id.value() <= 2 ? "a" : "b";
    config->moves_max = 1;
  });
  id_ = Create(4, 1).topic;
  const auto before = View();
  ASSERT_EQ(Grow({}, 2).topic->replica_count, 2u);
  ASSERT_TRUE(Settles());
  for (uint32_t index = 0; index < 4; ++index) {
    const Nodes voters = Voters({id_, index});
    ASSERT_EQ(voters.size(), 2u);
    EXPECT_TRUE(voters[0] <= 2 && voters[1] > 2) << index;
    EXPECT_EQ(View()->partitions[index].assignment[0], before->partitions[index].assignment[0]);
  }
  EXPECT_EQ(ViewOf(4).replicas, 2u);
}

TEST_F(Growth, AFullNodeComesAfterOneThatAPeerCannotReach) {
  Start(5, 0);
  // Load alone would prefer the full nodes.
  CreateOn({1, 2, 3});
  for (int id = 1; id <= 5; ++id) {
    ASSERT_TRUE(node(id).shard()->Post(shard::CutsCall{{{NodeId(2), NodeId(3)}}}));
  }
  for (const int id : {4, 5}) {
    ASSERT_TRUE(node(id).shard()->Post(shard::DiskRoomCall{shard::DiskRoom::kLow}));
  }
  cluster().RunFor(std::chrono::seconds(5));
  const auto assigned = [&](uint32_t index) {
    Nodes nodes;
    const auto view = View();
    for (const ReplicaKey& key : view->partitions[index].assignment)
      nodes.push_back(key.id.value());
    std::sort(nodes.begin(), nodes.end());
    return nodes;
  };
  id_ = cluster().Create("three", 1, 3).topic->id;
  EXPECT_EQ(assigned(0), Nodes({1, 2, 3}));
  ASSERT_EQ(Grow(2, {}).error, ControllerError::kNone);
  EXPECT_EQ(assigned(1), Nodes({1, 2, 3}));
  id_ = Create(1, 2).topic;
  EXPECT_EQ(assigned(0), Nodes({1, 2}));
  ASSERT_EQ(Grow({}, 3).error, ControllerError::kNone);
  EXPECT_EQ(assigned(0), Nodes({1, 2, 3}));
  ASSERT_EQ(Grow({}, 5).error, ControllerError::kNone);
  EXPECT_EQ(assigned(0), Nodes({1, 2, 3, 4, 5}));
}

TEST_F(Growth, AddedPartitionsElectAboveTheEpochOfARestore) {
  Start(3, 0);
  for (const Epoch after : {Epoch(700), Epoch(3 * kEpochsPerGeneration + 5)}) {
    TopicCreation restore{absl::StrCat("after", after.value()), 2, 3};
    restore.origins = {OffsetAndEpoch{Offset(5), Epoch(1)}, std::nullopt};
    restore.after_epoch = after;
    id_ = cluster().Ask(restore).topic->id;
    ASSERT_EQ(Grow(3, {}).error, ControllerError::kNone);
    for (const PartitionId id : {PartitionId{id_, 1}, PartitionId{id_, 2}}) {
      ASSERT_TRUE(cluster().RunUntil(
          [&] { return catalog().FindPartition(id)->life == PartitionLife::kCreated; }));
      Append(id);
      // The epoch of a recovered topic is not inherited, but the partition must get a leader.
      EXPECT_EQ(cluster().LeaderOf(id)->Find(id)->election().epoch > after, after == Epoch(700));
    }
  }
}

TEST_F(Growth, TheReplicationFactorFollowsTheLargestAssignment) {
  Start(3, 0);
  id_ = Create(2, 1).topic;
  ASSERT_EQ(Alter(Entry({id_, 1}, {1, 2, 3})).error, ControllerError::kNone);
  EXPECT_EQ(View()->replica_count, 3u);
  EXPECT_EQ(View()->configured_replica_count, 1u);
  EXPECT_EQ(Grow(3, {}).topic->partitions.at(2).assignment.size(), 3u);
  EXPECT_EQ(Grow({}, 3).topic->partitions.at(0).assignment.size(), 3u);
}

TEST_F(Growth, BadAndRepeatedRequestsWriteNothing) {
  Start(3, 0);
  id_ = Create(2, 2).topic;
  AccessAlteration quota{{}, "node"};
  quota.change.put_topic_quotas.push_back({"*", 5});
  ASSERT_EQ(cluster().Ask(quota).error, ControllerError::kNone);
  const Offset position = catalog().position();
  for (const uint32_t count : {0u, 1u, 10'001u, UINT32_MAX}) {
    EXPECT_EQ(Grow(count, {}).field, "partitions") << count;
    EXPECT_EQ(Grow({}, count).field, "replicas") << count;
  }
  EXPECT_EQ(Grow(3, 3).field, "partitions");
  EXPECT_EQ(Grow(3, {}, {{"cleanup.policy", "delete"}}).field, "partitions");
  EXPECT_EQ(Grow({}, 3, {{"cleanup.policy", "delete"}}).field, "replicas");
  EXPECT_EQ(Grow({}, 4).error, ControllerError::kNotEnoughNodes);
  EXPECT_EQ(Grow(6, {}).error, ControllerError::kQuotaExceeded);
  EXPECT_EQ(Grow(2, {}).error, ControllerError::kNone);
  EXPECT_EQ(Grow({}, 2).error, ControllerError::kNone);
  EXPECT_EQ(catalog().position(), position);
  EXPECT_EQ(Grow(5, {}).error, ControllerError::kNone);
  EXPECT_EQ(Grow({}, 3).error, ControllerError::kPartitionCreating);
  EXPECT_EQ(View()->replica_count, 2u);
}

TEST_F(Growth, AddedPartitionsNeedALiveNodeForEachReplica) {
  Start(1, 1);
  id_ = Create(1, 2).topic;
  node(2).Stop();
  cluster().RunFor(std::chrono::seconds(10));
  EXPECT_EQ(Grow(2, {}).error, ControllerError::kNotEnoughNodes);
}

TEST_F(Growth, ARestoreMayAssignReplicasToAnAbsentMinority) {
  Start(3, 1);
  node(4).Stop();
  cluster().RunFor(std::chrono::seconds(4));
  TopicCreation wide{"wide", 1, 5};
  wide.allow_absent_nodes = true;
  EXPECT_EQ(cluster().Ask(wide).error, ControllerError::kNotEnoughNodes);
  wide.replicas = 4;
  EXPECT_EQ(cluster().Ask(wide).topic->partitions[0].assignment.at(3).id, NodeId(4));
}

}  // namespace
}  // namespace quorum::controller
