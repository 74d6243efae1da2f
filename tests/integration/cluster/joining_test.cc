// Nodes get their id, find the cluster again, and prove that they can be reached.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "base/ids.h"
#include "tests/integration/harness/cluster.h"

namespace quorum::integration {
namespace {

using testing::HasSubstr;

constexpr char kCatalog[] = "__metadata";

// Voters change only when the test says so.
ClusterOptions Options(int founders, int joiners) {
  ClusterOptions options{founders, joiners};
  options.flags.insert(options.flags.end(),
                       {"--metadata-voters=1", "--balance-after-ms=0", "--leader-return-after-ms=0",
                        "--metadata-segment-bytes=1024"});
  return options;
}

testing::AssertionResult AwaitLine(const Node& node, const std::string& text) {
  return Await(absl::StrCat("the log says \"", text, "\""), [&] {
    const bool found = absl::StrContains(ReadFile(node.log_path()), text);
    return found ? "" : "it ends with:\n" + LastLines(node.log_path(), 10);
  });
}

template <typename Holds>
testing::AssertionResult AwaitQuorumThat(Cluster& cluster, const std::string& topic,
                                         const std::string& what, const Holds& holds) {
  return Await(what, [&]() -> std::string {
    PartitionQuorum quorum;
    if (!cluster.AwaitQuorum(topic, 0, &quorum)) return "no leader";
    return holds(quorum) ? "" : quorum.ShortDebugString();
  });
}

// The node ids of the founders, as the node at `address` knows them.
std::string FoundersAt(const std::string& address) {
  v1::DiscoverBrokersRequest request;
  request.mutable_envelope()->set_cluster_id("test");
  v1::PeerIdentity* from = request.mutable_envelope()->mutable_from();
  from->set_node_id(99);
  from->set_directory_id(std::string(16, 'n'));
  from->set_incarnation(1);
  v1::DiscoverBrokersResponse response;
  const grpc::Status status = Call(*Stubs(address).observer,
                                   &v1::ObserverService::Stub::DiscoverBrokers, request, &response);
  std::string founders = status.error_message();
  for (const v1::ReplicaKey& key : response.founders()) absl::StrAppend(&founders, key.node_id());
  return founders;
}

// A node that is not part of `cluster`, formatted to join it through the node `through`.
std::unique_ptr<Node> Joiner(Cluster& cluster, int32_t through, int32_t id,
                             const std::string& name) {
  NodeSettings settings = cluster.node(through).settings();
  settings.id = id;
  settings.data_dir += name;
  settings.log_path += name;
  settings.flags.push_back("--bootstrap=" + cluster.node(through).address());
  auto node = std::make_unique<Node>(settings);
  const ProgramResult formatted = node->Join();
  EXPECT_THAT(formatted.output, HasSubstr(absl::StrCat("node_id=", id))) << formatted.error;
  return node;
}

// C-204. Node 2 is not the controller, so it must name the controller's address.
TEST(JoiningTest, ANodeWithoutAnIdGetsOneOnce) {
  Cluster cluster(Options(1, 1));
  ASSERT_TRUE(cluster.Start());
  const std::unique_ptr<Node> first = Joiner(cluster, 2, 0, "-first");
  // An earlier start has asked, and has crashed before it stored the answer.
  v1::RegisterBrokerRequest request;
  request.mutable_envelope()->set_cluster_id("test");
  v1::RegisterBrokerRequest::NodeIdRequest* asked = request.mutable_node_id_request();
  asked->set_directory_id(DirectoryId::Parse(first->directory_id())->ToBytes());
  asked->set_lane_count(16);
  asked->set_format_level_max(kFormatLevelMax);
  v1::RegisterBrokerResponse response;
  ASSERT_TRUE(Call(*cluster.stubs(1).observer, &v1::ObserverService::Stub::RegisterBroker, request,
                   &response)
                  .ok());
  EXPECT_EQ(response.node_id(), 3) << response.ShortDebugString();

  const std::unique_ptr<Node> second = Joiner(cluster, 2, 0, "-second");
  second->Start();
  ASSERT_TRUE(AwaitLine(*second, "ready node=4"));
  first->Start();
  ASSERT_TRUE(AwaitLine(*first, "ready node=3"));
  first->Kill();
  std::filesystem::remove(first->log_path());
  first->Start();
  ASSERT_TRUE(AwaitLine(*first, "ready node=3"));
  EXPECT_THAT(ReadFile(first->log_path()), testing::Not(HasSubstr("has given this node")));
  first->Kill();
  second->Kill();
}

TEST(JoiningTest, ANodeWithoutAnIdSaysWhyItGetsNone) {
  Cluster cluster(Options(1, 0));
  const std::unique_ptr<Node> node = Joiner(cluster, 1, 0, "-unnamed");
  node->Start();
  ASSERT_TRUE(AwaitLine(*node, "this node has no id yet"));
  EXPECT_EQ(node->Terminate(), 0);
  const auto expect_end = [&](int code, const std::string& text) {
    node->Start();
    EXPECT_EQ(node->AwaitExit(), code);
    EXPECT_THAT(LastLines(node->log_path(), 1), HasSubstr(text));
  };
  node->settings().id = 2;
  expect_end(3, "reason=NODE_MISMATCH");
  node->settings().id = 0;

  ASSERT_TRUE(cluster.Start());
  std::filesystem::remove_all(node->data_dir());
  node->settings().format_flags = {"--lanes=2"};
  ASSERT_EQ(node->Join().exit_code, 0);
  expect_end(3, "the cluster has 16 lanes");
  node->settings().flags.push_back("--bootstrap=");
  expect_end(2, "--bootstrap");
}

// C-205
TEST(JoiningTest, ANodeRestartsAtAnotherAddressWithoutABootstrapList) {
  Cluster cluster(Options(1, 1));
  ASSERT_TRUE(cluster.Start());
  Node& node = cluster.node(2);
  EXPECT_EQ(node.Terminate(), 0);
  node.Move();
  node.settings().flags.push_back("--bootstrap=");
  std::filesystem::remove(node.log_path());
  node.Start();
  EXPECT_TRUE(AwaitLine(node, "ready node=2"));
}

// C-207
TEST(JoiningTest, ANodeThatNobodyCanReachGetsNoVote) {
  Cluster cluster(Options(1, 1));
  Node& node = cluster.node(2);
  node.settings().flags.push_back(absl::StrCat("--advertised-address=127.0.0.1:", PickPort()));
  cluster.node(1).Start();
  ASSERT_TRUE(cluster.AwaitServing(1));
  ASSERT_TRUE(cluster.CreateTopic("orders", 1, 1));
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.Assign("orders", {1, 2}));
  ASSERT_TRUE(AwaitLine(node, "node 1 cannot reach this node"));
  ASSERT_TRUE(AwaitQuorumThat(cluster, "orders", "the plan says why it waits", [](const auto& q) {
    return q.current_voters_size() == 1 && absl::StrContains(q.plan_wait().text(), "unreachable");
  }));
  node.Kill();
  node.settings().flags.pop_back();
  node.Start();
  EXPECT_TRUE(AwaitQuorumThat(cluster, "orders", "node 2 votes",
                              [](const auto& q) { return q.current_voters_size() == 2; }));
}

// Node 3 is a voter by its own log, and all other voters that it knows are gone. No log names the
// founders any more.
TEST(JoiningTest, ANodeThatWasAwayFindsTheNewVotersAndAllKeepTheFounding) {
  Cluster cluster(Options(3, 1));
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(Await("node 3 has stored the address of node 4", [&] {
    const std::string peers = ReadFile(cluster.node(3).data_dir() + "/peers");
    return absl::StrContains(peers, cluster.node(4).address()) ? "" : "not yet";
  }));
  cluster.node(3).Kill();
  ASSERT_TRUE(cluster.Assign(kCatalog, {4}));
  int64_t moved_at = 0;
  ASSERT_TRUE(AwaitQuorumThat(cluster, kCatalog, "node 4 votes alone", [&](const auto& quorum) {
    moved_at = quorum.high_watermark();
    return quorum.leader_id() == 4 && quorum.current_voters_size() == 1 && !quorum.moving();
  }));
  int topics = 0;
  ASSERT_TRUE(AwaitQuorumThat(cluster, kCatalog, "the log is trimmed", [&](const auto& quorum) {
    const std::string name = absl::StrCat(std::string(200, 't'), topics++);
    EXPECT_TRUE(cluster.CreateTopic(name, 1, 1, 4) && cluster.DeleteTopic(name, 4));
    return quorum.log_start_offset() > moved_at;
  }));
  for (const int32_t id : {1, 2}) cluster.node(id).Kill();
  EXPECT_EQ(cluster.node(4).Terminate(), 0);
  cluster.node(4).Start();
  cluster.node(3).Start();
  const std::unique_ptr<Node> late = Joiner(cluster, 4, 5, "-late");
  late->Start();
  ASSERT_TRUE(cluster.AwaitServing());
  for (const Node* node : {&cluster.node(3), &cluster.node(4), late.get()}) {
    EXPECT_TRUE(Await("it knows the founders", [&] {
      const std::string founders = FoundersAt(node->address());
      return founders == "123" ? "" : absl::StrCat("node ", node->id(), " names: ", founders);
    }));
  }
  late->Kill();
}

}  // namespace
}  // namespace quorum::integration
