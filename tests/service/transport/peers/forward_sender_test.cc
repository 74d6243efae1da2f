// The sending end of Forward, against streams whose other end the test plays.

#include "service/transport/runtime/forward_sender.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "quorum/v1/node.pb.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"
#include "service/transport/runtime/forward_methods.h"
#include "tests/service/transport/common/fakes.h"

namespace quorum::transport {
namespace {

class ForwardSenderTest : public testing::Test {
 protected:
  static constexpr char kWrite[] = "/quorum.v1.KeyService/Txn";
  static constexpr char kRead[] = "/quorum.v1.LogService/ListOffsets";

  struct Wire final : PeerStream {
    bool Start(Hooks given) override {
      if (starts) hooks = std::move(given);
      return starts;
    }
    void Write(grpc::ByteBuffer message) override {
      if (has_ended) return;
      bytes += message.Length();
      EXPECT_TRUE(grpc::SerializationTraits<v1::ForwardRequest>::Deserialize(
                      &message, &messages.emplace_back())
                      .ok());
    }
    void CloseWrites() override { closed.Set(); }
    void Read() override {}
    void Cancel() override { cancelled.Set(); }

    void Answer(uint64_t id, const std::string& text) const {
      v1::ForwardResponse response;
      response.add_answers()->set_id(id);
      response.mutable_answers(0)->set_response(text);
      hooks.on_message(Serialized(response));
    }
    void End(const grpc::Status& status) {
      if (std::exchange(has_ended, true) || !starts) return;
      std::exchange(hooks, {}).on_end(status);
    }

    bool starts = true;
    bool has_ended = false;
    Hooks hooks;
    std::vector<v1::ForwardRequest> messages;
    size_t bytes = 0;
    Latch closed;
    Latch cancelled;
  };

  ~ForwardSenderTest() override {
    OnPoller([this] {
      for (const auto& wire : wires_) wire->End(grpc::Status::CANCELLED);
    });
    for (const auto& answer : answers_) EXPECT_TRUE(answer.has_value());
  }

  // Returns when the poller has run `run`, and the flushes that it has caused.
  void OnPoller(const std::function<void()>& run) {
    Latch done;
    poller_.RunAfter(Duration::zero(), [&] {
      run();
      poller_.RunWhenIdle([&] { done.Set(); });
    });
    ASSERT_TRUE(done.Wait());
  }

  // On the poller.
  std::optional<PeerAnswer>& Call(const char* path, size_t bytes = 10,
                                  Duration timeout = std::chrono::hours(1)) {
    std::optional<PeerAnswer>& answer = answers_.emplace_back();
    const grpc::Slice request(std::string(bytes, 'r'));
    const auto new_stream = [this](Poller&) {
      wires_.emplace_back(std::make_shared<Wire>())->starts = starts_;
      return wires_.back();
    };
    sender_.Call(new_stream, path, "token:a", grpc::ByteBuffer(&request, 1), timeout,
                 [&answer](PeerAnswer given) {
                   EXPECT_FALSE(answer.has_value()) << "a call has ended twice";
                   answer = std::move(given);
                 });
    return answer;
  }

  std::string TextOf(size_t call) {
    const grpc::Slice text = Flattened(answers_.at(call).value().message);
    return {text.begin(), text.end()};
  }
  const grpc::Status& StatusOfCall(size_t call) { return answers_.at(call).value().status; }

  static grpc::Status Refusal(v1::ErrorReason reason) {
    return CallError(reason, "no").Refused().ToGrpc();
  }

