// Appends with a producer stamp or an expected offset: both reach the shard, and only a stamped
// batch is sent again after an unknown outcome.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/log/record_codec.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/append_fixture.h"

namespace quorum::frontend {
namespace {

shard::AppendResult RefusedFor(shard::AppendRefusal refusal) {
  shard::AppendResult result;
  result.refusal = refusal;
  result.producer_epoch = 9;
  result.expected_sequence = 41;
  result.committed_end = Offset(77);
  return result;
}

TEST_F(AppendTest, TheStampAndTheExpectedOffsetReachTheShard) {
  OnAppend(&one_, [](const shard::AppendCall& call) {
    EXPECT_EQ(call.draft.producer, (ProducerStamp{7, 1, 40}));
    EXPECT_EQ(call.expected_offset, Offset(5));
    shard::AppendResult result = Committed(5, 1);
    result.duplicate = true;
    call.done(result);
  });
  v1::AppendRequest request = StampedRequest();
  request.set_expected_offset(5);
  ASSERT_TRUE(Append(request).ok());
  EXPECT_TRUE(response_.duplicate());
  EXPECT_EQ(response_.base_offset(), 5);
}

TEST_F(AppendTest, TheStampAndTheExpectedOffsetAreForwarded) {
  LeadAtTwo([](const shard::AppendCall& call) {
    EXPECT_EQ(call.draft.producer, (ProducerStamp{7, 1, 40}));
    EXPECT_EQ(call.expected_offset, Offset(5));
    shard::AppendResult result = Committed(5, 2);
    result.duplicate = true;
    call.done(result);
  });
  v1::AppendRequest request = StampedRequest();
  request.set_expected_offset(5);
  ASSERT_TRUE(Append(request).ok());
  EXPECT_TRUE(response_.duplicate());
}

TEST_F(AppendTest, ARefusalByTheLogHasItsReason) {
  struct Case {
    shard::AppendRefusal refusal;
    v1::ErrorReason reason;
    grpc::StatusCode code;
    const char* key;
    const char* value;
  };
  const Case cases[] = {
      {shard::AppendRefusal::kProducerFenced, v1::ERROR_REASON_PRODUCER_FENCED,
       grpc::StatusCode::FAILED_PRECONDITION, "producer_epoch", "9"},
      {shard::AppendRefusal::kOutOfOrderSequence, v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE,
       grpc::StatusCode::FAILED_PRECONDITION, "expected_sequence", "41"},
      {shard::AppendRefusal::kUnknownProducer, v1::ERROR_REASON_UNKNOWN_PRODUCER,
       grpc::StatusCode::FAILED_PRECONDITION, nullptr, nullptr},
      {shard::AppendRefusal::kOffsetMismatch, v1::ERROR_REASON_OFFSET_MISMATCH,
       grpc::StatusCode::ABORTED, "log_end", "77"},
  };
  for (const bool forwarded : {false, true}) {
    for (const Case& expected : cases) {
      const auto refuse = [&](const shard::AppendCall& call) {
        call.done(RefusedFor(expected.refusal));
      };
      if (forwarded) {
        LeadAtTwo(refuse);
      } else {
        OnAppend(&one_, refuse);
      }
      const grpc::Status status = Append(StampedRequest());
      EXPECT_EQ(status.error_code(), expected.code);
      ExpectRefused(status, expected.reason);
      if (expected.key == nullptr) continue;
      EXPECT_EQ(ErrorInfoOf(RpcStatusOf(status))->metadata().at(expected.key), expected.value);
    }
  }
}

TEST_F(AppendTest, ABatchOfAProducerIsSentAgainAfterAnUnknownOutcome) {
  std::atomic<int> appends{0};
  LeadAtTwo([&](const shard::AppendCall& call) {
    shard::AppendResult result = Committed(5, 2);
    if (++appends == 1) result.outcome = shard::AppendResult::Outcome::kUnknown;
    result.duplicate = true;
    call.done(result);
  });
  ASSERT_TRUE(Append(StampedRequest()).ok());
  EXPECT_EQ(appends.load(), 2);
  EXPECT_TRUE(response_.duplicate());
}

TEST_F(AppendTest, ABatchOfAProducerIsAlsoAppendedAgainOnTheSameNode) {
  std::atomic<int> appends{0};
  OnAppend(&one_, [&](const shard::AppendCall& call) {
    shard::AppendResult result = Committed(5, 1);
    if (++appends == 1) result.outcome = shard::AppendResult::Outcome::kUnknown;
    call.done(result);
  });
  ASSERT_TRUE(Append(StampedRequest()).ok());
  EXPECT_EQ(appends.load(), 2);
}

// The first attempt may be in the log, even though the second one is refused.
TEST_F(AppendTest, AfterAnUnknownOutcomeARefusalProvesNothing) {
  std::atomic<int> appends{0};
  LeadAtTwo([&](const shard::AppendCall& call) {
    shard::AppendResult result = Committed(5, 2);
    result.outcome = shard::AppendResult::Outcome::kUnknown;
    if (++appends > 1) result = RefusedFor(shard::AppendRefusal::kProducerFenced);
    call.done(result);
  });
  ExpectUnknown(Append(StampedRequest()));
  EXPECT_EQ(appends.load(), 2);
}

TEST_F(AppendTest, AfterAnUnknownOutcomeAMissingLeaderProvesNothing) {
  std::atomic<int> appends{0};
  LeadAtTwo([&](const shard::AppendCall& call) {
    shard::AppendResult result = NotLeaderResult(0);
    if (++appends == 1) result.outcome = shard::AppendResult::Outcome::kUnknown;
    call.done(result);
  });
  v1::AppendRequest request = StampedRequest();
  request.mutable_timeout()->set_seconds(2);
  ExpectUnknown(Append(request));
  EXPECT_GT(appends.load(), 1);
}

TEST_F(AppendTest, IfForwardingIsForbiddenNothingIsRepeated) {
  std::atomic<int> appends{0};
  OnAppend(&one_, [&](const shard::AppendCall& call) {
    shard::AppendResult result = Committed(5, 1);
    result.outcome = shard::AppendResult::Outcome::kUnknown;
    ++appends;
    call.done(result);
  });
  v1::AppendRequest request = StampedRequest();
  request.set_no_forward(true);
  ExpectUnknown(Append(request));
  request.set_no_forward(false);
  request.set_forwarded_by(2);
  ExpectUnknown(Append(request));
  EXPECT_EQ(appends.load(), 2);
}

}  // namespace
}  // namespace quorum::frontend
