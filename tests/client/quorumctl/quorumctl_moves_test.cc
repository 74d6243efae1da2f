// The verbs that move partitions and drain nodes: what they send, and how they wait.

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <sstream>
#include <string>

#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::HasSubstr;

// A handler that answers with a message in the text format of protobuf.
auto Says(const std::string& text) {
  return [text](grpc::ServerContext*, const auto&, auto* answer) {
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, answer));
    return grpc::Status::OK;
  };
}

// `field` once for each digit of `nodes`.
std::string Each(const std::string& field, const std::string& nodes) {
  std::string text;
  for (const char node : nodes) {
    text += field + " {node_id: " + node +
            (field == "current_voters" ? " log_end_offset: 9 soundness: SOUNDNESS_SOUND} " : "} ");
  }
  return text;
}

auto Quorum(const std::string& voters, const std::string& target, const std::string& more) {
  return Says("topics {topic: 'orders' partitions {partition: 0 leader_id: 1 log_end_offset: 9 " +
              Each("current_voters", voters) + Each("target_replicas", target) + more + "}}");
}

auto Cluster(const std::string& node) { return Says("nodes {node_id: 4 " + node + "}"); }

TEST_F(QuorumctlTest, AlterWaitsThroughAnOldPlanAndAnElection) {
  node_.alter_quorum.Always(Says("plan_version: 40"));
  node_.describe_quorum.Then(Quorum("123", "123", "plan_version: 0"));
  node_.describe_quorum.Then(Quorum("", "", "error {code: 14}"));
  node_.describe_quorum.Then(Quorum("1234", "421", "plan_version: 40 moving: true"));
  node_.describe_quorum.Always(Quorum("124", "421", "plan_version: 40"));
  const Output output = Run({"quorum", "alter", "orders:0", "--replicas=4,2,1", "--wait"});
  EXPECT_EQ(output.code, ExitCode::kDone) << output.err;
  EXPECT_EQ(output.out, "orders:0 has the voters 4,2,1\n");
  EXPECT_EQ(node_.describe_quorum.requests().size(), 4u);
  const auto asked = node_.alter_quorum.requests().at(0).topics(0).partitions(0);
  EXPECT_EQ(asked.target_replicas(0).node_id(), 4);
  EXPECT_FALSE(asked.has_expected_plan_version());
}

TEST_F(QuorumctlTest, AlterAsksAgainWhileANewPartitionIsBeingCreated) {
  node_.alter_quorum.Then(FailWith({google::rpc::FAILED_PRECONDITION, "PARTITION_CREATING"}));
  node_.alter_quorum.Always(Says("plan_version: 40"));
  EXPECT_EQ(Run({"quorum", "alter", "orders:0", "--replicas=1"}).out, "orders:0 moves to 1\n");
}

TEST_F(QuorumctlTest, AlterFailsIfALaterPlanReplacesItsOwn) {
  node_.alter_quorum.Always(Says("plan_version: 40"));
  node_.describe_quorum.Always(Quorum("123", "123", "plan_version: 41"));
  const Output output = Run({"quorum", "alter", "orders:0", "--replicas=1,2,4", "--wait"});
  EXPECT_EQ(output.code, ExitCode::kFailed);
  EXPECT_THAT(output.err, HasSubstr("a later reassignment has moved orders:0 to 1,2,3"));
  EXPECT_EQ(output.out, "");
}

TEST_F(QuorumctlTest, CancelAssignsThePresentVotersIfThePlanIsStillTheSame) {
  node_.alter_quorum.Always(Says("plan_version: 41"));
  node_.describe_quorum.Always(Quorum("123", "245", "plan_version: 40 moving: true"));
  EXPECT_EQ(Run({"quorum", "alter", "orders", "--cancel"}).out, "orders:0 moves to 2,1,3\n");
  EXPECT_EQ(node_.alter_quorum.requests().at(0).topics(0).partitions(0).expected_plan_version(),
            40);
}

