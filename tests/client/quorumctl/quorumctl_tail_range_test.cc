// `quorumctl tail` with --last, with --until and for a whole topic, and -o json-text.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "base/system_clock.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/records/catch_up_limiter.h"
#include "client/quorumctl/records/tail_range.h"
#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/fake_topic.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::HasSubstr;

class TailRangeTest : public QuorumctlTest {
 protected:
  ~TailRangeTest() override { node_.Kill(); }

  // The record at offset N was appended N seconds after kBaseMs.
  static constexpr int64_t kBaseMs = 1'700'000'000'000;
  static std::string TimeOf(int64_t offset) { return Rfc3339(kBaseMs + offset * 1000); }
  static std::string Rfc3339(int64_t ms) {
    return absl::FormatTime(absl::FromUnixMillis(ms), absl::UTCTimeZone());
  }

  FakePartition& AddLog(const std::vector<int64_t>& offsets, int64_t latest) {
    FakePartition& log = topic_.partitions.emplace_back();
    for (const int64_t offset : offsets) log.times[offset] = kBaseMs + offset * 1000;
    log.latest = latest;
    return log;
  }

  void AddCompactedLog() {
    FakePartition& log = AddLog({3, 40, 77, 101, 102}, 104);
    log.earliest = 100;
    log.has_snapshot = true;
  }

  // The values that a successful tail prints.
  std::string Values(std::vector<std::string> words) {
    words.insert(words.begin(), {"tail", "-o", "raw"});
    const Output output = Run(words);
    EXPECT_EQ(output.code, ExitCode::kDone) << output.err;
    return output.out;
  }

  // The values that a successful tail of the topic prints, by partition.
  using ByPartition = std::map<int, std::string>;
  ByPartition TopicValues(std::vector<std::string> words) {
    words.insert(words.begin(), {"tail", "orders", "-o", "json-text"});
    const Output output = Run(words);
    EXPECT_EQ(output.code, ExitCode::kDone) << output.err;
    ByPartition values;
    for (const auto line : absl::StrSplit(output.out, '\n', absl::SkipEmpty())) {
      const Json json = Json::parse(std::string(line));
      values[json["partition"].get<int>()] += json["valueText"].get<std::string>();
    }
    return values;
  }

  FakeTopic topic_{&node_};
};

TEST_F(TailRangeTest, Last_IsTheEndOfTheWholeOutputForEachCountAndKindOfLog) {
  AddLog({1, 2, 5, 6, 30, 31}, 50);
  AddLog({1, 2, 21, 22, 25}, 26).earliest = 20;
  AddCompactedLog();
  AddLog({}, 3);
  AddLog({}, 0);
  for (size_t index = 0; index < topic_.partitions.size(); ++index) {
    const std::string name = absl::StrCat("orders:", index);
    std::vector<std::string> all =
        absl::StrSplit(Values({name, "--until-end"}), '\n', absl::SkipEmpty());
    std::string expected;
    for (const int count : {0, 1, 2, 3, 4, 5, 6, 7, 1000}) {
      const Output output =
          Run({"tail", name, absl::StrCat("--last=", count), "--until-end", "-o", "raw"});
      EXPECT_EQ(output.out, expected) << name << " " << count;
      EXPECT_EQ(output.err, "") << name << " " << count;
      if (all.empty()) continue;
      expected.insert(0, all.back() + "\n");
      all.pop_back();
    }
  }
}

