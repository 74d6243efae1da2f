// Histograms, and the rows of topics, peers and methods, as /metrics shows them.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/meters/histogram.h"
#include "service/rpc/call_meter.h"
#include "service/server/health/metrics.h"
#include "service/server/health/node_meters.h"
#include "tests/service/server/fake_clock.h"

namespace quorum::server {
namespace {

TEST(HistogramTest, ABucketTakesItsBoundAndNothingAbove) {
  for (size_t bucket = 0; bucket < Histogram::kBounds; ++bucket) {
    Histogram histogram;
    histogram.Add(Histogram::Bound(bucket));
    histogram.Add(Histogram::Bound(bucket) + Duration(1), 2);
    EXPECT_EQ(histogram.counts().buckets[bucket], 1u) << bucket;
    EXPECT_EQ(histogram.counts().buckets[bucket + 1], 2u) << bucket;
  }
}

TEST(HistogramTest, NegativeAndHugeDurationsGoToTheEnds) {
  Histogram histogram;
  histogram.Add(-std::chrono::seconds(1));
  histogram.Add(std::chrono::hours(1000));
  EXPECT_EQ(histogram.counts().buckets.front(), 1u);
  EXPECT_EQ(histogram.counts().buckets.back(), 1u);
  EXPECT_EQ(histogram.counts().seconds, 3'600'000);
}

class NodeMetersTest : public testing::Test {
 protected:
  using Bytes = std::map<std::string, uint64_t>;

  MeterReadings Read() {
    const auto name = [this](auto id) -> std::optional<std::string> {
      if (gone_.count(static_cast<int>(id.value())) > 0) return std::nullopt;
      return absl::StrCat(id.value());
    };
    return meters_.Read({name, name});
  }
  Bytes BytesByTopic() {
    Bytes bytes;
    for (const MeterReadings::Topic& topic : Read().topics) bytes[topic.name] = topic.bytes;
    return bytes;
  }

  FakeClock clock_;
  std::set<int> gone_;
  NodeMeters meters_{2};
  shard::ShardMeter& first_ = *meters_.AddShard();
  shard::ShardMeter& second_ = *meters_.AddShard();
};

TEST_F(NodeMetersTest, TopicsAboveTheLimitShareARowUntilOneIsFree) {
  for (const uint32_t topic : {1u, 2u, 3u, 4u}) {
    first_.OnAppended(TopicId(topic), 1, 10, clock_.Now());
    second_.OnAppended(TopicId(topic), 1, 1, clock_.Now());
  }
  EXPECT_EQ(BytesByTopic(), (Bytes{{"1", 11}, {"2", 11}, {"(other)", 22}}));
  gone_ = {1};
  EXPECT_EQ(BytesByTopic(), (Bytes{{"2", 11}, {"(other)", 22}}));
  clock_.Advance(NodeMeters::kRememberFor);
  first_.OnAppended(TopicId(4), 1, 5, clock_.Now());
  first_.OnAppended(TopicId(2), 1, 5, clock_.Now());
  EXPECT_EQ(BytesByTopic(), (Bytes{{"2", 16}, {"4", 5}, {"(other)", 22}}));
}

TEST_F(NodeMetersTest, ThePeersHaveALimit) {
  for (int32_t peer = 1; peer <= 1000; ++peer) first_.OnFetched(NodeId(peer), {}, clock_.Now());
  EXPECT_EQ(Read().fetches.size(), NodeMeters::kPeersMax + 1);
}

TEST_F(NodeMetersTest, ThePageAddsUpShardsAndBuckets) {
  first_.OnStage(shard::AppendStage::kMajority, std::chrono::microseconds(900), 2);
  second_.OnStage(shard::AppendStage::kMajority, std::chrono::microseconds(498'200), 1);
  NodeStats stats;
  stats.meters = Read();
  const std::string page = MetricsPage(stats);
  for (const char* row :
       {R"(bucket{stage="majority",le="0.0005"} 0)", R"(bucket{stage="majority",le="0.001"} 2)",
        R"(bucket{stage="majority",le="0.512"} 3)", R"(bucket{stage="majority",le="+Inf"} 3)",
        R"(count{stage="majority"} 3)", R"(sum{stage="majority"} 0.5)",
        R"(count{stage="whole"} 0)"}) {
    EXPECT_THAT(page,
                testing::HasSubstr(absl::StrCat("\nquorum_append_duration_seconds_", row, "\n")));
  }
}

TEST(CallMeterTest, ACallIsOpenUntilItEndsAndStrangeOnesMakeNoRows) {
  FakeClock clock;
  CallMeter meter(clock, {"/a.B/C"});
  CallMeter::Timer known;
  CallMeter::Timer strange;
  known.Begin(&meter, "/a.B/C");
  strange.Begin(&meter, "/\xff");
  clock.Advance(std::chrono::seconds(2));
  strange.End(static_cast<grpc::StatusCode>(-1));
  EXPECT_EQ(meter.Read()[0].open, 1u);
  known.End(grpc::StatusCode::UNAUTHENTICATED);
  const auto rows = meter.Read();
  ASSERT_EQ(rows.size(), 2u);
  EXPECT_EQ(rows[0].method, "a.B/C");
  EXPECT_EQ(rows[0].open, 0u);
  ASSERT_EQ(rows[0].by_code.size(), 1u);
  EXPECT_EQ(rows[0].by_code[0].first, "UNAUTHENTICATED");
  EXPECT_EQ(rows[0].by_code[0].second.seconds, 2);
  EXPECT_EQ(rows[1].method, "(other)");
  EXPECT_EQ(rows[1].by_code.at(0).first, "UNKNOWN");
}

}  // namespace
}  // namespace quorum::server
