// Kills, stops and pauses nodes of a cluster of three while clients append and read. Appends must
// go on while a majority of the nodes runs, and every promise to the clients must be kept
// (workload.h).

#include <gtest/gtest.h>

#include <chrono>
#include <csignal>
#include <functional>
#include <memory>

#include "absl/strings/str_cat.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/workload.h"

namespace quorum::integration {
namespace {

constexpr char kTopic[] = "orders";
constexpr uint32_t kPartitions = 3;
// So many new appends show that the cluster works.
constexpr int kSome = 20;

class FailoverTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.Start());
    ASSERT_TRUE(cluster_.CreateTopic(kTopic, kPartitions, 3));
    ASSERT_TRUE(cluster_.AwaitLeader(kTopic, 0, &before_));
  }

  std::unique_ptr<Workload> StartWorkload() {
    WorkloadOptions options;
    options.topic = kTopic;
    options.partitions = kPartitions;
    options.readers = kPartitions;
    return std::make_unique<Workload>(&cluster_, options);
  }

  int32_t Follower() const { return before_.leader % 3 + 1; }

  Cluster cluster_{ClusterOptions()};
  Leadership before_;
};

TEST_F(FailoverTest, EveryPartitionHasOneLeaderThatAllNodesKnow) {
  for (uint32_t partition = 0; partition < kPartitions; ++partition) {
    Leadership leadership;
    ASSERT_TRUE(cluster_.AwaitLeader(kTopic, partition, &leadership));
    for (const int32_t id : cluster_.ids()) {
      ASSERT_TRUE(Await(absl::StrCat("node ", id, " knows the leader"), [&]() -> std::string {
        v1::DescribeQuorumRequest request;
        request.set_stale_ok(true);
        request.add_topics()->set_topic(kTopic);
        request.mutable_topics(0)->add_partitions(partition);
        v1::DescribeQuorumResponse response;
        const grpc::Status status = Call(
            *cluster_.stubs(id).admin, &v1::AdminService::Stub::DescribeQuorum, request, &response);
        if (!status.ok()) return status.error_message();
        const PartitionQuorum& quorum = response.topics(0).partitions(0);
        const bool agrees =
            quorum.leader_id() == leadership.leader && quorum.leader_epoch() == leadership.epoch;
        return agrees ? "" : quorum.ShortDebugString();
      }));
    }
  }
}

TEST_F(FailoverTest, LeaderKilled) {
  const auto workload = StartWorkload();
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  cluster_.node(before_.leader).Kill();
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  Leadership after;
  ASSERT_TRUE(cluster_.AwaitLeader(kTopic, 0, &after, before_.epoch));
  EXPECT_NE(after.leader, before_.leader);
  ASSERT_TRUE(cluster_.Start());
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  workload->StopAndCheck();
}

TEST_F(FailoverTest, ControllerKnowsWhoIsAlive) {
  ASSERT_TRUE(cluster_.AwaitLiveness());
  Leadership catalog;
  ASSERT_TRUE(cluster_.AwaitLeader("__metadata", 0, &catalog));
  const int32_t killed = catalog.leader % 3 + 1;
  // In the second round, the replica of the killed node finds its leader without an election.
  for (int i = 0; i < 2; ++i) {
    cluster_.node(killed).Kill();
    ASSERT_TRUE(cluster_.AwaitLiveness());
    ASSERT_TRUE(cluster_.Start());
    ASSERT_TRUE(cluster_.AwaitLiveness());
    v1::DescribeClusterResponse described;
    ASSERT_TRUE(Call(*cluster_.stubs(killed).admin, &v1::AdminService::Stub::DescribeCluster,
                     v1::DescribeClusterRequest(), &described)
                    .ok());
    EXPECT_EQ(described.controller_id(), catalog.leader);
  }
}

TEST_F(FailoverTest, FollowerKilled) {
  const auto workload = StartWorkload();
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  cluster_.node(Follower()).Kill();
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  ASSERT_TRUE(cluster_.Start());
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  workload->StopAndCheck();
}

