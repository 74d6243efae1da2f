// `quorumctl elect --all` against a scripted node.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <string>

#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::HasSubstr;

// Node 1 leads all partitions of the topic `orders`. The first replica of partition i is on node i
// + 1.
class ElectAllTest : public QuorumctlTest {
 protected:
  ElectAllTest() {
    v1::ListTopicsResponse topics;
    topics.add_topics()->set_name("orders");
    SetAnswer(node_.list_topics, topics);
    v1::DescribeTopicResponse described;
    described.mutable_topic()->set_name("orders");
    for (uint32_t index = 0; index < 3; ++index) {
      auto* partition = described.mutable_topic()->add_partitions();
      partition->set_partition(index);
      partition->set_leader_id(1);
      partition->add_replicas()->set_node_id(static_cast<int32_t>(index) + 1);
    }
    SetAnswer(node_.describe_topic, described);
    for (const int32_t id : {1, 2, 3}) {
      auto* node = cluster_.add_nodes();
      node->set_node_id(id);
      node->set_live(true);
    }
    SetAnswer(node_.describe_cluster, cluster_);
  }

  // Node 2 wins the first `other_wins` elections of partition 2, instead of node 3.
  void ServeElections(int other_wins) {
    other_wins_ = other_wins;
    node_.elect_leader.Always([this](grpc::ServerContext*, const v1::ElectLeaderRequest& request,
                                     v1::ElectLeaderResponse* answer) {
      auto* topic = answer->add_topics();
      for (const auto& asked : request.topics(0).partitions()) {
        auto* entry = topic->add_partitions();
        entry->set_partition(asked.partition());
        const bool other = asked.partition() == 2 && other_wins_-- > 0;
        entry->set_leader_id(other ? 2 : static_cast<int32_t>(asked.partition()) + 1);
        entry->set_leader_epoch(5);
      }
      return grpc::Status::OK;
    });
  }

  v1::DescribeClusterResponse cluster_;
  std::atomic<int> other_wins_{0};
};

TEST_F(ElectAllTest, PrintsTheLeadershipsThatHaveMoved) {
  ServeElections(/*other_wins=*/0);
  const Output output = Run({"elect", "--all"});
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.out,
            "orders:1 is led by node 2 in epoch 5\n"
            "orders:2 is led by node 3 in epoch 5\n");
  EXPECT_EQ(output.err, "3 of 3 partitions are led by their preferred leader\n");
  EXPECT_EQ(node_.elect_leader.requests().size(), 1u) << "one call for all of them";
}

TEST_F(ElectAllTest, RepeatsAnElectionThatAnotherNodeHasWon) {
  ServeElections(/*other_wins=*/1);
  EXPECT_EQ(Run({"elect", "--all"}).code, ExitCode::kDone);
  const auto requests = node_.elect_leader.requests();
  ASSERT_EQ(requests.size(), 2u);
  EXPECT_EQ(requests[1].topics(0).partitions_size(), 1);
}

TEST_F(ElectAllTest, NamesAPartitionWithoutItsPreferredLeader) {
  ServeElections(/*other_wins=*/100);
  const Output output = Run({"elect", "--all"});
  EXPECT_EQ(output.code, ExitCode::kFailed);
  EXPECT_THAT(output.err,
              HasSubstr("orders:2: failed\n  why: node 3 is the preferred leader, but another "
                        "node won the election\n"));
  EXPECT_THAT(output.err, HasSubstr("\n2 of 3 partitions are led"));
}

TEST_F(ElectAllTest, DoesNotHandOverToADeadNode) {
  cluster_.mutable_nodes(2)->set_live(false);
  SetAnswer(node_.describe_cluster, cluster_);
  ServeElections(/*other_wins=*/0);
  const Output output = Run({"elect", "orders"});
  EXPECT_EQ(output.code, ExitCode::kFailed);
  EXPECT_THAT(output.err, HasSubstr("node 3 is the preferred leader, but is down"));
  for (const auto& request : node_.elect_leader.requests()) {
    EXPECT_EQ(request.topics(0).partitions_size(), 2);
  }
}

}  // namespace
}  // namespace quorum::client::quorumctl