TEST_F(QuorumctlTest, AVoterThatDoesNotCatchUpInTimeIsReportedWithTheReason) {
  node_.add_voter.Always(
      Says("results {partition: 0 plan_version: 40 " + Each("voters", "14") + "}"));
  node_.describe_quorum.Always(
      Quorum("1", "14", "plan_version: 40 moving: true plan_wait {text: 'node 4 is behind'}"));
  const Output output = Run({"quorum", "add-voter", "orders:0", "--node=4", "--timeout=2s"});
  EXPECT_EQ(output.code, ExitCode::kUnknown);
  EXPECT_THAT(output.err, HasSubstr("orders:0 moves 1 -> 1,4: node 4 is behind"));
  // The server must not wait as well, because its limit is 30 s.
  const v1::AddVoterRequest request = node_.add_voter.requests().at(0);
  EXPECT_TRUE(request.has_timeout());
  EXPECT_EQ(request.timeout().ByteSizeLong(), 0u);
}

TEST_F(QuorumctlTest, ADrainShowsItsProgressAndBelievesOnlyTheController) {
  node_.drain_node.Always(Says("replica_count: 8"));
  node_.describe_cluster.Then(Cluster("replica_count: 8"));
  node_.describe_cluster.Then(Cluster("live: true draining: true replica_count: 8"));
  node_.describe_cluster.Then(Cluster("live: true draining: true replica_count: 2"));
  node_.describe_cluster.Always(Cluster("live: true draining: true drained: true"));
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  Streams streams{in, out, err, /*err_is_terminal=*/true};
  EXPECT_EQ(
      RunQuorumctl({"node", "drain", "4", "--wait", "--reduce", "--bootstrap", node_.address()},
                   streams),
      0);
  EXPECT_THAT(err.str(), HasSubstr("] 75% node 4 is draining: 2 replicas left"));
  EXPECT_EQ(out.str(), "node 4 is drained and may stop\n");
  EXPECT_TRUE(node_.drain_node.requests().at(0).reduce());
}

TEST_F(QuorumctlTest, ADrainThatIsCancelledElsewhereIsNoSuccess) {
  node_.drain_node.Always(Says("replica_count: 8"));
  node_.describe_cluster.Always(Cluster("live: true replica_count: 8"));
  const Output output = Run({"node", "drain", "4", "--wait"});
  EXPECT_EQ(output.code, ExitCode::kFailed);
  EXPECT_THAT(output.err, HasSubstr("cancelled the drain"));
}

TEST_F(QuorumctlTest, StatusNamesARemovedNodeWhoseReplicasWait) {
  node_.describe_cluster.Always(Says("nodes {node_id: 1} nodes {node_id: 2}"));
  node_.describe_quorum.Always(Quorum("123", "123", ""));
  EXPECT_THAT(Run({"status", "orders"}).out,
              HasSubstr("\n\nnode 3 is not in the cluster: 1 replica waits for another node\n"));
}

TEST_F(QuorumctlTest, StatusCountsAMoveAsShortOnlyIfAnAssignedVoterIsMissing) {
  node_.describe_cluster.Always(Cluster("live: false replica_count: 3 hold_reason: 'no room'"));
  const struct {
    const char* voters;
    const char* target;
    const char* state;
    const char* counts;
  } cases[] = {
      {"123", "124", "moving", R"(Voters":0,"partitionsAtLastMajority":0,"partitionsMoving":1)"},
      {"12345", "123", "moving", R"(Voters":0,"partitionsAtLastMajority":0,"partitionsMoving":1)"},
      {"123", "12345", "short-of-voters", R"(Voters":1,"partitionsAtLastMajority":0,)"},
      {"12", "124", "last-majority", R"(Voters":1,"partitionsAtLastMajority":1,)"}};
  for (const auto& move : cases) {
    node_.describe_quorum.Always(Quorum(move.voters, move.target, "moving: true"));
    const std::string json = Run({"status", "orders", "-o", "json"}).out;
    EXPECT_THAT(json, HasSubstr(move.counts)) << move.voters;
    EXPECT_THAT(json, HasSubstr(std::string(R"("state":")") + move.state)) << move.voters;
  }
  EXPECT_THAT(Run({"status", "orders"}).out,
              HasSubstr("\nnode 4 is silent: 3 replicas left; no room\n"
                        "orders:0 moves 1,2 -> 1,2,4\n"));
}

}  // namespace
}  // namespace quorum::client::quorumctl