TEST_F(FailoverTest, AllKilledAtOnce) {
  const auto workload = StartWorkload();
  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(workload->AwaitAcks(kSome));
    for (const int32_t id : cluster_.ids()) cluster_.node(id).Kill();
    // A majority is enough. The third node comes back later.
    cluster_.node(before_.leader).Start();
    cluster_.node(Follower()).Start();
    ASSERT_TRUE(workload->AwaitAcks(kSome));
    ASSERT_TRUE(cluster_.Start());
  }
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  workload->StopAndCheck();
}

TEST_F(FailoverTest, KilledOneAfterTheOther) {
  const auto workload = StartWorkload();
  for (int round = 0; round < 4; ++round) {
    ASSERT_TRUE(workload->AwaitAcks(kSome));
    cluster_.node(round % 3 + 1).Kill();
    // The killed node comes back during the election.
    ASSERT_TRUE(cluster_.Start());
  }
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  workload->StopAndCheck();
}

TEST_F(FailoverTest, StoppedOneAfterTheOther) {
  const auto workload = StartWorkload();
  for (const int32_t id : cluster_.ids()) {
    ASSERT_TRUE(workload->AwaitAcks(kSome));
    ASSERT_EQ(cluster_.node(id).Terminate(), 0) << "node " << id;
    ASSERT_TRUE(workload->AwaitAcks(kSome));
    ASSERT_TRUE(cluster_.Start());
  }
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  workload->StopAndCheck();
}

// Ends the leader of one partition after the other, and waits for its successor. The fetch timeout
// is ten minutes, so a successor that appears within the test has not waited for it.
void ExpectSuccessorsWithoutATimeout(const std::function<void(Node&)>& end) {
  ClusterOptions options;
  options.flags = {"--election-timeout-ms=1000", "--fetch-timeout-ms=600000",
                   "--disk-stuck-exit-after-ms=1200000"};
  Cluster cluster(options);
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, kPartitions, 3));
  for (uint32_t partition = 0; partition < kPartitions; ++partition) {
    Leadership before;
    ASSERT_TRUE(cluster.AwaitLeader(kTopic, partition, &before));
    end(cluster.node(before.leader));
    Leadership after;
    ASSERT_TRUE(cluster.AwaitLeader(kTopic, partition, &after, before.epoch));
    EXPECT_NE(after.leader, before.leader);
    ASSERT_TRUE(cluster.Start());
  }
}

// A stopped leader names its successor.
TEST(HandOverTest, SuccessorDoesNotWaitForATimeout) {
  ExpectSuccessorsWithoutATimeout([](Node& node) { EXPECT_EQ(node.Terminate(), 0); });
}

// The other voters see that its connections break and that its port refuses them.
TEST(DeadLeaderTest, AKilledProcessIsReplacedWithoutATimeout) {
  ExpectSuccessorsWithoutATimeout([](Node& node) { node.Kill(); });
}

// Nobody can take over, so no node may wait for a successor. That wait would take minutes here.
TEST(StopTest, AllNodesThatStopTogetherWaitForNoSuccessor) {
  ClusterOptions options;
  options.flags = {"--shutdown-timeout-ms=600000"};
  Cluster cluster(options);
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 3, 3));
  for (const int32_t id : cluster.ids()) ASSERT_EQ(kill(cluster.node(id).pid(), SIGTERM), 0);
  for (const int32_t id : cluster.ids()) EXPECT_EQ(cluster.node(id).AwaitExit(), 0);
}

TEST_F(FailoverTest, AllStoppedAndStartedAgain) {
  const auto workload = StartWorkload();
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  for (const int32_t id : cluster_.ids()) ASSERT_EQ(cluster_.node(id).Terminate(), 0);
  for (const int32_t id : cluster_.ids()) {
    EXPECT_EQ(cluster_.node(id).Run({"verify"}).exit_code, 0) << "node " << id;
  }
  ASSERT_TRUE(cluster_.Start());
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  workload->StopAndCheck();
}

TEST_F(FailoverTest, LeaderPausedAndResumed) {
  const auto workload = StartWorkload();
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  cluster_.node(before_.leader).Pause();
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  cluster_.node(before_.leader).Resume();
  Leadership after;
  ASSERT_TRUE(cluster_.AwaitLeader(kTopic, 0, &after, before_.epoch));
  EXPECT_NE(after.leader, before_.leader);
  ASSERT_TRUE(workload->AwaitAcks(kSome));
  workload->StopAndCheck();
}

}  // namespace
}  // namespace quorum::integration