  Poller& poller_ = *Poller::All().front();
  ForwardSender sender_;
  bool starts_ = true;
  std::vector<std::shared_ptr<Wire>> wires_;
  std::deque<std::optional<PeerAnswer>> answers_;
};

TEST_F(ForwardSenderTest, TheCallsOfOneTurnShareAMessageAndAreAnsweredInAnyOrder) {
  OnPoller([&] {
    Call(kWrite);
    Call(kRead);
  });
  ASSERT_EQ(wires_.size(), 1u);
  ASSERT_EQ(wires_[0]->messages.size(), 1u);
  const auto& calls = wires_[0]->messages[0].calls();
  ASSERT_EQ(calls.size(), 2);
  EXPECT_EQ(calls[0].method(), v1::ForwardRequest::METHOD_TXN);
  EXPECT_EQ(calls[0].principal(), "token:a");
  EXPECT_EQ(calls[1].method(), v1::ForwardRequest::METHOD_LIST_OFFSETS);
  OnPoller([&] { wires_[0]->Answer(calls[1].id(), "second"); });
  EXPECT_FALSE(answers_[0].has_value());
  OnPoller([&] { wires_[0]->Answer(calls[0].id(), "first"); });
  EXPECT_EQ(TextOf(0), "first");
  EXPECT_EQ(TextOf(1), "second");
}

TEST_F(ForwardSenderTest, NoCallWaitsForAnAnswerOrForTheWindowOfItsStream) {
  for (size_t bytes = 1; bytes <= kCarriedRequestBytesMax; bytes += 41) {
    OnPoller([&] { Call(kWrite, bytes); });
  }
  OnPoller([&] {
    for (int i = 0; i < 1'000; ++i) Call(kRead, 1);
  });
  size_t sent = 0;
  for (const auto& wire : wires_) {
    size_t calls = 0;
    for (const v1::ForwardRequest& message : wire->messages)
      calls += static_cast<size_t>(message.calls_size());
    constexpr size_t kMessageHeaderBytes = 5;
    EXPECT_LE(wire->bytes + kMessageHeaderBytes * wire->messages.size(), kStreamWindowBytes);
    EXPECT_LE(calls, kCarriedCallsPerStream);
    EXPECT_TRUE(wire->closed.Wait());
    sent += calls;
  }
  EXPECT_EQ(sent, answers_.size());
}

TEST_F(ForwardSenderTest, ABrokenStreamLeavesSentCallsUnknownAndRefusesTheOthers) {
  OnPoller([&] { Call(kWrite); });
  OnPoller([&] {
    Call(kWrite);
    for (const auto& wire : wires_) wire->End({grpc::StatusCode::CANCELLED, "broken"});
  });
  EXPECT_EQ(StatusOfCall(0).error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_EQ(StatusOfCall(0).error_details(), "");
  EXPECT_TRUE(IsRefused(RpcStatusOf(StatusOfCall(1))));
  // Neither call is sent again.
  OnPoller([&] { Call(kRead); });
  ASSERT_EQ(wires_.back()->messages.size(), 1u);
  EXPECT_EQ(wires_.back()->messages[0].calls().size(), 1);
}

TEST_F(ForwardSenderTest, OnlyTheRefusalOfAnOpeningIsPassedOn) {
  OnPoller([&] { Call(kWrite); });
  OnPoller([&] {
    wires_[0]->End(Refusal(v1::ERROR_REASON_WRONG_PORT));
    Call(kWrite);
    Call(kWrite);
  });
  EXPECT_TRUE(HasReason(RpcStatusOf(StatusOfCall(0)), v1::ERROR_REASON_WRONG_PORT));
  OnPoller([&] {
    wires_[1]->Answer(0, "done");
    wires_[1]->End(Refusal(v1::ERROR_REASON_SHUTTING_DOWN));
  });
  EXPECT_EQ(StatusOfCall(2).error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_EQ(StatusOfCall(2).error_details(), "");
}

TEST_F(ForwardSenderTest, CallsToASilentNodeEndAtTheirOwnDeadlines) {
  OnPoller([&] {
    Call(kWrite, 10, Duration::zero());
    Call(kWrite, 10, std::chrono::hours(1));
  });
  ASSERT_EQ(wires_[0]->messages.at(0).calls().size(), 1) << "an expired call was sent";
  ASSERT_TRUE(wires_[0]->closed.Wait());
  OnPoller([&] { Call(kWrite, 10, std::chrono::milliseconds(300)); });
  ASSERT_TRUE(wires_.at(1)->cancelled.Wait());
  OnPoller([&] { wires_[1]->Answer(0, "late"); });
  EXPECT_EQ(StatusOfCall(0).error_code(), grpc::StatusCode::DEADLINE_EXCEEDED);
  EXPECT_FALSE(answers_[1].has_value());
  EXPECT_EQ(StatusOfCall(2).error_code(), grpc::StatusCode::DEADLINE_EXCEEDED);
}

TEST_F(ForwardSenderTest, WritesAreBoundedAndCrowdOutNoRead) {
  for (const size_t bytes : {size_t{1}, kCarriedRequestBytesMax}) {
    OnPoller([&] {
      size_t taken = 0;
      while (!Call(kWrite, bytes).has_value()) ASSERT_LE(++taken, ForwardSender::kOpenWritesMax);
      const size_t room =
          std::min(ForwardSender::kOpenWritesMax, ForwardSender::kOpenWriteBytesMax / bytes);
      EXPECT_LE(taken, room);
      EXPECT_GE(taken, room * 9 / 10);
      const google::rpc::Status refusal = RpcStatusOf(answers_.back()->status);
      EXPECT_TRUE(IsRefused(refusal));
      EXPECT_EQ(MetadataText(refusal, "cause"), "forward_queue");
      EXPECT_FALSE(Call(kRead).has_value());
      for (const auto& wire : wires_) wire->End(grpc::Status::CANCELLED);
    });
  }
}

TEST_F(ForwardSenderTest, AStoppingNodeSendsNothing) {
  starts_ = false;
  OnPoller([&] { Call(kWrite); });
  EXPECT_EQ(StatusOfCall(0).error_code(), grpc::StatusCode::CANCELLED);
  EXPECT_TRUE(wires_[0]->messages.empty());
}

TEST_F(ForwardSenderTest, EachCallEndsOnceWhateverTheOtherEndSays) {
  Prng prng(125);
  for (int round = 0; round < 300; ++round) {
    OnPoller([&] {
      for (int i = 0; i < 4; ++i) Call(kWrite);
    });
    v1::ForwardResponse response;
    for (int i = 0; i < 6; ++i) {
      v1::ForwardResponse::Answer& answer = *response.add_answers();
      answer.set_id(prng.Below(4) == 0 ? prng.Next() : prng.Below(6));
      answer.set_code(static_cast<int32_t>(prng.Below(24)) - 3);
    }
    std::string bytes = response.SerializeAsString();
    if (round % 2 == 1) bytes[prng.Below(bytes.size())] = static_cast<char>(prng.Next());
    OnPoller([&] {
      const grpc::Slice slice(bytes);
      wires_.back()->hooks.on_message(grpc::ByteBuffer(&slice, 1));
      wires_.back()->End(grpc::Status::OK);
    });
  }
  for (size_t i = 0; i < answers_.size(); ++i) {
    EXPECT_LE(StatusOfCall(i).error_code(), grpc::StatusCode::UNAUTHENTICATED);
  }
}

}  // namespace
}  // namespace quorum::transport
