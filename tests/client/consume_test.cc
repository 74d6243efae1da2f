// The parts of Consume that need no cluster. tests/faults runs the whole call.

#include "client/consume.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cpp/consume/batch_limit.h"
#include "client/cpp/consume/batch_queue.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string Reread(const std::string& value) {
  const Result<GroupPosition> position = GroupPosition::Parse(value);
  return position.ok() ? position.value().ToJson() : "error: " + position.error().message;
}

TEST(GroupPositionTest, EachFormOfProtobufsJson_IsRead) {
  const std::string whole = R"({"topicId":"18446744073709551615","offset":"797","lastEpoch":"3"})";
  EXPECT_EQ(Reread(whole), whole);
  EXPECT_EQ(Reread(R"( {"last_epoch": 3, "topic_id": 7, "offset": 0} )"),
            R"({"topicId":"7","offset":"0","lastEpoch":"3"})");
  EXPECT_EQ(Reread(R"({"offset":"5","topicId":null,"lastEpoch":"0","earliest":[{}],"topic":1})"),
            R"({"offset":"5"})");
}

TEST(GroupPositionTest, OtherValues_AreRefused) {
  for (const char* value :
       {"", "797", "[]", "{}", "null", "\xff", R"({"offset":null})", R"({"offset":"-1"})",
        R"({"offset":1.5})", R"({"offset":true})", R"({"offset":"4611686018427387904"})",
        R"({"offset":"1","lastEpoch":"x"})", R"({"offset":"1","topicId":9007199254740993})",
        R"({"offset":"1"} x)"}) {
    EXPECT_FALSE(GroupPosition::Parse(value).ok()) << value;
  }
}

TailRecords RecordsAt(const std::vector<int64_t>& offsets, size_t value_bytes = 1) {
  TailRecords event;
  for (const int64_t offset : offsets) {
    TailRecord& taken = event.records.emplace_back();
    taken.offset = Offset(offset);
    taken.leader_epoch = Epoch(2);
    taken.record.set_value(std::string(value_bytes, 'v'));
  }
  event.next_offset = Offset(offsets.back() + 1);
  event.topic_id = 7;
  return event;
}

TailProgress ProgressAt(int64_t offset, bool caught_up) {
  TailProgress event;
  event.next_offset = Offset(offset);
  event.caught_up = caught_up;
  event.topic_id = 7;
  return event;
}

std::vector<int64_t> TakeOffsets(BatchQueue& queue, size_t records_max) {
  std::vector<int64_t> offsets;
  for (const TailRecord& taken : queue.Take(records_max)) offsets.push_back(taken.offset.value());
  return offsets;
}