TEST_F(TailRangeTest, Last_ReadsOnlyTheEndOfTheLogAndCrossesControlRecordsInFewCalls) {
  AddLog({0, 1, 2, 900'000, 900'001}, 901'000);
  EXPECT_EQ(Values({"orders:0", "--last=2", "--until-end"}), "v900000\nv900001\n");
  EXPECT_LT(node_.read.requests().size(), 15u);
  for (const v1::ReadRequest& request : node_.read.requests()) {
    EXPECT_GT(request.offset(), 890'000);
    EXPECT_GE(request.min_offset(), request.end_offset()) << "a replica that lags must wait";
  }
}

TEST_F(TailRangeTest, Last_FollowsAfterTheOldRecords) {
  AddLog({1, 2, 3, 4, 5}, 6);
  v1::ListOffsetsResponse earlier;
  auto* entry = earlier.add_topics()->add_partitions();
  entry->set_partition(0);
  entry->set_latest_offset(4);
  SetAnswer(node_.list_offsets, earlier);
  EXPECT_EQ(Values({"orders:0", "--last=2", "--max=3"}), "v2\nv3\nv4\n");
  EXPECT_EQ(Values({"orders:0", "--last=2", "--until-end"}), "v2\nv3\n");
}

TEST_F(TailRangeTest, Last_SurvivesATrimOrAFoldDuringTheSearch) {
  AddLog({1, 2, 101, 102}, 104).earliest = 100;
  AddCompactedLog();
  v1::ListOffsetsResponse earlier;
  auto* topic = earlier.add_topics();
  for (const uint32_t index : {0u, 1u}) {
    auto* entry = topic->add_partitions();
    entry->set_partition(index);
    entry->set_latest_offset(104);
  }
  SetAnswer(node_.list_offsets, earlier);
  EXPECT_EQ(TopicValues({"--last=3", "--until-end"}),
            (ByPartition{{0, "v101v102"}, {1, "v77v101v102"}}));
}

TEST_F(TailRangeTest, Last_CountsOnlyPrintedRecordsForMax) {
  AddCompactedLog();
  EXPECT_EQ(Values({"orders:0", "--last=3", "--max=2"}), "v77\nv101\n");
}

TEST_F(TailRangeTest, Until_InThePastEndsBeforeThatTimeAlsoOnAnIdleLog) {
  AddLog({1, 2, 3, 4}, 7);
  EXPECT_EQ(Values({"orders:0", "--until", TimeOf(3)}), "v1\nv2\n");
  EXPECT_EQ(Values({"orders:0", "--until", TimeOf(0)}), "");
  EXPECT_EQ(Values({"orders:0", "--until=1s"}), "v1\nv2\nv3\nv4\n");
  EXPECT_EQ(Values({"orders:0", "--since", TimeOf(2), "--until", TimeOf(4)}), "v2\nv3\n");
  EXPECT_EQ(Values({"orders:0", "--last=2", "--until", TimeOf(4)}), "v2\nv3\n");
  EXPECT_EQ(Values({"orders:0", "--from=99", "--until", TimeOf(4)}), "");
  EXPECT_THAT(Run({"tail", "orders:0", "--from=latest", "--until=1s"}).err,
              HasSubstr("--until lies in the past"));
}

TEST_F(TailRangeTest, Until_InASnapshotGoesByTheTimestampsOfTheRecords) {
  AddCompactedLog();
  topic_.partitions[0].times[100] = kBaseMs + 100'000;
  EXPECT_EQ(Values({"orders:0", "--until", TimeOf(50)}), "v3\nv40\n");
  EXPECT_EQ(Values({"orders:0", "--until", TimeOf(50), "--last=1"}), "v40\n");
  EXPECT_EQ(Values({"orders:0", "--until", TimeOf(101)}), "v3\nv40\nv77\nv100\n");
}

TEST_F(TailRangeTest, Until_InTheFutureEndsWhenItHasCome) {
  AddLog({1, 2}, 3);
  const int64_t until_ms = SystemClock().WallTimeMs() + 200;
  EXPECT_EQ(Values({"orders:0", "--until", Rfc3339(until_ms)}), "v1\nv2\n");
  EXPECT_GE(SystemClock().WallTimeMs(), until_ms);
  EXPECT_EQ(Values({"orders:0", "--until=2999-01-01T00:00:00Z", "--until-end"}), "v1\nv2\n");
}

TEST_F(TailRangeTest, RemovedRecords_FailTheCommandAfterItsOutput) {
  AddLog({101, 102}, 104).earliest = 100;
  AddCompactedLog();
  for (const char* end : {"--until-end", "--until=1s", "--max=2"}) {
    const Output output = Run({"tail", "orders:0", "-o", "raw", "--from=5", end});
    EXPECT_EQ(output.code, ExitCode::kFailed) << end;
    EXPECT_EQ(output.out, "v101\nv102\n");
    EXPECT_THAT(output.err, HasSubstr("--from=earliest"));
  }
  EXPECT_EQ(Run({"tail", "orders", "--from=5", "--until-end"}).code, ExitCode::kFailed);
  for (const char* start : {"--from=earliest", "--from=100", "--last=9"}) {
    EXPECT_EQ(Values({"orders:0", start, "--until-end"}), "v101\nv102\n");
  }
  EXPECT_EQ(Values({"orders:1", "--from=5", "--until-end"}), "v3\nv40\nv77\nv101\nv102\n");
}

TEST_F(TailRangeTest, Topic_AppliesStartsAndEndsToEachPartition) {
  AddLog({1, 2, 3}, 4);
  AddLog({}, 1);
  AddLog({2, 5}, 7);
  EXPECT_EQ(TopicValues({"--until-end"}), (ByPartition{{0, "v1v2v3"}, {2, "v2v5"}}));
  EXPECT_EQ(TopicValues({"--from=3", "--until-end"}), (ByPartition{{0, "v3"}, {2, "v5"}}));
  EXPECT_EQ(TopicValues({"--last=1", "--until-end"}), (ByPartition{{0, "v3"}, {2, "v5"}}));
  EXPECT_EQ(TopicValues({"--since", TimeOf(2), "--until", TimeOf(3)}),
            (ByPartition{{0, "v2"}, {2, "v2"}}));
  EXPECT_EQ(Values({"orders", "--max=4"}).size(), 4 * std::string("v1\n").size());
  for (const auto& request : node_.tail.requests()) EXPECT_EQ(request.topic_id(), FakeTopic::kId);
}

TEST_F(TailRangeTest, Topic_NamesThePartitionInLinesAndNotes) {
  AddLog({}, 1);
  AddLog({5}, 6).earliest = 4;
  const Output output = Run({"tail", "orders", "--from=1", "--until-end"});
  EXPECT_EQ(output.out, "        1           5  -             v5\n");
  EXPECT_THAT(output.err,
              ::testing::StartsWith("orders:1: records were removed: the log continues at offset "
                                    "4\nquorumctl: tail orders:1: the output is incomplete"));
}

TEST_F(TailRangeTest, Topic_FollowsMorePartitionsThanHaveATurn) {
  constexpr size_t kCount = 3 * CatchUpLimiter::kConcurrentMax;
  for (size_t index = 0; index < kCount; ++index) AddLog({1}, 2);
  EXPECT_EQ(TopicValues({absl::StrCat("--max=", kCount)}).size(), kCount);
}

TEST_F(TailRangeTest, Topic_OpensFewStreamsWhileTheyHaveOldRecords) {
  topic_.partitions.resize(1000);
  node_.tail.Always([](grpc::ServerContext* context, const v1::TailRequest&, TailWriter writer) {
    writer->Write(RecordsMessage(0, 0, 1'000'000));
    return HangUntilCancelled(context);
  });
  Values({"orders", absl::StrCat("--max=", CatchUpLimiter::kConcurrentMax)});
  EXPECT_LT(node_.tail.requests().size(), 100u);
}

TEST_F(TailRangeTest, Topic_FailsWithThePartitionThatFails) {
  AddLog({}, 1);
  Fail(node_.tail, {google::rpc::FAILED_PRECONDITION, "TOPIC_REPLACED"});
  const Output output = Run({"tail", "orders"});
  EXPECT_EQ(output.code, ExitCode::kFailed);
  EXPECT_THAT(output.err, HasSubstr("tail orders:0: failed"));
  Fail(node_.describe_topic, {google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"});
  EXPECT_EQ(Run({"tail", "orders"}).code, ExitCode::kNotFound);
}

TEST_F(TailRangeTest, Combinations_WithoutAMeaningAreRefused) {
  const std::map<std::vector<std::string>, std::string> mistakes = {
      {{"tail", "orders", "--min-offset=3"}, "belong to one partition"},
      {{"tail", "orders", "--from=3", "--last-epoch=1"}, "belong to one partition"},
      {{"tail", "orders:0", "--last=1", "--from=3"}, "excludes"},
      {{"tail", "orders:0", "--last=1", "--since=1h"}, "excludes"},
      {{"tail", "orders:0", "--last=-1"}, "--last"},
      {{"tail", "orders:0", "--until=soon"}, "--until"},
      {{"tail", "orders:0", "--since=10m", "--until=1h"}, "--until lies before --since"},
  };
  for (const auto& [words, why] : mistakes) {
    const Output output = Run(words);
    EXPECT_EQ(output.code, ExitCode::kUsage) << words.back();
    EXPECT_THAT(output.err, HasSubstr(why));
  }
}

TEST_F(TailRangeTest, JsonText_KeepsAbsentEmptyAndBinaryBytesApart) {
  v1::TailResponse message = RecordsMessage(0, 2, 3);
  auto& records = *message.mutable_records()->mutable_batches(0)->mutable_records();
  records[0].set_key("gr\xc3\xbcn");
  records[0].set_value(std::string("\"\n\0", 3));
  records[1].set_key("");
  records[1].clear_value();
  // A surrogate is not UTF-8.
  records[2].set_value("\xed\xa0\x80");
  for (const char* value : {"", "\xff", "none"}) {
    v1::Header* header = records[2].add_headers();
    header->set_name("h");
    if (std::string(value) != "none") header->set_value(value);
  }
  node_.tail.Always([message](auto*, const auto&, TailWriter writer) {
    writer->Write(message);
    return grpc::Status::OK;
  });
  v1::ReadResponse page;
  *page.add_batches() = message.records().batches(0);
  page.set_next_offset(3);
  SetAnswer(node_.read, page);
  const auto line = [](int offset, const std::string& rest) {
    return absl::StrCat(R"({"topic":"orders","partition":0,"offset":")", offset,
                        R"(","leaderEpoch":"3","timestampMs":"1700000000000",)", rest, "}\n");
  };
  const std::string text = line(0, R"("keyText":"grün","valueText":"\"\n\u0000","headers":[])") +
                           line(1, R"("keyText":"","headers":[])") +
                           line(2, R"("value":"7aCA","headers":[{"name":"h","valueText":""},)"
                                   R"({"name":"h","value":"/w=="},{"name":"h"}])");
  EXPECT_EQ(Run({"tail", "orders:0", "--until-end", "-o", "json-text"}).out, text);
  EXPECT_EQ(Run({"read", "orders:0", "-o", "json-text"}).out, text);
  EXPECT_EQ(Run({"read", "orders:0", "-o", "json"}).out,
            line(0, R"("key":"Z3LDvG4=","value":"IgoA","headers":[])") +
                line(1, R"("key":"","headers":[])") +
                line(2, R"("value":"7aCA","headers":[{"name":"h","value":""},)"
                        R"({"name":"h","value":"/w=="},{"name":"h"}])"));
}

TEST_F(TailRangeTest, JsonText_IsAlsoForTables) {
  AddLog({}, 1);
  v1::TailResponse message = RecordsMessage(0, 0, 1);
  message.mutable_records()->mutable_batches(0)->mutable_records(0)->set_key("k");
  node_.tail.Always([message](grpc::ServerContext* context, const auto&, TailWriter writer) {
    writer->Write(message);
    return HangUntilCancelled(context);
  });
  EXPECT_EQ(Run({"table", "orders:0", "-o", "json-text"}).out,
            "{\"keyText\":\"k\",\"valueText\":\"v0\",\"offset\":\"0\"}\n");
}

TEST(TailRangeFilterTest, ShowsALaterSnapshotWhole) {
  const auto records = [] {
    TailRecords event;
    event.records.resize(2);
    event.records[1].offset = Offset(7);
    return event;
  };
  TailRangeFilter cut(std::nullopt);
  cut.SkipInSnapshot(Offset(7));
  EXPECT_FALSE(cut.Take(TailReset{true, Offset(10)}));
  TailRecords first = records();
  cut.Take(&first);
  EXPECT_EQ(first.records.size(), 1u);
  EXPECT_TRUE(cut.Take(TailReset{true, Offset(20)}));
  TailRecords second = records();
  cut.Take(&second);
  EXPECT_EQ(second.records.size(), 2u);
}

TEST(CatchUpLimiterTest, OnlyASilentPartitionLosesItsTurn) {
  CatchUpLimiter turns;
  for (uint32_t index = 0; index < CatchUpLimiter::kConcurrentMax; ++index) turns.Begin(index);
  turns.NoteWait(CatchUpLimiter::kIdleTimeout / 2);
  EXPECT_FALSE(turns.HasRoom());
  for (uint32_t index = 1; index < CatchUpLimiter::kConcurrentMax; ++index) turns.NoteEvent(index);
  turns.NoteWait(CatchUpLimiter::kIdleTimeout / 2);
  EXPECT_TRUE(turns.HasRoom());
  turns.Begin(99);
  EXPECT_FALSE(turns.HasRoom());
}

}  // namespace
}  // namespace quorum::client::quorumctl
