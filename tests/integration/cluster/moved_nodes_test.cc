// All nodes come back under other addresses, as after a migration to other machines. The catalog
// still names the old addresses, and only its leader can change it. So the nodes must find each
// other without the catalog before they can elect a leader.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

#include "absl/strings/match.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/workload.h"

namespace quorum::integration {
namespace {

constexpr char kTopic[] = "orders";

bool Listens(const Stubs& stubs) {
  v1::MetadataResponse response;
  return Call(*stubs.observer, &v1::ObserverService::Stub::Metadata, v1::MetadataRequest(),
              &response)
      .ok();
}

// C-205
TEST(MovedNodesTest, AllServeUnderTheirNewAddresses) {
  Cluster cluster{ClusterOptions()};
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 2, 3));
  Leadership before;
  ASSERT_TRUE(cluster.AwaitLeader(kTopic, 0, &before));
  // The nodes move twice, because the catalog names other addresses than the first voter set only
  // after the first move.
  for (int move = 1; move <= 2; ++move) {
    for (const int32_t id : cluster.ids()) cluster.node(id).Kill();
    cluster.MoveAll();
    for (const int32_t id : cluster.ids()) cluster.node(id).Start();
    for (const int32_t id : cluster.ids()) {
      ASSERT_TRUE(Await("it listens", [&] { return Listens(cluster.stubs(id)) ? "" : "not yet"; }));
    }
    ASSERT_TRUE(cluster.AwaitServing()) << "move " << move;
    Leadership after;
    ASSERT_TRUE(cluster.AwaitLeader(kTopic, 0, &after, before.epoch)) << "move " << move;
    before = after;
  }
  cluster.node(3).Kill();
  const std::string line = "node 3 cannot be reached at " + cluster.node(3).address();
  cluster.node(1).Kill();
  cluster.node(1).Start();
  EXPECT_TRUE(Await("the log names the address", [&] {
    return absl::StrContains(ReadFile(cluster.node(1).log_path()), line) ? "" : "not yet";
  }));
  ASSERT_TRUE(cluster.Start());
  WorkloadOptions options;
  options.topic = kTopic;
  options.partitions = 2;
  Workload workload(&cluster, options);
  ASSERT_TRUE(workload.AwaitAcks(20));
  workload.StopAndCheck();
}

// C-205. Nodes 3 to 5 are in no list, so the others learn their addresses only from them.
TEST(MovedNodesTest, FiveServeWithTwoInTheBootstrapList) {
  Cluster cluster{ClusterOptions{5, 0}};
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 1, 3));
  ASSERT_TRUE(cluster.Assign(kTopic, {3, 4, 5}));
  for (const int32_t id : cluster.ids()) cluster.node(id).Kill();
  cluster.MoveAll();
  for (const int32_t id : cluster.ids()) {
    cluster.node(id).settings().flags.back() =
        "--bootstrap=" + cluster.node(1).address() + "," + cluster.node(2).address();
    cluster.node(id).Start();
  }
  for (const int32_t id : cluster.ids()) {
    ASSERT_TRUE(Await("it listens", [&] { return Listens(cluster.stubs(id)) ? "" : "not yet"; }));
  }
  ASSERT_TRUE(cluster.AwaitServing());
  ASSERT_TRUE(cluster.AwaitAllLed(kTopic));
}

// C-205
TEST(MovedNodesTest, OneFollowerMovesWithoutAnElection) {
  ClusterOptions options;
  options.flags.clear();
  Cluster cluster(options);
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 1, 3));
  Leadership before;
  ASSERT_TRUE(cluster.AwaitLeader(kTopic, 0, &before));
  Node& moved = cluster.node(before.leader % 3 + 1);
  moved.Kill();
  moved.Move();
  moved.Start();
  const Stubs stubs(moved.address());
  ASSERT_TRUE(Await("it listens", [&] { return Listens(stubs) ? "" : "not yet"; }));
  // Now the leader has its majority only through the moved node. Without one it resigns within 3 s.
  cluster.node(moved.id() % 3 + 1).Kill();
  const MonoTime end = Now() + std::chrono::seconds(4);
  ASSERT_TRUE(Await("4 s have passed", [&] { return Now() >= end ? "" : "not yet"; }));
  Leadership after;
  ASSERT_TRUE(cluster.AwaitLeader(kTopic, 0, &after));
  EXPECT_EQ(after.epoch, before.epoch);
}

}  // namespace
}  // namespace quorum::integration
