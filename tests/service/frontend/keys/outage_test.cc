// Silent machines and hung disks, on simulated time.

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorum/v1/log.pb.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

SimOptions WithDetector(int nodes = 3) {
  SimOptions options = CalmKeyOptions();
  options.voter_nodes = nodes;
  options.raft.silence_timeout = raft::kSilenceTimeout;
  return options;
}

Epoch EpochOf(KeyCluster& cluster, PartitionId id) {
  return cluster.node(cluster.LeaderOf(id)).Find(id)->election().epoch;
}

auto SendAppend(KeyCluster& cluster, int node) {
  v1::AppendRequest request;
  request.set_topic("cfg");
  request.set_partition(0);
  v1::Record& record = *request.add_records();
  record.set_key("appended/");
  record.set_value("v");
  return cluster.Send<v1::AppendResponse>(node, request);
}

TEST(OutageTest, NoCallWaitsForASilentLeaderMuchLongerThanTheTimeout) {
  for (const int voters : {3, 5}) {
    KeyCluster cluster(WithDetector(voters));
    const PartitionId id = cluster.Create("cfg", /*leases=*/false, static_cast<uint32_t>(voters));
    const int node = cluster.Beside(id);
    const Epoch before = EpochOf(cluster, id);
    cluster.node(cluster.LeaderOf(id)).Pause(seconds(15));
    const auto put = cluster.Send<v1::PutResponse>(node, PutOf("cfg", "k/", "v"));
    const auto get = cluster.Send<v1::GetKeyResponse>(node, GetOf("cfg", "k/"));
    const auto append = SendAppend(cluster, node);
    cluster.RunFor(seconds(1));
    EXPECT_EQ(put->reason(), "OK");
    EXPECT_EQ(get->reason(), "OK");
    ASSERT_TRUE(append->status.has_value());
    EXPECT_FALSE(append->status->ok() || IsRefused(RpcStatusOf(*append->status)));
    cluster.RunFor(seconds(20));
    EXPECT_EQ(EpochOf(cluster, id).value(), before.value() + 1);
  }
}

