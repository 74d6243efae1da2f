// A producer sends the batches of several partitions in one request of a stream. Each batch still
// has its own outcome, and no failure of a request is taken for more than it proves.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/waiter.h"
#include "client/producer.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"
#include "tests/client/producer_fixture.h"

namespace quorum::client {
namespace {

using Entry = v1::AppendBatchResponse::Partition;

constexpr uint32_t kPartitions = 3;
constexpr int64_t kOffsetOfCalls = 7;

// Commits each batch at 100 times its partition plus 100.
grpc::Status CommitEntries(grpc::ServerContext* /*context*/, const v1::AppendBatchRequest& request,
                           v1::AppendBatchResponse* response) {
  for (const v1::AppendBatchRequest::Topic& topic : request.topics()) {
    v1::AppendBatchResponse::Topic* answer = response->add_topics();
    for (const v1::AppendBatchRequest::Partition& batch : topic.partitions()) {
      Entry* entry = answer->add_partitions();
      entry->set_partition(batch.partition());
      entry->mutable_committed()->set_base_offset(int64_t{100} * (batch.partition() + 1));
    }
  }
  return grpc::Status::OK;
}

class GatheredAppendsTest : public ProducerTest {
 protected:
  void SetUp() override {
    node_.scripts_streams = true;
    node_.append.Always(CommitAt(kOffsetOfCalls));
    node_.append_stream.Always(CommitEntries);
    producer_ = std::make_unique<Producer>(*client_);
    // Only a partition that has committed shares a request.
    ASSERT_EQ(Round(), "7 7 7 ");
    calls_before_ = node_.append.requests().size();
    requests_before_ = node_.append_stream.requests().size();
  }

  // Appends to all partitions in one turn of the client's loop.
  void StartRound(Outcomes* outcomes) {
    Waiter<bool> started;
    client_->core()->loop.Post([&] {
      for (uint32_t index = 0; index < kPartitions; ++index) {
        producer_->Append({{"orders", index}, {RecordOf("v")}}, outcomes->Next());
      }
      started.Give(true);
    });
    started.Take();
  }

  // Returns the offset or the letter of each outcome.
  std::string Round() {
    Outcomes outcomes;
    StartRound(&outcomes);
    EXPECT_TRUE(producer_->Flush(std::chrono::seconds(60)));
    std::string told;
    for (uint32_t index = 0; index < kPartitions; ++index) {
      const AppendOutcome outcome = outcomes.At(index);
      const auto* committed = std::get_if<Committed>(&outcome);
      told += committed != nullptr ? std::to_string(committed->base_offset.value())
                                   : std::string(1, LetterOf(outcome));
      told += " ";
    }
    return told;
  }

  size_t Calls() { return node_.append.requests().size() - calls_before_; }
  size_t Requests() { return node_.append_stream.requests().size() - requests_before_; }

