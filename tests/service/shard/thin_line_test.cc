// A follower must catch up over a line that cannot carry one batch before the deadline of a Fetch,
// and the line must carry little more than the missing bytes.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/log/record_check.h"
#include "base/wire.h"
#include "tests/service/shard/shard_cluster.h"
#include "tests/service/shard/shard_fixtures.h"
#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

constexpr uint64_t kMegabit = 125'000;

class ThinLineTest : public testing::Test {
 protected:
  // Nodes 1 and 2 lead the partitions in turn. Node 3 is down, and lacks so many batches of each.
  void LeaveBehind(const std::vector<PartitionId>& partitions, int batches, size_t bytes) {
    partitions_ = partitions;
    for (size_t i = 0; i < partitions.size(); ++i) cluster_.Birth(partitions[i], i % 2);
    cluster_.Advance(Ms(3'000));
    cluster_.Kill(3);
    for (const PartitionId& partition : partitions) {
      for (int i = 0; i < batches; ++i) Append(partition, bytes);
    }
  }

  void Append(PartitionId partition, size_t bytes) {
    std::optional<AppendResult::Outcome> outcome;
    AppendCall call;
    call.partition = partition;
    // A follower checks the records of a batch that has come in pieces, so they must be complete.
    std::string record;
    wire::AddBytes(record_fields::kValue, std::string(bytes, 'v'), &record);
    wire::AddVarint(record_fields::kOffsetDelta, 0, &record);
    call.draft = DraftOf(0);
    call.draft.record_count = 1;
    wire::AddBytes(kRecordsField, record, &call.draft.records);
    missing_ += call.draft.records.size();
    call.done = [&outcome](const AppendResult& result) { outcome = result.outcome; };
    CHECK(cluster_.shard(cluster_.LeaderOf(partition)).Post(std::move(call)));
    while (!outcome.has_value()) cluster_.Advance(Ms(5));
    ASSERT_EQ(outcome, AppendResult::Outcome::kCommitted);
  }

  static std::vector<PartitionId> Partitions(uint32_t count) {
    std::vector<PartitionId> partitions;
    for (uint32_t index = 0; index < count; ++index) partitions.push_back({TopicId(10), index});
    return partitions;
  }

  bool Has(PartitionId partition) const {
    return cluster_.Replica(3, partition).log().end() == cluster_.Replica(1, partition).log().end();
  }

  // Runs until node 3 has everything, but at most for `limit`.
  bool CatchUp(Duration limit) {
    const MonoTime until = cluster_.now() + limit;
    const auto has = [this](PartitionId partition) { return Has(partition); };
    while (!std::all_of(partitions_.begin(), partitions_.end(), has)) {
      if (cluster_.now() >= until) return false;
      cluster_.Advance(Ms(20));
    }
    return true;
  }

  Duration TimeAt(uint64_t rate) const { return Ms(static_cast<int64_t>(missing_ * 1'000 / rate)); }

  ShardCluster cluster_{16};
  std::vector<PartitionId> partitions_;
  uint64_t missing_ = 0;
};

// Megabits a second, partitions, batches in each, and bytes of a batch.
using Case = std::tuple<uint64_t, uint32_t, int, size_t>;
class ThinLineCaseTest : public ThinLineTest, public testing::WithParamInterface<Case> {};
INSTANTIATE_TEST_SUITE_P(Lines, ThinLineCaseTest,
                         testing::Values(Case{1, 1, 1, 3'900'000}, Case{1, 32, 1, 150'000},
                                         Case{1, 32, 20, 5'000}, Case{20, 32, 1, 900'000},
                                         Case{100, 32, 1, 3'900'000}));

TEST_P(ThinLineCaseTest, TheLineCarriesLittleMoreThanTheMissingBytes) {
  const auto [megabits, partitions, batches, bytes] = GetParam();
  LeaveBehind(Partitions(partitions), batches, bytes);
  cluster_.LimitLine(3, megabits * kMegabit);
  cluster_.Restart(3);
  EXPECT_TRUE(CatchUp(TimeAt(megabits * kMegabit) * 14 / 10 + Ms(1'000)));
  EXPECT_LE(cluster_.Carried(3), missing_ * 13 / 10);
}

TEST_F(ThinLineTest, AFollowerGoesOnIfItsLineBecomesThin) {
  LeaveBehind(Partitions(8), 1, 1'000'000);
  cluster_.Restart(3);
  ASSERT_TRUE(CatchUp(Ms(1'000)));
  cluster_.LimitLine(3, 10 * kMegabit);
  missing_ = 0;
  for (const PartitionId& partition : partitions_) Append(partition, 3'900'000);
  // The answers that were asked for over the fast line are lost once.
  EXPECT_TRUE(CatchUp(3 * TimeAt(10 * kMegabit)));
}

TEST_F(ThinLineTest, AFollowerThatMakesProgressAndLagsForLongIsNotSound) {
  LeaveBehind(Partitions(1), 60, 100'000);
  cluster_.LimitLine(3, kMegabit);
  cluster_.Restart(3);
  cluster_.Advance(Ms(40'000));
  EXPECT_EQ(cluster_.shard(1).JudgeVoters(partitions_[0]).at(2).second, raft::Soundness::kBehind);
  ASSERT_TRUE(CatchUp(Ms(40'000)));
  cluster_.Advance(Ms(1'000));
  EXPECT_EQ(cluster_.shard(1).JudgeVoters(partitions_[0]).at(2).second, raft::Soundness::kSound);
}

TEST_F(ThinLineTest, TheCatalogComesFirst) {
  std::vector<PartitionId> partitions = Partitions(32);
  partitions.push_back(kMetadataPartition);
  LeaveBehind(partitions, 1, 300'000);
  cluster_.LimitLine(3, kMegabit);
  cluster_.Restart(3);
  cluster_.Advance(TimeAt(kMegabit) / 5);
  EXPECT_TRUE(Has(kMetadataPartition));
}

TEST_F(ThinLineTest, AChangedOrMissingPieceIsLoadedAgain) {
  LeaveBehind(Partitions(1), 1, 3'000'000);
  int pieces = 0;
  cluster_.SetTap([&pieces](const LaneRequest&, LaneResponse* response) {
    auto* answer = std::get_if<FetchAnswer>(&response->body);
    if (answer == nullptr || !answer->piece.has_value()) return true;
    if (++pieces == 2) answer->piece.reset();
    if (pieces > 2 && pieces < 9 && answer->piece->position > 0) answer->piece->bytes[0] ^= 1;
    return true;
  });
  cluster_.Restart(3);
  EXPECT_TRUE(CatchUp(Ms(10'000)));
  EXPECT_GE(pieces, 9);
  EXPECT_FALSE(cluster_.Replica(3, partitions_[0]).quarantine().has_value());
}

// A request without piece_bytes comes from an older follower, which needs whole batches.
TEST(ThinLineLeaderTest, ALeaderReadsNoMoreFromItsDiskThanItIsAskedFor) {
  ShardConfig config;
  config.cache_bytes_max = 0;
  ShardHarness shard(1, config);
  shard.Lead(Id(10), VotersOf(3));
  for (int i = 0; i < 20; ++i) (void)shard.Append(Id(10), DraftOf(1, 8'000));
  shard.Sync();
  FetchBatch fetch;
  fetch.session = SessionRequestPlace{1, 1, 0, 1};
  fetch.max_wait = Ms(500);
  fetch.max_bytes = 20'000;
  fetch.entries = {FetchAt(Id(10), 1, 2, 1)};
  const auto response = shard.Request(2, fetch);
  shard.Read();
  ASSERT_TRUE(response->has_value());
  EXPECT_EQ(FetchedOf(**response, Id(10))->batches.size(), 2u);
}

}  // namespace
}  // namespace quorum::shard
