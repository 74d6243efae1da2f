// The verbs that bring a cluster to a declared state, in situations that real nodes show only by
// chance. tests/integration/clients/unattended_test.py has the usual ones.

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::HasSubstr;

auto Replies(const std::string& text) {
  return [text](grpc::ServerContext*, const auto&, auto* answer) {
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, answer));
    return grpc::Status::OK;
  };
}

constexpr char kOneLiveNode[] = "format_level: 2 nodes {node_id: 1 live: true} ";
constexpr char kSecondIsDrained[] = "nodes {node_id: 2 live: false draining: true drained: true}";

TEST_F(QuorumctlTest, ResizeWithNothingToDo_NeedsNoController) {
  node_.describe_cluster.Always(
      Replies("nodes {node_id: 1} nodes {node_id: 2 draining: true drained: true}"));
  const Output output = Run({"cluster", "resize", "1", "--wait", "--if-running"});
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.out, "active nodes: 1; drained, and may stop: 2\n");
  EXPECT_TRUE(node_.drain_node.requests().empty());
}

TEST_F(QuorumctlTest, Resize_DoesNotBelieveANodeWithAnEmptyCatalog) {
  node_.describe_cluster.Always(Replies(""));
  FakeNode other;
  other.describe_cluster.Always(Replies("nodes {node_id: 1} nodes {node_id: 2}"));
  const Output output = RunAsGiven({"cluster", "resize", "1", "--timeout=1ms",
                                    "--bootstrap=" + node_.address() + "," + other.address()});
  EXPECT_EQ(output.code, ExitCode::kUnreachable) << output.out;
}

TEST_F(QuorumctlTest, Resize_RepeatsADrainWithAnUnknownOutcome_AndLetsOnlyTheCatalogShrink) {
  for (int i = 0; i < 2; ++i) {
    node_.describe_cluster.Then(
        Replies(kOneLiveNode + std::string("nodes {node_id: 2 live: true}")));
  }
  node_.describe_cluster.Always(Replies(kOneLiveNode + std::string(kSecondIsDrained)));
  node_.list_topics.Always(Replies("topics {name: '__metadata' internal: true}"));
  node_.describe_topic.Always(Replies("topic {partitions {replicas {} replicas {}}}"));
  node_.drain_node.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  node_.drain_node.Always(Replies("replica_count: 1"));
  EXPECT_EQ(Run({"cluster", "resize", "1", "--wait"}).code, ExitCode::kDone);
  ASSERT_EQ(node_.drain_node.requests().size(), 2u);
  EXPECT_TRUE(node_.drain_node.requests()[1].reduce());
}

TEST_F(QuorumctlTest, Status_NamesTheFounding_AndDoesNotMissADrainedNode) {
  node_.describe_cluster.Always(Replies(std::string("cluster_id: 'c' founding_number: 481726395 ") +
                                        kOneLiveNode + kSecondIsDrained));
  node_.list_topics.Always(Replies(""));
  EXPECT_THAT(Run({"status"}).out,
              HasSubstr("cluster c  bootstrap id 481726395  nodes 1 of 1 live  controller"));
}

TEST_F(QuorumctlTest, Apply_AcceptsATopicThatAnotherCommandHasJustCreated) {
  node_.describe_cluster.Always(Replies(kOneLiveNode));
  node_.describe_topic.Then(FailWith({google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"}));
  node_.describe_topic.Always(Replies("topic {partition_count: 1 replica_count: 1}"));
  Fail(node_.create_topic, {google::rpc::ALREADY_EXISTS, "TOPIC_ALREADY_EXISTS"});
  const Output output = Run({"topic", "apply", "-"}, R"({"topics":[{"name":"a"}]})");
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.out, "kept a\n");
  EXPECT_EQ(node_.create_topic.requests().size(), 1u);
}

}  // namespace
}  // namespace quorum::client::quorumctl
