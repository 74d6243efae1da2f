// The parts of Consume that need no cluster. tests/faults runs the whole call.

#include "client/consume.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/time.h"
#include "client/cpp/calls/waiter.h"
#include "client/cpp/consume/consume_lanes.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"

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

// A batch of partition 0 with one record. Its ack is "TOKEN.OFFSET".
void AddConsumedBatch(int64_t token, int64_t offset, v1::ConsumeResponse* response) {
  v1::ConsumeResponse::Batch& batch = *response->add_batches();
  batch.set_token(token);
  batch.set_ack(absl::StrCat(token, ".", offset));
  v1::RecordBatch& records = *batch.add_record_batches();
  records.set_base_offset(offset);
  records.add_records();
}

class ConsumeLanesTest : public testing::Test {
 protected:
  struct SetClock : Clock {
    MonoTime Now() const override { return MonoTime() + std::chrono::seconds(seconds.load()); }
    int64_t WallTimeMs() const override { return 0; }
    std::atomic<int> seconds{0};
  };

  ~ConsumeLanesTest() override {
    lanes_.Close();
    while (!lanes_.AwaitEnd(std::chrono::seconds(1))) {
    }
    lanes_.Join();
  }

  // Passes the batches 1 and 2 of the grant 5, and waits until the first one runs.
  void BeginTwoBatches() {
    v1::ConsumeResponse response;
    for (const int64_t offset : {1, 2}) AddConsumedBatch(5, offset, &response);
    Accept(response);
    began_.Take();
  }

  // Each response brings a lease of 9 s.
  void Accept(v1::ConsumeResponse response) {
    ASSERT_FALSE(lanes_.Accept(response, clock_.Now() + std::chrono::seconds(9)).has_value());
  }

  // Lets the handler succeed, and returns the next first request.
  v1::ConsumeRequest FinishBatch() {
    may_return_.Give(true);
    answered_.Take();
    return FirstRequest();
  }

  v1::ConsumeRequest FirstRequest() {
    v1::ConsumeRequest request;
    lanes_.TakeAnswers(/*is_first=*/true, &request);
    return request;
  }

  std::optional<Error> Handle(const Batch& batch) {
    ++calls_;
    began_.Give(true);
    may_return_.Take();
    last_state_ = batch.state();
    return std::nullopt;
  }

  SetClock clock_;
  MemberWaits waits_;
  Waiter<bool> began_, may_return_, answered_;
  std::atomic<int> calls_{0};
  std::atomic<Shard::State> last_state_{Shard::State::kOwned};
  ConsumeLanes lanes_{
      clock_,
      waits_,
      {"orders", "billing", "m", [this](const Batch& batch) { return Handle(batch); },
       [this] { answered_.Give(true); }, [](uint32_t, const Error&) {}}};
};

TEST_F(ConsumeLanesTest, LateLease_HidesNoGapAndTheSuccessIsReturned) {
  BeginTwoBatches();
  clock_.seconds = 9;
  Accept({});
  EXPECT_THAT(FirstRequest().running(), ElementsAre("5.1", "5.2"));
  const v1::ConsumeRequest request = FinishBatch();
  EXPECT_EQ(last_state_.load(), Shard::State::kLost);
  EXPECT_THAT(request.returned(), ElementsAre("5.1"));
  EXPECT_EQ(request.acks_size() + request.running_size(), 0);
}

TEST_F(ConsumeLanesTest, Stop_ReturnsTheWaitingBatchOnlyAfterTheRunningOne) {
  BeginTwoBatches();
  lanes_.Stop();
  EXPECT_EQ(FirstRequest().returned_size(), 0);
  const v1::ConsumeRequest request = FinishBatch();
  EXPECT_THAT(request.acks(), ElementsAre("5.1"));
  EXPECT_THAT(request.returned(), ElementsAre("5.2"));
  EXPECT_EQ(calls_.load(), 1);
}

TEST_F(ConsumeLanesTest, NewGrant_DropsTheOldBatchesAndTheOldResult) {
  BeginTwoBatches();
  v1::ConsumeResponse response;
  response.add_lost()->set_token(5);
  AddConsumedBatch(6, 1, &response);
  Accept(response);
  EXPECT_THAT(FirstRequest().running(), ElementsAre("6.1"));
  EXPECT_THAT(FinishBatch().acks(), ElementsAre("6.1"));
  EXPECT_EQ(calls_.load(), 2);
}

std::optional<Error> ConsumeUntilEnd(const FakeNode& node, const BatchHandler& handler) {
  ClientOptions client;
  client.bootstrap = {node.address()};
  ConsumeOptions options;
  options.until_end = true;
  return Consume(QuorumClient(client), "orders", "billing", options, handler);
}

TEST(ConsumeTest, NewStream_RepeatsTheAnswersAndAFailureWithoutAProblemIsTheResult) {
  FakeNode node;
  node.consume.Then([](auto*, const v1::ConsumeRequest& first, ConsumeStream stream) {
    v1::ConsumeResponse response;
    response.set_resume_token("token");
    response.mutable_lease()->set_number(first.number());
    response.mutable_lease()->mutable_valid_for()->set_seconds(3600);
    for (const int64_t offset : {1, 2, 3}) AddConsumedBatch(5, offset, &response);
    stream->Write(response);
    for (v1::ConsumeRequest next; stream->Read(&next) && next.failed().empty();) stream->Write({});
    return grpc::Status(grpc::StatusCode::UNAVAILABLE, "");
  });
  node.consume.Always([](auto...) { return grpc::Status::OK; });
  const auto error = ConsumeUntilEnd(node, [](const Batch& batch) -> std::optional<Error> {
    if (batch.records()[0].offset == Offset(1)) return std::nullopt;
    return ClientError(google::rpc::DATA_LOSS, "declined");
  });
  EXPECT_EQ(
      error.value().ToString(),
      "DATA_LOSS: consume orders:0 in group billing: the handler failed on offset 2: declined");
  const v1::ConsumeRequest resumed = node.consume.requests().back();
  EXPECT_EQ(resumed.resume_token(), "token");
  EXPECT_THAT(resumed.acks(), ElementsAre("5.1"));
  ASSERT_EQ(resumed.failed_size(), 1);
  EXPECT_EQ(resumed.failed(0).ack(), "5.2");
  EXPECT_FALSE(resumed.leased());
}

TEST(ConsumeTest, NodeWithoutConsume_FailsWithAdvice) {
  FakeNode node;
  const auto error = ConsumeUntilEnd(node, [](const Batch&) { return std::optional<Error>(); });
  EXPECT_THAT(error.value().message, HasSubstr("upgrade the nodes"));
}

}  // namespace
}  // namespace quorum::client
