// How a node creates, reopens and deletes its replicas while its knowledge is stale or wrong.

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "tests/service/controller/moving_cluster.h"

namespace quorum::controller {
namespace {

using std::chrono::seconds;

// The catalog ends at `end` for this read, as if the node's replica of it were stale.
void EndAt(Offset end, shard::ReadCall* read) {
  read->done = [end, done = std::move(read->done)](shard::ReadResult result) {
    while (!result.batches.empty() && result.batches.back().base_offset() >= end) {
      result.batches.pop_back();
    }
    if (result.exposed > end) result.high_watermark = result.exposed = result.next = end;
    done(std::move(result));
  };
}

class LocalReplicasTest : public MovingCluster {
 protected:
  LocalReplicasTest() { Start(3, 1); }

  // Restarts node 4, which then sees `catalog_end_` and `full_mailbox_`.
  void Restart() {
    node(4).Stop();
    node(4).on_call = [this](shard::ShardCall& call) {
      auto* read = std::get_if<shard::ReadCall>(&call);
      if (read != nullptr && catalog_end_.has_value()) EndAt(*catalog_end_, read);
      const auto* discovery = std::get_if<shard::DiscoveryCall>(&call);
      if (discovery == nullptr) return true;
      if (!full_mailbox_) told_peers_.insert(discovery->partition);
      return !full_mailbox_;
    };
    node(4).Start();
    ASSERT_TRUE(cluster().RunUntil([&] { return node(4).controller().caught_up(); }));
    cluster().RunFor(seconds(1));
  }

  // A replica that has not read any voters yet needs these peers to find its leader.
  bool LearnsItsPeers(PartitionId id) {
    return cluster().RunUntil([&] { return told_peers_.count(id) > 0; });
  }

  std::optional<Offset> catalog_end_;
  bool full_mailbox_ = false;
  std::set<PartitionId> told_peers_;
};

TEST_F(LocalReplicasTest, AReopenedReplicaLearnsItsPeersAfterAFullMailbox) {
  const PartitionId id = Create(1, 4);
  full_mailbox_ = true;
  Restart();
  full_mailbox_ = false;
  EXPECT_TRUE(LearnsItsPeers(id));
}

TEST_F(LocalReplicasTest, AReplicaThatIsNewerThanTheCatalogLearnsItsPeersLater) {
  catalog_end_ = catalog().position();
  const PartitionId id = Create(1, 4);
  Restart();
  ASSERT_EQ(node(4).controller().catalog().FindPartition(id), nullptr);
  catalog_end_.reset();
  EXPECT_TRUE(LearnsItsPeers(id));
}

TEST_F(LocalReplicasTest, ANewReplicaIsNotDeletedByAnOlderCatalogAfterARestart) {
  const PartitionId id = CreateOn({1, 2, 3});
  const Offset version = catalog().FindPlan(id)->version;
  catalog_end_ = catalog().position();
  for (const int voter : {1, 2, 3}) DropPlans(voter);
  ASSERT_EQ(Alter(Entry(id, {1, 2, 4})).error, ControllerError::kNone);
  cluster().RunFor(seconds(2));
  Restart();
  ASSERT_EQ(node(4).controller().catalog().FindPlan(id)->version, version);
  EXPECT_FALSE(cluster().RunUntil([&] { return !node(4).HasReplica(id); }, seconds(10)));
}

// A leader that has forgotten a removed replica may reject it as a stranger. The replica would then
// never read its removal, so its node asks the voters to treat it as still leaving.
TEST_F(LocalReplicasTest, ARemovedReplicaThatFindsNoLeaderIsReadmittedAndDeleted) {
  const PartitionId id = CreateOn({1, 2, 4});
  node(4).Stop();
  ASSERT_EQ(Alter(Entry(id, {1, 2, 3})).error, ControllerError::kNone);
  ASSERT_TRUE(Settles());
  bool readmitted = false;
  cluster().LeaderOf(id)->on_call = [&](shard::ShardCall& call) {
    const auto* told = std::get_if<shard::PlanCall>(&call);
    if (told != nullptr && told->plan.leaving == std::vector{node(4).key()}) readmitted = true;
    return true;
  };
  node(4).on_answer = [&](shard::LaneResponse& response) {
    auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
    if (readmitted || answer == nullptr) return;
    for (shard::FetchAnswerEntry& entry : answer->entries) {
      if (entry.partition != id) continue;
      entry = {};
      entry.partition = id;
      entry.has_epoch = false;
      entry.header.error = raft::RaftError::kUnknownTopicOrPartition;
    }
  };
  node(4).Start();
  EXPECT_TRUE(Settles());
  EXPECT_TRUE(readmitted);
}

// The controller asks other nodes whether their new partitions have committed a record.
TEST_F(LocalReplicasTest, AForgedEpochDoesNotKeepATopicInTheStateCreating) {
  std::set<PartitionId> forged;
  cluster().Controller()->on_answer = [&](shard::LaneResponse& response) {
    auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
    if (answer == nullptr) return;
    for (shard::FetchAnswerEntry& entry : answer->entries) {
      if (entry.partition == kMetadataPartition || !entry.has_epoch) continue;
      if (!forged.insert(entry.partition).second) continue;
      entry.header.epoch = Epoch(1'000);
      entry.high_watermark.reset();
    }
  };
  ASSERT_EQ(cluster().Create("orders", 4, 1).error, ControllerError::kNone);
  EXPECT_TRUE(Settles());
  EXPECT_FALSE(forged.empty());
}

}  // namespace
}  // namespace quorum::controller
