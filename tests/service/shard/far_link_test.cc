// Commits and catch-up over links with a long round trip or a low rate, in simulated time.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/log/record_codec.h"
#include "tests/service/shard/shard_cluster.h"
#include "tests/service/shard/shard_fixtures.h"

namespace quorum::shard {
namespace {

// Node 1 leads all partitions. Each node has one shard, so its 16 lanes may share a session.
class FarLinkTest : public testing::Test {
 protected:
  FarLinkTest() { config_.shard_count = 1; }

  void Start(Duration round_trip, uint32_t partitions, size_t cache_bytes = 64 << 20) {
    ShardConfig config = config_;
    if (!stands_) config.standing_round_trip.reset();
    config.cache_bytes_max = cache_bytes;
    cluster_.emplace(ShardCluster::kNodes, config);
    cluster_->SetLatency(round_trip / 2);
    for (uint32_t index = 0; index < partitions; ++index) cluster_->Birth(Part(index), 0);
    cluster_->Advance(Ms(5'000));
  }

  static PartitionId Part(uint32_t index) { return {TopicId(10), index}; }

  // The result gets the time until the commit.
  std::shared_ptr<std::optional<Duration>> Send(uint32_t index, size_t bytes) {
    RecordFields record;
    record.value = std::string(bytes, 'v');
    RecordsBuilder builder;
    builder.Add(record);
    auto took = std::make_shared<std::optional<Duration>>();
    AppendCall call;
    call.partition = Part(index);
    call.draft = builder.Finish(0);
    call.done = [this, took, sent = cluster_->now()](const AppendResult& result) {
      if (result.outcome == AppendResult::Outcome::kCommitted) *took = cluster_->now() - sent;
    };
    CHECK(cluster_->shard(1).Post(std::move(call)));
    return took;
  }

  int64_t CommitMs(uint32_t index, size_t bytes) {
    const auto took = Send(index, bytes);
    for (int ms = 0; ms < 30'000 && !took->has_value(); ++ms) cluster_->Advance(Ms(1));
    return took->value() / Ms(1);
  }

  bool HasCaughtUp(uint32_t index) const {
    return cluster_->Replica(3, Part(index)).log().end() ==
           cluster_->Replica(1, Part(index)).log().end();
  }

  // Writes to each partition once in 100 ms, at evenly spread times. Judges the last turn.
  int64_t P90CommitMs(uint32_t partitions) {
    std::vector<std::shared_ptr<std::optional<Duration>>> commits(partitions);
    for (uint32_t i = 0; i < 20 * partitions; ++i) {
      commits[i % partitions] = Send(i % partitions, 100);
      cluster_->Advance(Ms(100) / partitions);
    }
    cluster_->Advance(Ms(300));
    std::vector<int64_t> times;
    for (const auto& took : commits) times.push_back(took->value() / Ms(1));
    std::sort(times.begin(), times.end());
    return times[times.size() * 9 / 10];
  }

  // Appends to partition 0 every `pause`, and returns the longest commit of the second half.
  int64_t LongestHotCommitMs(Duration pause) {
    std::vector<std::shared_ptr<std::optional<Duration>>> commits;
    for (int i = 0; i < 400; ++i) {
      auto took = Send(0, 256);
      if (i >= 200) commits.push_back(std::move(took));
      cluster_->Advance(pause);
    }
    cluster_->Advance(Ms(1'000));
    int64_t longest = 0;
    for (const auto& took : commits) longest = std::max(longest, took->value() / Ms(1));
    return longest;
  }

  bool stands_ = true;
  ShardConfig config_;
  std::optional<ShardCluster> cluster_;
};

TEST_F(FarLinkTest, ACommitDoesNotWaitForTheFetchOfAnotherLane) {
  Start(Ms(60), 16);
  uint32_t other = 1;
  while (LaneOf(Part(other), 16) == LaneOf(Part(0), 16)) ++other;
  (void)Send(0, 100);
  cluster_->Advance(Ms(10));
  EXPECT_LE(CommitMs(other, 100), 66);
}

TEST_F(FarLinkTest, ACommitDoesNotWaitForTheFetchOfAnotherPartitionOfItsLane) {
  Start(Ms(60), 100);
  EXPECT_LE(P90CommitMs(100), 66);
}

TEST_F(FarLinkTest, AHotPartitionCommitsInOneRoundTrip) {
  Start(Ms(60), 1);
  // The credit begins small, and doubles in each round trip.
  (void)LongestHotCommitMs(Ms(1));
  for (const int pause : {1, 5, 85, 530}) EXPECT_LE(LongestHotCommitMs(Ms(pause)), 66) << pause;
}

TEST_F(FarLinkTest, SmallAppendsKeepUpOnAFarLinkOfOneMegabit) {
  Start(Ms(60), 1);
  for (const int32_t node : {2, 3}) cluster_->LimitLine(node, 125'000);
  const Epoch epoch = cluster_->Replica(1, Part(0)).election().epoch;
  EXPECT_LE(LongestHotCommitMs(Ms(50)), 75);
  // A response for each of these would exceed the link. The credit then bounds the queue, below
  // half a fetch timeout.
  for (int i = 0; i < 5; ++i) EXPECT_LE(LongestHotCommitMs(Ms(5)), 1'000);
  EXPECT_EQ(cluster_->Replica(1, Part(0)).election().epoch, epoch);
}

TEST_F(FarLinkTest, TheFollowersOfAHotPartitionCountAsCaughtUp) {
  Start(Ms(60), 1);
  for (int i = 0; i < 400; ++i) {
    (void)Send(0, 100);
    cluster_->Advance(Ms(5));
  }
  for (const auto& row : cluster_->Replica(1, Part(0)).Describe(cluster_->now())) {
    EXPECT_GE(row.last_caught_up, cluster_->now() - Ms(150));
  }
}

TEST_F(FarLinkTest, AnIdleReplicaConvergesAfterAPartlyDamagedEntry) {
  Start(Ms(60), 1);
  cluster_->Kill(2);
  bool damaged = false;
  cluster_->SetTap([&](const LaneRequest& request, LaneResponse* response) {
    auto* answer = std::get_if<FetchAnswer>(&response->body);
    if (answer == nullptr || request.envelope.from.key != Key(3)) return true;
    for (FetchAnswerEntry& entry : answer->entries) {
      if (entry.batches.size() < 2 || !entry.span.has_value() || damaged) continue;
      entry.batches.pop_back();
      damaged = entry.damaged = true;
    }
    return true;
  });
  for (int i = 0; i < 3; ++i) (void)Send(0, 10);
  EXPECT_LE(CommitMs(0, 10), 130);
  EXPECT_TRUE(damaged);
}

TEST_F(FarLinkTest, AHungDiskEndsTheCreditBeforeItFillsTheWriteQueue) {
  config_.writes_in_flight_max = 400;
  Start(Ms(60), 1);
  (void)LongestHotCommitMs(Ms(5));
  cluster_->HoldWrites(3, true);
  const Offset before = cluster_->Replica(3, Part(0)).log().end();
  (void)LongestHotCommitMs(Ms(5));
  // A quarter of the queue, and the appends of one more round trip.
  EXPECT_GE(cluster_->Replica(3, Part(0)).log().end(), before + 100);
  EXPECT_LE(cluster_->Replica(3, Part(0)).log().end(), before + 130);
  cluster_->HoldWrites(3, false);
  cluster_->Advance(Ms(3'000));
  EXPECT_TRUE(HasCaughtUp(0));
}

TEST_F(FarLinkTest, AsOfHoldsBesideTheCatchUpOfANeighbour) {
  Start(Ms(60), 40);
  uint32_t neighbour = 1;
  while (LaneOf(Part(neighbour), 16) != LaneOf(Part(0), 16)) ++neighbour;
  cluster_->LimitLine(3, 500'000);
  for (int i = 0; i < 60; ++i) (void)Send(neighbour, 50'000);
  // The leader's high watermark of partition 0 over time.
  std::map<MonoTime, Offset> committed = {{MonoTime::min(), Offset(0)}};
  int dated = 0;
  for (int i = 0; i < 400; ++i) {
    (void)Send(0, 100);
    cluster_->Advance(Ms(10));
    committed[cluster_->now()] = cluster_->Replica(1, Part(0)).exposed();
    ReadCall call;
    call.partition = Part(0);
    call.max_bytes = 1;
    call.deadline = cluster_->now();
    call.done = [&](const ReadResult& read) {
      if (!read.as_of.has_value()) return;
      ++dated;
      const auto then = std::prev(committed.lower_bound(cluster_->now() - *read.as_of));
      EXPECT_GE(read.exposed, then->second);
    };
    CHECK(cluster_->shard(3).Post(std::move(call)));
  }
  cluster_->Advance(Ms(10));
  EXPECT_FALSE(HasCaughtUp(neighbour)) << "the backlog is gone";
  EXPECT_GT(dated, 300);
}

TEST_F(FarLinkTest, WithoutStandingFetchACommitWaitsForTheNextRequest) {
  stands_ = false;
  Start(Ms(60), 100);
  EXPECT_GT(P90CommitMs(100), 90);
}

TEST_F(FarLinkTest, SessionsAreQuietAgainAfterTheLoad) {
  Start(Ms(60), 100);
  const auto idle_fetches = [this] {
    cluster_->Advance(Ms(10'000));
    (void)cluster_->TakeTraffic();
    cluster_->Advance(Ms(20'000));
    return cluster_->TakeTraffic().fetches;
  };
  const uint64_t before = idle_fetches();
  (void)P90CommitMs(100);
  EXPECT_LE(idle_fetches(), before + before / 4);
}

TEST_F(FarLinkTest, NearNodesShareOneSession) {
  Start(Ms(2), 64);
  (void)cluster_->TakeTraffic();
  for (uint32_t index = 0; index < 64; ++index) (void)Send(index, 100);
  cluster_->Advance(Ms(100));
  EXPECT_LT(cluster_->TakeTraffic().fetches, 16u);
}

TEST_F(FarLinkTest, ALinkThatOnlyLookedFarDoesNotDelayAcknowledgements) {
  // With a shard for each lane, the sessions stay when the link turns out to be near.
  config_.shard_count = config_.lane_count;
  Start(Ms(10), 1);
  (void)LongestHotCommitMs(Ms(1));
  cluster_->SetLatency(Ms(0));
  (void)LongestHotCommitMs(Ms(1));
  for (int i = 0; i < 3; ++i) {
    const auto took = Send(0, 100);
    for (int round = 0; round < 20; ++round) cluster_->Advance(Ms(0));
    EXPECT_TRUE(took->has_value()) << "commit " << i << " waits for the clock";
  }
}

TEST_F(FarLinkTest, ALargeAppendAfterAPauseSoonTakesOneRoundTrip) {
  Start(Ms(60), 1);
  for (int i = 0; i < 8; ++i) {
    (void)CommitMs(0, 256 << 10);
    cluster_->Advance(Ms(3'000));
  }
  EXPECT_LE(CommitMs(0, 256 << 10), 66);
}

TEST_F(FarLinkTest, ASharedSessionGetsTheBudgetOfAllItsLanes) {
  Start(Ms(4), 1);
  EXPECT_LE(CommitMs(0, 12 << 10), 6);
}

TEST_F(FarLinkTest, OnePartitionCatchesUpFromTheDiskWithTheWholeBudget) {
  Start(Ms(60), 1, /*cache_bytes=*/0);
  cluster_->Kill(3);
  for (int i = 0; i < 240; ++i) (void)CommitMs(0, 250'000);
  cluster_->Restart(3);
  int round_trips = 0;
  for (; !HasCaughtUp(0) && round_trips < 100; ++round_trips) cluster_->Advance(Ms(60));
  // With 1 MiB in each it would be 60, after those in which the window grows.
  EXPECT_LE(round_trips, 35);
}

TEST_F(FarLinkTest, TheSessionsOfAFollowerShareOneBudgetForDiskReads) {
  constexpr uint32_t kPartitions = 128;
  Start(Ms(60), kPartitions, /*cache_bytes=*/0);
  cluster_->Kill(3);
  for (uint32_t index = 0; index < kPartitions; ++index) (void)Send(index, 100);
  cluster_->Advance(Ms(3'000));
  cluster_->HoldReads(1, true);
  cluster_->Restart(3);
  cluster_->Advance(Ms(1'500));
  int reads = 0;
  while (cluster_->disk(1).CompleteReads(1)) ++reads;
  // One session may take all eight slots, and each of the other 15 still gets one.
  EXPECT_GE(reads, 16);
  EXPECT_LE(reads, 8 + 15);
  cluster_->HoldReads(1, false);
  cluster_->Advance(Ms(1'500));
  for (uint32_t index = 0; index < kPartitions; ++index) EXPECT_TRUE(HasCaughtUp(index)) << index;
}

TEST_F(FarLinkTest, ASmallAppendWaitsForFiveShortResponsesAtMost) {
  Start(Ms(2), 33);
  cluster_->Kill(3);
  for (uint32_t i = 0; i < 32 * 32; ++i) (void)CommitMs(1 + i % 32, 50'000);
  cluster_->LimitLine(3, 1'500'000);
  cluster_->Restart(3);
  cluster_->Advance(Ms(3'000));
  cluster_->Kill(2);
  int64_t longest = 0;
  for (int i = 0; i < 8; ++i) {
    longest = std::max(longest, CommitMs(0, 1));
    cluster_->Advance(Ms(70 * i));
  }
  ASSERT_LT(cluster_->Carried(3), 32u * 32 * 50'000) << "the backlog is gone";
  // A window takes about 500 ms, and a response is half of one. The append waits for a request, for
  // the two responses in flight, and its acknowledgement for a free request.
  EXPECT_LE(longest, 1'800);
}

}  // namespace
}  // namespace quorum::shard