TEST(BatchQueueTest, Batches_SpanMessagesAndObeyBothLimits) {
  BatchQueue queue(std::nullopt, std::nullopt);
  queue.Accept(RecordsAt({3, 4}));
  EXPECT_FALSE(queue.HasFullBatch(3));
  queue.Accept(RecordsAt({6, 7, 8}, 600'000));
  EXPECT_THAT(TakeOffsets(queue, 1), ElementsAre(3));
  EXPECT_TRUE(queue.HasFullBatch(1000));
  EXPECT_THAT(TakeOffsets(queue, 1000), ElementsAre(4, 6, 7));
  EXPECT_FALSE(queue.HasFullBatch(1000));
  EXPECT_THAT(TakeOffsets(queue, 1000), ElementsAre(8));
}

TEST(BatchQueueTest, FirstPosition_IsThatOfTheFirstRecordOrOfTheEnd) {
  BatchQueue busy(std::nullopt, std::nullopt);
  busy.Accept(ProgressAt(0, /*caught_up=*/false));
  busy.Accept(TailReset{false, Offset(40)});
  EXPECT_FALSE(busy.start().has_value());
  busy.Accept(RecordsAt({41, 42}));
  EXPECT_EQ(busy.start()->ToJson(), R"({"topicId":"7","offset":"41","lastEpoch":"2"})");
  EXPECT_FALSE(busy.failure().has_value());

  BatchQueue idle(std::nullopt, std::nullopt);
  idle.Accept(ProgressAt(3, /*caught_up=*/true));
  idle.Accept(ProgressAt(4, /*caught_up=*/true));
  EXPECT_EQ(idle.start()->offset, Offset(3));
}

TEST(BatchQueueTest, Reset_KeepsEarlierRecordsAndDropsLaterOnes) {
  BatchQueue queue(GroupPosition{7, Offset(3), std::nullopt}, std::nullopt);
  queue.Accept(RecordsAt({3}));
  queue.Accept(TailReset{false, Offset(40)});
  queue.Accept(RecordsAt({40}));
  EXPECT_THAT(TakeOffsets(queue, 10), ElementsAre(3));
  EXPECT_EQ(WhyGone(*queue.failure()), "the records below offset 40 were removed");
}

TEST(BatchQueueTest, SnapshotWithRecords_IsAPositionThatIsGone) {
  BatchQueue queue(std::nullopt, std::nullopt);
  queue.Accept(TailReset{true, Offset(40), v1::SNAPSHOT_KIND_COMPACTED});
  TailRecords event = RecordsAt({3});
  event.in_snapshot = true;
  event.next_offset = Offset(0);
  queue.Accept(event);
  EXPECT_TRUE(queue.empty());
  EXPECT_FALSE(queue.start().has_value());
  EXPECT_EQ(WhyGone(queue.failure().value()),
            "the group has no position, and a snapshot has replaced the records below offset 40");
}

TEST(BatchQueueTest, EmptySnapshot_IsPassed) {
  BatchQueue queue(std::nullopt, std::nullopt);
  queue.Accept(TailReset{true, Offset(40), v1::SNAPSHOT_KIND_RESTORED});
  queue.Accept(TailSnapshotEnd(Offset(40)));
  queue.Accept(RecordsAt({40}));
  EXPECT_THAT(TakeOffsets(queue, 10), ElementsAre(40));
  EXPECT_FALSE(queue.failure().has_value());
}

TEST(BatchQueueTest, End_IsReachedByRecordsOrByProgress) {
  BatchQueue cut(std::nullopt, Offset(5));
  cut.Accept(RecordsAt({3, 4, 5}));
  EXPECT_TRUE(cut.has_reached_end());
  EXPECT_THAT(TakeOffsets(cut, 10), ElementsAre(3, 4));

  BatchQueue elected(std::nullopt, Offset(5));
  elected.Accept(RecordsAt({3}));
  EXPECT_FALSE(elected.has_reached_end());
  elected.Accept(ProgressAt(5, /*caught_up=*/true));
  EXPECT_TRUE(elected.has_reached_end());
}

TEST(ConsumeTest, BadOptions_AreNamedBeforeAnyCall) {
  const QuorumClient client(ClientOptions{});
  const auto refusal = [&client](const ConsumeOptions& options) {
    const auto succeed = [](const Batch&) { return std::optional<Error>(); };
    return Consume(client, "orders", "billing", options, succeed).value_or(Error()).message;
  };
  EXPECT_THAT(refusal({"", 0}), HasSubstr("batch_records_max"));
  EXPECT_THAT(refusal({"", 1, Offset(5)}), HasSubstr("start cannot be an offset"));
  ConsumeOptions negative;
  negative.store_interval = Duration(-1);
  EXPECT_THAT(refusal(negative), HasSubstr("store_interval"));
  EXPECT_THAT(refusal({}), HasSubstr("bootstrap"));
}

TEST(BatchQueueTest, SnapshotOfKeys_IsSkippedOnlyWithoutAPosition) {
  const TailReset reset{true, Offset(40), v1::SNAPSHOT_KIND_COMPACTED};
  TailRecords state = RecordsAt({3});
  state.in_snapshot = true;
  BatchQueue fresh(std::nullopt, std::nullopt, /*skips_snapshot=*/true);
  fresh.Accept(ProgressAt(0, /*caught_up=*/false));
  fresh.Accept(reset);
  fresh.Accept(state);
  EXPECT_EQ(fresh.TakeSnapshotEnd().value().ToJson(), R"({"topicId":"7","offset":"40"})");
  fresh.Accept(RecordsAt({41}));
  EXPECT_THAT(TakeOffsets(fresh, 10), ElementsAre(41));
  EXPECT_FALSE(fresh.failure().has_value());

  BatchQueue late(GroupPosition{7, Offset(3), std::nullopt}, std::nullopt, /*skips_snapshot=*/true);
  late.Accept(reset);
  EXPECT_FALSE(late.TakeSnapshotEnd().has_value());
  EXPECT_EQ(WhyGone(late.failure().value()), "the records below offset 40 were removed");
}

TEST(ConsumerGroupTest, CompactedInput_NeedsAHistory) {
  Topic input;
  input.set_name("cfg");
  (*input.mutable_config())["cleanup.policy"] = "compact";
  EXPECT_EQ(FindInputFault(input, "audit").value().advice,
            "set history.ms with quorumctl topic alter, or follow its keys with quorumctl watch");
  (*input.mutable_config())["history.ms"] = "0";
  EXPECT_TRUE(FindInputFault(input, "audit").has_value());
  (*input.mutable_config())["history.ms"] = "1000";
  EXPECT_FALSE(FindInputFault(input, "audit").has_value());
}

TEST(ConsumerGroupTest, GroupWithAnyPartitioner_IsRefused) {
  Topic group;
  (*group.mutable_config())["cleanup.policy"] = "compact";
  for (const std::string setting : {"none", "murmur2", "prefix", "newer"}) {
    (*group.mutable_config())["key.partitioner"] = setting;
    EXPECT_EQ(FindGroupFault(group).has_value(), setting != "none") << setting;
  }
}

TEST(ConsumerGroupTest, Position_IsJudgedByTheLeadersIdEndAndEpoch) {
  PartitionOffsets offsets;
  offsets.set_latest_offset(50);
  offsets.set_leader_epoch(4);
  const auto is_gone = [&offsets](const GroupPosition& position) {
    return WhyGone(JudgePosition(position, 7, offsets).value_or(Error())).has_value();
  };
  EXPECT_FALSE(is_gone({7, Offset(50), Epoch(4)}));
  EXPECT_FALSE(is_gone({std::nullopt, Offset(1), Epoch(4)})) << "a rewind may keep its epoch";
  EXPECT_TRUE(is_gone({6, Offset(1), Epoch(1)}));
  EXPECT_TRUE(is_gone({7, Offset(51), Epoch(4)}));
  EXPECT_TRUE(is_gone({7, Offset(1), Epoch(5)}));
}

// The sizes of twelve batches behind a backlog, with a target of 1 s.
std::vector<size_t> BatchSizesAt(int64_t fixed_ms, int64_t record_ms) {
  BatchLimit limit(1000, std::chrono::seconds(1));
  std::vector<size_t> sizes;
  while (sizes.size() < 12) {
    sizes.push_back(limit.records());
    const int64_t time_ms = fixed_ms + record_ms * static_cast<int64_t>(sizes.back());
    limit.NoteSuccess(sizes.back(), std::chrono::milliseconds(time_ms));
  }
  return sizes;
}

TEST(BatchLimitTest, Batches_GrowOnlyWithinTheTarget) {
  EXPECT_EQ(BatchSizesAt(0, 0).back(), 1000u);
  const std::vector<size_t> slow = {1, 2, 4, 8, 16, 32, 64, 128, 64, 128, 64, 128};
  EXPECT_EQ(BatchSizesAt(0, 10), slow);
  EXPECT_EQ(BatchSizesAt(5000, 0).back(), 1000u) << "a fixed cost needs large batches";
}

TEST(BatchLimitTest, SmallBatchesOfAQuietInput_NeitherRaiseNorLowerTheLimit) {
  BatchLimit limit(1000, std::chrono::seconds(1));
  for (const size_t count : {1u, 2u, 4u, 1u, 3u, 1u}) limit.NoteSuccess(count, Duration(1));
  EXPECT_EQ(limit.records(), 8u);
}

}  // namespace
}  // namespace quorum::client
