// The threads of the shards. Here the shards have no replicas; other tests check their work.

#include "service/server/node/shard_pool.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "base/cluster/known_starts.h"
#include "base/system_clock.h"
#include "service/server/process/loop_thread.h"
#include "tests/sim/disk/memory_disk.h"

namespace quorum::server {
namespace {

constexpr Duration kLong = std::chrono::seconds(30);

class NoWriter : public storage::LogWriter {
 public:
  void Submit(storage::WriteSet, std::function<void()> on_durable) override { on_durable(); }
};

class NoReader : public storage::LogReader {
 public:
  void ReadPoint(PartitionId, Offset, std::function<void(storage::PointResult)> done) override {
    done(absl::DataLossError("no point is stored"));
  }
  void Read(const storage::ReadRequest&, std::function<void(storage::ReadResult)> done) override {
    done(std::vector<RecordBatch>());
  }
};

class NoTransport : public shard::PeerTransport {
 public:
  void Send(shard::LaneRequest, Duration, shard::PeerDone done) override {
    done(raft::PeerFailure::kUnknown);
  }
  void DialBack(const ReplicaKey&, Duration, std::function<void(bool)> done) override {
    done(false);
  }
};

shard::ShardConfig Config() {
  shard::ShardConfig config;
  config.cluster_id = "test";
  config.self = ReplicaKey{NodeId(1), DirectoryId{1, 1}};
  config.incarnation = Incarnation(1);
  config.seed = 1;
  return config;
}

class ShardPoolTest : public testing::Test {
 protected:
  ShardPoolTest() {
    NodeObserver::Outputs outputs;
    outputs.topic_name = [](TopicId) { return std::string("t"); };
    pool_ = std::make_unique<ShardPool>(
        Config(), 3,
        ShardPool::Parts{clock_, writer_, reader_, disk_.images(), transport_, starts_, outputs});
  }

  SystemClock clock_;
  NoWriter writer_;
  NoReader reader_;
  storage::MemoryDisk disk_{&clock_};
  NoTransport transport_;
  KnownStarts starts_{StoredStarts{}};
  std::unique_ptr<ShardPool> pool_;
};

TEST_F(ShardPoolTest, ALaneBelongsToOneShardAndEachShardHasLanes) {
  std::set<shard::ShardApi*> owners;
  for (uint32_t lane = 0; lane < 16; ++lane) {
    owners.insert(&pool_->ForLane(Lane(lane)));
    EXPECT_EQ(&pool_->ForLane(Lane(lane)), &pool_->ForLane(Lane(lane)));
  }
  EXPECT_EQ(owners.size(), 3u);
}

TEST_F(ShardPoolTest, ThereAreNoMoreShardsThanLanes) {
  shard::ShardConfig config = Config();
  config.lane_count = 2;
  NodeObserver::Outputs outputs;
  outputs.topic_name = [](TopicId) { return std::string("t"); };
  const ShardPool pool(
      config, 3,
      ShardPool::Parts{clock_, writer_, reader_, disk_.images(), transport_, starts_, outputs});
  EXPECT_EQ(pool.stats().size(), 2u);
}

TEST_F(ShardPoolTest, APartitionGoesWhereItsLaneGoes) {
  for (uint32_t index = 0; index < 100; ++index) {
    const PartitionId partition{TopicId(9), index};
    EXPECT_EQ(&pool_->ForPartition(partition), &pool_->ForLane(shard::LaneOf(partition, 16)));
  }
}

TEST_F(ShardPoolTest, WorkThatWasPostedBeforeTheStartIsDone) {
  Waker answered;
  shard::DescribeCall call{kMetadataPartition, [&](const shard::PartitionDescription& found) {
                             EXPECT_EQ(found.error, raft::RaftError::kUnknownTopicOrPartition);
                             answered.Wake();
                           }};
  ASSERT_TRUE(pool_->ForPartition(kMetadataPartition).Post(std::move(call)));
  EXPECT_FALSE(answered.WaitUntil(clock_.Now(), clock_));
  pool_->Start();
  EXPECT_TRUE(answered.WaitUntil(clock_.Now() + kLong, clock_));
}

TEST_F(ShardPoolTest, HandOverIsTrueIfEveryShardFinishes) {
  pool_->Start();
  EXPECT_TRUE(pool_->HandOver(kLong));
}

TEST_F(ShardPoolTest, HandOverIsFalseIfNoShardAnswers) {
  // The threads have not been started.
  EXPECT_FALSE(pool_->HandOver(std::chrono::milliseconds(1)));
}

TEST_F(ShardPoolTest, TheOldestRoundShowsALoopThatHangs) {
  EXPECT_EQ(pool_->OldestRound(clock_.Now()), Duration::zero());
  pool_->Start();
  EXPECT_LT(pool_->OldestRound(clock_.Now()), kLong);
  EXPECT_GE(pool_->OldestRound(clock_.Now() + kLong), kLong - std::chrono::seconds(2));
}

class SteppedClock : public Clock {
 public:
  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override { return 0; }
  void Advance(Duration step) { now_ = now_.load() + step; }

 private:
  std::atomic<MonoTime> now_{MonoTime(std::chrono::hours(1))};
};

TEST_F(ShardPoolTest, ACensusThatIsAskedForComesBeforeItsPeriodEnds) {
  SteppedClock stepped;
  NodeObserver::Outputs outputs;
  outputs.topic_name = [](TopicId) { return std::string("t"); };
  ShardPool pool(
      Config(), 3,
      ShardPool::Parts{stepped, writer_, reader_, disk_.images(), transport_, starts_, outputs});
  pool.Start();
  const MonoTime began = clock_.Now();
  Waker never;
  // The period is a second, and the shards' clock never gets that far.
  for (int i = 0; i < 4; ++i) {
    stepped.Advance(std::chrono::milliseconds(200));
    pool.AskForCensus(stepped.Now());
    while (pool.census().as_of < stepped.Now()) {
      ASSERT_LT(clock_.Now() - began, kLong);
      (void)never.WaitUntil(clock_.Now() + std::chrono::milliseconds(1), clock_);
    }
  }
}

TEST_F(ShardPoolTest, CallsReachEachShard) {
  pool_->Start();
  int made = 0;
  EXPECT_TRUE(pool_->PostAll([&made] {
    ++made;
    return shard::ShardCall(shard::ResignAllCall());
  }));
  EXPECT_EQ(made, 3);
  EXPECT_EQ(pool_->stats().size(), 3u);
  EXPECT_EQ(pool_->replica_count(), 0u);
}

TEST(ShareOfTest, TheBudgetsOfANodeAreDividedAndAPieceFitsThem) {
  shard::SnapshotConfig node;
  node.rate = 400'000;
  node.memory = 2'000'000;
  node.scrub_rate = 800;
  const shard::SnapshotConfig part = ShareOf(node, 4);
  EXPECT_EQ(part.rate, 100'000u);
  EXPECT_EQ(part.memory, 500'000u);
  EXPECT_EQ(part.scrub_rate, 200u);
  EXPECT_EQ(part.piece_bytes_max, 100'000u);
  EXPECT_EQ(part.request_cost_min, 100'000u);
}

}  // namespace
}  // namespace quorum::server