  std::unique_ptr<Producer> producer_;
  size_t calls_before_ = 0;
  size_t requests_before_ = 0;
};

TEST_F(GatheredAppendsTest, PartitionsShareOneRequest) {
  EXPECT_EQ(Round(), "100 200 300 ");
  EXPECT_EQ(Requests(), 1u);
  EXPECT_EQ(Calls(), 0u);
  const v1::AppendBatchRequest request = node_.append_stream.requests().back();
  EXPECT_TRUE(request.has_timeout());
  EXPECT_EQ(request.topics(0).partitions(2).records(0).value(), "v");
  EXPECT_GT(request.topics(0).partitions(2).producer().base_sequence(), 0);
}

TEST_F(GatheredAppendsTest, EachBatchHasItsOwnOutcome_AndIsRepeatedAloneWithItsStamp) {
  node_.append_stream.Then([](auto* context, const auto& request, v1::AppendBatchResponse* answer) {
    const grpc::Status status = CommitEntries(context, request, answer);
    *answer->mutable_topics(0)->mutable_partitions(0)->mutable_refused() =
        ToRpcStatus(AsRefused({google::rpc::INVALID_ARGUMENT, "RECORD_TOO_LARGE"}));
    *answer->mutable_topics(0)->mutable_partitions(1)->mutable_unknown() =
        ToRpcStatus({google::rpc::DEADLINE_EXCEEDED, "COMMIT_UNKNOWN"});
    return status;
  });
  EXPECT_EQ(Round(), "R 7 300 ");
  const auto first = node_.append_stream.requests().back().topics(0).partitions(1);
  const v1::AppendRequest again = node_.append.requests().back();
  EXPECT_EQ(again.producer().base_sequence(), first.producer().base_sequence());
  EXPECT_EQ(again.records(0).value(), "v");
  EXPECT_EQ(Round(), "7 200 300 ") << "a partition that has failed travels alone";
}

TEST_F(GatheredAppendsTest, AStreamThatTheNodeHasEnded_IsReplacedAtOnce) {
  node_.append_stream.Then(FailWith(AsRefused({google::rpc::RESOURCE_EXHAUSTED, "THROTTLED"})));
  EXPECT_EQ(Round(), "100 200 300 ");
  EXPECT_EQ(Requests(), 2u);
  EXPECT_EQ(Calls(), 0u);
}

TEST_F(GatheredAppendsTest, ANodeThatEndsEveryStream_GetsCalls) {
  node_.append_stream.Always(FailWith(AsRefused({google::rpc::RESOURCE_EXHAUSTED, "THROTTLED"})));
  EXPECT_EQ(Round(), "7 7 7 ");
  EXPECT_EQ(Requests(), 2u);
}

TEST_F(GatheredAppendsTest, AnInvalidRequest_RefusesOnlyTheBatchThatIsInvalid) {
  const FakeError invalid = AsRefused({google::rpc::INVALID_ARGUMENT, "INVALID_REQUEST"});
  node_.append_stream.Then(FailWith(invalid));
  node_.append.Always([invalid](auto* context, const v1::AppendRequest& request, auto* answer) {
    return request.partition() == 1 ? ToStatus(invalid)
                                    : CommitAt(kOffsetOfCalls)(context, request, answer);
  });
  EXPECT_EQ(Round(), "7 R 7 ");
}

TEST_F(GatheredAppendsTest, ABrokenStream_ProvesNothing) {
  node_.append_stream.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  node_.append.Always(FailWith(AsRefused({google::rpc::INVALID_ARGUMENT, "RECORD_TOO_LARGE"})));
  EXPECT_EQ(Round(), "U U U ");
}

TEST_F(GatheredAppendsTest, AnAnswerWithOtherPartitions_CommitsNothing) {
  node_.append_stream.Then([](auto* context, const auto& request, v1::AppendBatchResponse* answer) {
    const grpc::Status status = CommitEntries(context, request, answer);
    answer->mutable_topics(0)->mutable_partitions()->RemoveLast();
    return status;
  });
  EXPECT_THAT(Round(), testing::Not(testing::HasSubstr("00")));
}

TEST_F(GatheredAppendsTest, ARequestThatHangs_HoldsBackNoLaterOne_AndEndsUnknown) {
  node_.append_stream.Then([](auto* context, auto&&...) { return HangUntilCancelled(context); });
  node_.append_stream.Then([](auto* context, auto&&...) { return HangUntilCancelled(context); });
  Outcomes outcomes;
  for (uint32_t index = 0; index < 2; ++index) {
    producer_->Append({{"orders", index}, {RecordOf("v")}}, outcomes.Next());
    ASSERT_TRUE(node_.append_stream.Await(requests_before_ + index + 1));
  }
  EXPECT_EQ(LetterOf(producer_->AppendAndWait({{"orders", 2}, {RecordOf("v")}})), 'C');
  producer_->Close(Duration(0));
  EXPECT_EQ(outcomes.Letters(), "UU");
}

}  // namespace
}  // namespace quorum::client