TEST(OutageTest, ANodeWithoutAReplicaAsksForTheSuccessor) {
  SimOptions options = WithDetector();
  options.observer_nodes = 1;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  const int node = cluster.Beside(id, /*with_replica=*/false);
  cluster.Call(node, PutOf("cfg", "k/", "v"));
  cluster.node(cluster.LeaderOf(id)).Pause(seconds(5));
  const auto get = cluster.Send<v1::GetKeyResponse>(node, GetOf("cfg", "k/"));
  cluster.RunFor(milliseconds(1'300));
  EXPECT_EQ(get->reason(), "OK");
}

TEST(OutageTest, ANodeWithoutAReplicaGivesUpAPlainAppendToASilentLeader) {
  ExpectOnlyPlantFails(Plant::kUnsuspectedLeaderKeepsWrite, [] {
    SimOptions options = WithDetector();
    options.observer_nodes = 1;
    KeyCluster cluster(options);
    const PartitionId id = cluster.Create("cfg");
    // A voter of the metadata log would suspect the controller.
    const int node = 4;
    cluster.Await(cluster.Send<v1::PutResponse>(node, PutOf("cfg", "k/", "v")));
    const int leader = cluster.LeaderOf(id);
    EXPECT_EQ(cluster.node(node).Find(id), nullptr);
    cluster.Await(SendAppend(cluster, node));
    cluster.node(leader).Pause(seconds(15));
    const auto append = SendAppend(cluster, node);
    cluster.RunFor(milliseconds(2'500));
    return append->status.has_value() && cluster.Await(SendAppend(cluster, node)).reason() == "OK";
  });
}

// Returns the time in which a Put at the follower with the longer log outlives a frozen leader. The
// other follower has just suspected the controller, so it suspects nobody else for a while.
Duration FailoverWithOneCalmFollower(SimOptions options, uint64_t seed) {
  options.seed = seed;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  const int leader = cluster.LeaderOf(id);
  while (cluster.LeaderOf(kMetadataPartition) == leader) {
    const shard::ResignCall resign{kMetadataPartition, std::nullopt, [](auto, auto) {}};
    EXPECT_TRUE(cluster.node(leader).Post(kMetadataPartition, resign));
    cluster.RunFor(seconds(3));
  }
  const int ahead = cluster.LeaderOf(kMetadataPartition);
  const int calm = 6 - leader - ahead;
  cluster.world().network.Cut(NodeId(ahead), NodeId(calm));
  cluster.RunFor(milliseconds(1'200));
  cluster.world().network.Mend(NodeId(ahead), NodeId(calm));
  cluster.RunFor(seconds(3));
  cluster.node(calm).Pause(milliseconds(900));
  cluster.RunFor(milliseconds(800));
  for (int i = 0; i < 3; ++i) cluster.Call(ahead, PutOf("cfg", "k/", "v"));
  cluster.node(leader).Pause(seconds(15));
  const WorldTime began = cluster.world().queue.now();
  EXPECT_EQ(cluster.Call(ahead, PutOf("cfg", "k/", "v")).reason(), "OK");
  return cluster.world().queue.now() - began;
}

TEST(OutageTest, ASuspicionOfOneFollowerDelaysNoFailover) {
  ExpectOnlyPlantFails(Plant::kLonePreVoteRestartsTimeout, [] {
    SimOptions without = CalmKeyOptions();
    without.raft.silence_timeout = Duration::zero();
    Duration with_detector = Duration::zero();
    Duration without_detector = Duration::zero();
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      with_detector += FailoverWithOneCalmFollower(WithDetector(), seed);
      without_detector += FailoverWithOneCalmFollower(without, seed);
    }
    return with_detector <= without_detector * 105 / 100;
  });
}

TEST(OutageTest, WatchersShareOneRelayWithoutAHealthyReplica) {
  for (const std::string fault : {"no replica", "hung disk", "full disk"}) {
    SCOPED_TRACE(fault);
    const bool with_replica = fault != "no replica";
    SimOptions options = CalmKeyOptions();
    options.observer_nodes = 1;
    KeyCluster cluster(options);
    const PartitionId id = cluster.Create("cfg");
    const int node = cluster.Beside(id, with_replica);
    const auto put = [&](int number) {
      cluster.Call(cluster.LeaderOf(id), PutOf("cfg", "k/", absl::StrCat(number)));
      cluster.RunFor(seconds(1));
    };
    std::vector<const Mirror*> mirrors(20);
    for (auto& mirror : mirrors) mirror = &cluster.Watch(node, WatchOf("cfg"));
    cluster.RunFor(seconds(1));
    cluster.node(node).SetDiskStuck(fault == "hung disk");
    if (fault == "full disk") cluster.node(node).SetDiskFree(0);
    for (int i = 0; i < 8; ++i) put(i);
    const auto relayed = [&] {
      size_t tails = 0;
      for (int other = 1; other <= 4; ++other) tails += cluster.node(other).Frontend().many_tails();
      return tails;
    };
    EXPECT_EQ(relayed(), 1u);
    cluster.node(node).SetDiskStuck(false);
    cluster.node(node).SetDiskFree(std::nullopt);
    for (int i = 8; i < 25; ++i) put(i);
    EXPECT_EQ(relayed(), with_replica ? 0u : 1u);
    for (const Mirror* mirror : mirrors) ASSERT_EQ(mirror->entries.size(), 25u);
  }
}

TEST(OutageTest, WatchersThatOpenDuringWritesOrOutliveAReplicaOpenNoRelayOfTheirOwn) {
  SimOptions options = WithDetector();
  options.observer_nodes = 1;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  const int node = cluster.Beside(id, /*with_replica=*/false);
  const auto relays = std::make_shared<int>(0);
  cluster.world().calls.SetDelay([relays](NodeId /*from*/, NodeId /*to*/, const std::string& path) {
    *relays += path == PathOf<v1::TailRequest>() ? 1 : 0;
    return Duration::zero();
  });
  std::vector<const Mirror*> mirrors;
  for (int i = 0; i < 200; ++i) {
    cluster.Send<v1::PutResponse>(node, PutOf("cfg", absl::StrCat("k/", i), "v"));
    if (i % 4 == 0) mirrors.push_back(&cluster.Watch(node, WatchOf("cfg")));
    cluster.RunFor(milliseconds(1));
  }
  cluster.RunFor(seconds(2));
  cluster.node(cluster.LeaderOf(id)).Crash(/*power_cut=*/false);
  cluster.Call(node, PutOf("cfg", "last/", "v"));
  cluster.RunFor(seconds(10));
  for (const Mirror* mirror : mirrors) ASSERT_EQ(mirror->rows.size(), 201u);
  EXPECT_GE(*relays, 2);
  EXPECT_LE(*relays, 6);
}

TEST(OutageTest, ShortStallsAndAPauseOfAllNodesDeposeNobody) {
  KeyCluster cluster(WithDetector());
  const PartitionId id = cluster.Create("cfg");
  const Epoch before = EpochOf(cluster, id);
  for (int node = 1; node <= 3; ++node) cluster.node(node).Pause(milliseconds(1'200));
  cluster.RunFor(seconds(5));
  for (int i = 0; i < 20; ++i) {
    cluster.node(cluster.LeaderOf(id)).Pause(milliseconds(450));
    cluster.RunFor(milliseconds(1'000 + 37 * i));
  }
  EXPECT_EQ(EpochOf(cluster, id), before);
}

TEST(OutageTest, ALeaderThatHasPausedReturnsAfterAWaitThatDoubles) {
  ExpectOnlyPlantFails(Plant::kDeposedLeaderStaysAway, [] {
    SimOptions options = WithDetector();
    options.voters.leader_return_after = seconds(20);
    KeyCluster cluster(options);
    const PartitionId id = cluster.Create("cfg");
    const int preferred = cluster.LeaderOf(id);
    for (const int wait : {20, 40, 80}) {
      cluster.node(preferred).Pause(seconds(4));
      cluster.RunFor(seconds(wait));
      EXPECT_NE(cluster.LeaderOf(id), preferred) << wait;
      cluster.RunFor(seconds(15));
      if (cluster.LeaderOf(id) != preferred) return false;
    }
    return true;
  });
}

TEST(OutageTest, ALeadershipThatWasTransferredStaysAway) {
  SimOptions options = WithDetector();
  options.voters.leader_return_after = seconds(5);
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  cluster.RunFor(seconds(20));
  const int preferred = cluster.LeaderOf(id);
  ASSERT_TRUE(
      cluster.node(preferred).Post(id, shard::ResignCall{id, std::nullopt, [](auto, auto) {}}));
  cluster.RunFor(seconds(60));
  EXPECT_NE(cluster.LeaderOf(id), preferred);
}

TEST(OutageTest, OneBadLinkDeposesNobody) {
  for (const bool outward : {true, false}) {
    KeyCluster cluster(WithDetector());
    const PartitionId id = cluster.Create("cfg");
    const Epoch before = EpochOf(cluster, id);
    const NodeId leader(cluster.LeaderOf(id));
    const NodeId follower(cluster.Beside(id));
    cluster.world().network.Cut(outward ? leader : follower, outward ? follower : leader);
    cluster.RunFor(seconds(20));
    EXPECT_EQ(EpochOf(cluster, id), before);
  }
}

TEST(OutageTest, APlannedMoveFailsNoUnstampedWrite) {
  KeyCluster cluster(WithDetector());
  const PartitionId id = cluster.Create("cfg");
  const int leader = cluster.LeaderOf(id);
  cluster.world().calls.SetDelay([](NodeId /*from*/, NodeId /*to*/, const std::string& path) {
    return path == PathOf<v1::AppendBatchRequest>() ? milliseconds(2'000) : Duration::zero();
  });
  const auto append = SendAppend(cluster, cluster.Beside(id));
  cluster.RunFor(milliseconds(100));
  ASSERT_TRUE(
      cluster.node(leader).Post(id, shard::ResignCall{id, std::nullopt, [](auto, auto) {}}));
  EXPECT_EQ(cluster.Await(append).reason(), "OK");
  EXPECT_NE(cluster.LeaderOf(id), leader);
}

TEST(OutageTest, AHungDiskDelaysNobodyOnceAnotherNodeLeads) {
  KeyCluster cluster;
  const PartitionId id = cluster.Create("cfg");
  const int node = cluster.LeaderOf(id);
  cluster.node(node).SetDiskStuck(true);
  std::vector<std::shared_ptr<const Answer<v1::PutResponse>>> puts;
  for (int i = 0; i < 70; ++i) {
    puts.push_back(cluster.Send<v1::PutResponse>(node, PutOf("cfg", "k/", absl::StrCat(i))));
    cluster.RunFor(milliseconds(100));
  }
  for (size_t i = 0; i < puts.size(); ++i) {
    ASSERT_EQ(puts[i]->reason(), "OK") << i;
    ASSERT_EQ(cluster.CountStored(id, absl::StrCat(i)), 1) << i;
  }
  const auto get = cluster.Send<v1::GetKeyResponse>(node, GetOf("cfg", "k/"));
  cluster.RunFor(milliseconds(100));
  EXPECT_EQ(get->reason(), "OK");
  cluster.node(node).SetDiskStuck(false);
}

TEST(OutageTest, ASoleVoterLeadsThroughAStallAndGivesLeasesAGrace) {
  KeyCluster cluster;
  const PartitionId id = cluster.Create("cfg", /*leases=*/false, /*replicas=*/1);
  const int node = cluster.LeaderOf(id);
  const int lessor = cluster.LeaderOf(cluster.Create("live", /*leases=*/true, /*replicas=*/1));
  cluster.RunFor(seconds(20));
  ASSERT_EQ(cluster.Call(lessor, PutOf("live", "lock/", "v", /*ttl_seconds=*/4)).reason(), "OK");
  for (const int stuck : {node, lessor}) cluster.node(stuck).SetDiskStuck(true);
  const auto append = SendAppend(cluster, node);
  cluster.Send<v1::PutResponse>(lessor, PutOf("live", "other/", "v"));
  cluster.RunFor(seconds(5));
  for (const int stuck : {node, lessor}) cluster.node(stuck).SetDiskStuck(false);
  EXPECT_EQ(cluster.Await(append).reason(), "OK");
  cluster.RunFor(seconds(3));
  EXPECT_EQ(cluster.stats(lessor).expiries, 0u);
  cluster.RunFor(seconds(4));
  EXPECT_EQ(cluster.stats(lessor).expiries, 1u);
}

}  // namespace
}  // namespace quorum::sim
