// Which batches a leader compresses, and which form each fetcher gets.

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/format_level.h"
#include "base/log/record_codec.h"
#include "base/plant_testing.h"
#include "base/prng.h"
#include "tests/service/shard/shard_cluster.h"
#include "tests/service/shard/shard_fixtures.h"
#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

BatchDraft DraftOfValue(std::string value) {
  RecordsBuilder builder;
  builder.Add({"key", std::move(value), {}, std::nullopt});
  return builder.Finish(1'000);
}

BatchDraft Zeros(size_t bytes) { return DraftOfValue(std::string(bytes, '\0')); }

BatchDraft Noise(size_t bytes, Prng& prng) {
  std::string value(bytes, '\0');
  for (char& byte : value) byte = static_cast<char>(prng.Next());
  return DraftOfValue(std::move(value));
}

ShardConfig Compressing(ShardConfig config = ShardHarness::OneLane()) {
  config.compresses_batches = true;
  return config;
}

class CompressingLeader : public ShardHarness {
 public:
  explicit CompressingLeader(ShardConfig config = Compressing())
      : ShardHarness(1, std::move(config)) {
    Call(CatalogViewCall{kFormatLevelMin});
    Lead(Id(10), VotersOf(3));
  }

  // Appends the draft, and returns its batch as this Fetch gets it.
  RecordBatch AppendAndFetch(BatchDraft draft, FetchBatch fetch) {
    fetch.entries = {FetchAt(Id(10), 1, Replica(Id(10)).log().end().value(), 1)};
    fetch.max_bytes = 1 << 20;
    (void)Append(Id(10), std::move(draft));
    Sync();
    const auto response = Request(2, std::move(fetch));
    Read();
    return FetchedOf(response->value(), Id(10))->batches.at(0);
  }

  bool Compresses(BatchDraft draft) {
    FetchBatch fetch;
    fetch.accepts_compressed = true;
    return AppendAndFetch(std::move(draft), fetch).is_compressed();
  }
};

TEST(CompressionTest, ALeaderCompressesOnlyLargeBatchesAndOnlyIfItIsTold) {
  EXPECT_TRUE(CompressingLeader().Compresses(Zeros(2'048)));
  EXPECT_FALSE(CompressingLeader().Compresses(Zeros(1'900)));
  EXPECT_FALSE(CompressingLeader(ShardHarness::OneLane()).Compresses(Zeros(2'048)));
}

TEST(CompressionTest, ACompactedTopicStaysPlain) {
  CompressingLeader leader;
  PolicyCall call;
  call.partition = Id(10);
  call.policy.kind = CleanupPolicy::Kind::kCompact;
  leader.Call(call);
  EXPECT_FALSE(leader.Compresses(Zeros(5'000)));
}

TEST(CompressionTest, ATopicStaysPlainWhileTheCatalogLacksIt) {
  CompressingLeader leader;
  PolicyCall call;
  call.partition = Id(10);
  for (const bool is_known : {false, true}) {
    call.is_known = is_known;
    leader.Call(call);
    EXPECT_EQ(leader.Compresses(Zeros(5'000)), is_known);
  }
}

TEST(CompressionTest, AFetchGetsTheCompressedFormOnlyIfItAsks) {
  for (const size_t cache_bytes : {size_t{0}, size_t{1} << 20}) {
    ShardConfig config = Compressing();
    config.cache_bytes_max = cache_bytes;
    CompressingLeader leader(config);
    uint64_t sessions = 10;
    for (const bool asks : {false, true}) {
      FetchBatch anonymous;
      anonymous.fetcher = AsAnybody{};
      FetchBatch in_session;
      in_session.session = SessionRequestPlace{++sessions, 1, 0, 1};
      in_session.max_wait = Ms(500);
      for (FetchBatch fetch : {anonymous, in_session}) {
        fetch.accepts_compressed = asks;
        EXPECT_EQ(leader.AppendAndFetch(Zeros(5'000), fetch).is_compressed(), asks);
      }
    }
  }
}

TEST(CompressionTest, ThePlantGivesTheCompressedFormUnasked) {
  plants::SetPlant(Plant::kReaderGetsCompressedForm);
  EXPECT_TRUE(CompressingLeader().AppendAndFetch(Zeros(5'000), {}).is_compressed());
  plants::SetPlant(Plant::kNone);
}

TEST(CompressionTest, TheCacheCountsBothForms) {
  CompressingLeader plain(ShardHarness::OneLane());
  CompressingLeader both;
  FetchBatch fetch;
  fetch.accepts_compressed = true;
  (void)plain.AppendAndFetch(Zeros(5'000), fetch);
  const RecordBatch batch = both.AppendAndFetch(Zeros(5'000), fetch);
  EXPECT_EQ(both.shard().cached_bytes(),
            plain.shard().cached_bytes() + batch.stored_bytes().size());
}

TEST(CompressionTest, ARoundTakesALimitedSizeOfAppendsAndAtLeastOne) {
  ShardConfig config = Compressing();
  config.round_append_bytes_max = 10'000;
  CompressingLeader leader(config);
  for (const size_t bytes : {4'000u, 4'000u, 4'000u, 20'000u, 100u}) {
    AppendCall call;
    call.partition = Id(10);
    call.draft = Zeros(bytes);
    call.done = [](const AppendResult&) {};
    ASSERT_TRUE(leader.shard().Post(std::move(call)));
  }
  for (const int64_t appended : {2, 1, 1, 1}) {
    const Offset before = leader.Replica(Id(10)).log().end();
    (void)leader.shard().RunOnce();
    EXPECT_EQ(leader.Replica(Id(10)).log().end() - before, appended);
  }
}

// Node 1 leads.
class CompressedLine {
 public:
  CompressedLine() {
    for (int32_t node = 1; node <= ShardCluster::kNodes; ++node) {
      CHECK(cluster.shard(node).Post(CatalogViewCall{kFormatLevelMin}));
    }
    cluster.Birth(kId, 0);
    cluster.Advance(Ms(3'000));
  }

  void Append(BatchDraft draft, int32_t leader = 1) {
    std::optional<AppendResult::Outcome> outcome;
    AppendCall call;
    call.partition = kId;
    call.draft = std::move(draft);
    call.done = [&outcome](const AppendResult& result) { outcome = result.outcome; };
    CHECK(cluster.shard(leader).Post(std::move(call)));
    while (!outcome.has_value()) cluster.Advance(Ms(5));
    CHECK(outcome == AppendResult::Outcome::kCommitted);
  }

  void AwaitNodeThree() {
    const MonoTime until = cluster.now() + Ms(600'000);
    while (cluster.Replica(3, kId).log().end() < cluster.Replica(1, kId).log().end()) {
      CHECK(cluster.now() < until);
      cluster.Advance(Ms(20));
    }
  }

  static constexpr PartitionId kId{TopicId(10), 0};
  ShardCluster cluster{ShardCluster::kNodes, Compressing()};
};

TEST(CompressionTest, ARebuiltReplicaCompressesWhenItLeads) {
  CompressedLine line;
  ShardCluster& cluster = line.cluster;
  line.Append(Zeros(5'000));
  cluster.Advance(Ms(3'000));
  cluster.Kill(3);
  Prng prng(1);
  ASSERT_TRUE(cluster.disk(3).FlipBitOfLog(line.kId, &prng));
  cluster.Restart(3);
  ASSERT_TRUE(cluster.shard(3).Post(PolicyCall{line.kId, {}}));
  ASSERT_TRUE(cluster.shard(3).Post(RefillCall{line.kId, [](RefillVerdict) {}}));
  cluster.Advance(Ms(20'000));
  ASSERT_EQ(cluster.seen(3).refills, 1);
  ASSERT_TRUE(
      cluster.shard(1).Post(ResignCall{line.kId, Key(3), [](raft::RaftError, LeaderHint) {}}));
  cluster.Advance(Ms(3'000));
  ASSERT_EQ(cluster.LeaderOf(line.kId), 3);
  cluster.LimitLine(1, 125'000'000);
  line.Append(Zeros(500'000), /*leader=*/3);
  cluster.Advance(Ms(100));
  EXPECT_LT(cluster.Carried(1), 50'000u);
}

TEST(CompressionTest, TheCompressedFormIsCutIntoPiecesAndADamagedOneIsLoadedAgain) {
  CompressedLine line;
  line.cluster.Kill(3);
  Prng prng(1);
  std::string value(3'000'000, '\0');
  for (size_t i = 0; i < 300'000; ++i) value[i] = static_cast<char>(prng.Next());
  line.Append(DraftOfValue(value));
  int pieces = 0;
  line.cluster.SetTap([&pieces](const LaneRequest&, LaneResponse* response) {
    auto* answer = std::get_if<FetchAnswer>(&response->body);
    if (answer != nullptr && answer->piece.has_value() && ++pieces == 2)
      answer->piece->bytes[0] ^= 1;
    return true;
  });
  line.cluster.LimitLine(3, 125'000);
  line.cluster.Restart(3);
  line.AwaitNodeThree();
  EXPECT_GT(line.cluster.Carried(3), 600'000u);
  EXPECT_LT(line.cluster.Carried(3), 700'000u);
  EXPECT_FALSE(line.cluster.Replica(3, line.kId).quarantine().has_value());
}

// Returns how long a follower at 60 ms takes for 20 MB in batches of 25 KB.
Duration TimeOfFarBacklog(bool of_zeros) {
  CompressedLine line;
  line.cluster.Kill(3);
  Prng prng(1);
  for (int i = 0; i < 800; ++i) line.Append(of_zeros ? Zeros(25'000) : Noise(25'000, prng));
  line.cluster.LimitLine(3, 12'500'000);
  line.cluster.SetLatency(Ms(30));
  line.cluster.Restart(3);
  const MonoTime began = line.cluster.now();
  while (line.cluster.Carried(3) == 0) line.cluster.Advance(Ms(1));
  // A real leader does not answer each request as quickly as its quickest.
  line.cluster.SetLatency(Ms(33));
  line.AwaitNodeThree();
  return line.cluster.now() - began;
}

TEST(CompressionTest, AFarFollowerGetsZerosNoSlowerThanRandomValues) {
  EXPECT_LE(TimeOfFarBacklog(/*of_zeros=*/true), TimeOfFarBacklog(/*of_zeros=*/false));
}

// Returns the bytes that a line of 1 Mbit/s carries for 2 MB of random values behind 20 MB of
// zeros.
uint64_t CarriedAfterZeros() {
  CompressedLine line;
  line.cluster.Kill(3);
  Prng prng(1);
  for (int i = 0; i < 400; ++i) line.Append(Zeros(50'000));
  for (int i = 0; i < 40; ++i) line.Append(Noise(50'000, prng));
  line.cluster.LimitLine(3, 125'000);
  line.cluster.Restart(3);
  line.AwaitNodeThree();
  return line.cluster.Carried(3);
}

TEST(CompressionTest, NoAnswerIsLostWhenTheValuesOnAThinLineTurnFromZerosToRandom) {
  EXPECT_LT(CarriedAfterZeros(), 2'300'000u);
  plants::SetPlant(Plant::kLinkIsMeasuredInPlainBytes);
  EXPECT_GT(CarriedAfterZeros(), 2'300'000u);
  plants::SetPlant(Plant::kNone);
}

}  // namespace
}  // namespace quorum::shard
