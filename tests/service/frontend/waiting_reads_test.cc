// WaitingReads: which reads share a call, when they go out, and who gets an answer.

#include "service/frontend/read/waiting_reads.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <vector>

namespace quorum::transport {
namespace {

class WaitingReadsTest : public testing::Test {
 protected:
  using Tickets = std::vector<uint64_t>;

  static MonoTime Ms(int64_t ms) { return MonoTime(std::chrono::milliseconds(ms)); }

  static shard::ReadCall CallAt(int64_t offset, int64_t deadline_ms) {
    shard::ReadCall call;
    call.from = Offset(offset);
    call.position = {call.from, Epoch(3)};
    call.seen_high_watermark = call.from;
    call.seen_epoch = Epoch(3);
    call.deadline = Ms(deadline_ms);
    return call;
  }

  static shard::ReadResult Exposing(int64_t offset) {
    shard::ReadResult result;
    result.exposed = Offset(offset);
    result.hint.epoch = Epoch(3);
    return result;
  }

  // The reads get the tickets 1, 2, 3 and so on.
  void Add(const shard::ReadCall& call, int64_t now_ms = 0) {
    reads_.Add(call, {nullptr, ++last_ticket_, nullptr}, Ms(now_ms));
  }

  Tickets Answer(const shard::ReadCall& call, const shard::ReadResult& result, int64_t now_ms) {
    const WaitingReads::Answered answered = reads_.Answer(call, result, Ms(now_ms));
    messages_ = answered.messages;
    Tickets tickets;
    for (const TailWaiter& waiter : answered.waiters) tickets.push_back(waiter.ticket);
    return tickets;
  }

  WaitingReads reads_;
  uint64_t last_ticket_ = 0;
  size_t messages_ = 0;
};

TEST_F(WaitingReadsTest, EqualReadsShareOneCall) {
  for (int i = 0; i < 3; ++i) Add(CallAt(7, 2'000 + i));
  const auto calls = reads_.TakeCalls();
  ASSERT_EQ(calls.size(), 1u);
  EXPECT_EQ(Answer(calls[0], Exposing(9), 10), (Tickets{1, 2, 3}));
  EXPECT_EQ(messages_, 3u);
  EXPECT_TRUE(reads_.TakeCalls().empty());
}

TEST_F(WaitingReadsTest, ReadsThatMayGetDifferentAnswersDoNotShare) {
  std::vector<shard::ReadCall> asked(6, CallAt(7, 2'000));
  asked[1].from = Offset(8);
  asked[2].continues = true;
  asked[3].position.epoch = Epoch(2);
  asked[4].seen_high_watermark = Offset(6);
  asked[5].seen_epoch = Epoch(2);
  for (const shard::ReadCall& call : asked) Add(call);
  const auto calls = reads_.TakeCalls();
  ASSERT_EQ(calls.size(), asked.size());
  for (size_t i = 0; i < calls.size(); ++i) {
    EXPECT_EQ(Answer(calls[i], Exposing(9), 10), Tickets{i + 1});
  }
}

TEST_F(WaitingReadsTest, ADeadlineWakesOnlyItsOwnTail) {
  Add(CallAt(7, 100));
  Add(CallAt(7, 2'000));
  Add(CallAt(7, 900));
  EXPECT_EQ(Answer(reads_.TakeCalls().at(0), Exposing(7), 100), Tickets{1});
  EXPECT_EQ(messages_, 0u);
  const auto calls = reads_.TakeCalls();
  ASSERT_EQ(calls.size(), 1u);
  EXPECT_EQ(calls[0].deadline, Ms(900));
  EXPECT_EQ(Answer(calls[0], Exposing(7), 2'000), (Tickets{3, 2}));
  EXPECT_TRUE(reads_.TakeCalls().empty());
}

TEST_F(WaitingReadsTest, EveryKindOfNewsWakesAll) {
  std::vector<shard::ReadResult> news(4, Exposing(7));
  news[0].exposed = Offset(8);
  news[1].hint.epoch = Epoch(4);
  news[2].error = raft::RaftError::kUnknownTopicOrPartition;
  news[3].below_log_start = true;
  for (const shard::ReadResult& result : news) {
    Add(CallAt(7, 100));
    Add(CallAt(7, 2'000));
    EXPECT_EQ(Answer(reads_.TakeCalls().at(0), result, 10).size(), 2u);
  }
}

TEST_F(WaitingReadsTest, AnEarlierDeadlineGetsItsOwnCall_AndNobodyIsAnsweredTwice) {
  Add(CallAt(7, 2'000));
  Add(CallAt(7, 100));
  const auto calls = reads_.TakeCalls();
  ASSERT_EQ(calls.size(), 2u);
  EXPECT_EQ(calls[1].deadline, Ms(100));
  EXPECT_EQ(Answer(calls[0], Exposing(9), 10), (Tickets{2, 1}));
  EXPECT_EQ(Answer(calls[1], Exposing(9), 10), Tickets{});
}

TEST_F(WaitingReadsTest, PausedReadsGoOutTogether) {
  reads_.PauseUntil(Ms(200));
  Add(CallAt(7, 2'010), 10);
  Add(CallAt(8, 2'020), 20);
  Add(CallAt(7, 2'005), 30);
  reads_.PauseUntil(Ms(150));
  EXPECT_EQ(reads_.next_release(), Ms(200));
  reads_.Release(Ms(199));
  EXPECT_TRUE(reads_.TakeCalls().empty());
  reads_.Release(Ms(200));
  const auto calls = reads_.TakeCalls();
  ASSERT_EQ(calls.size(), 2u);
  EXPECT_EQ(reads_.next_release(), kNever);
  EXPECT_EQ(Answer(calls[0], Exposing(9), 201), (Tickets{3, 1}));
  EXPECT_EQ(messages_, 2u);
}

TEST_F(WaitingReadsTest, APauseDoesNotHoldAReadBeyondItsDeadline) {
  reads_.PauseUntil(Ms(400));
  Add(CallAt(7, 2'000));
  Add(CallAt(7, 110));
  Add(CallAt(7, 130));
  EXPECT_EQ(reads_.next_release(), Ms(100));
  reads_.Release(Ms(100));
  const auto calls = reads_.TakeCalls();
  ASSERT_EQ(calls.size(), 1u);
  EXPECT_EQ(Answer(calls[0], Exposing(9), 101), (Tickets{2, 3}));
  // Otherwise these two could lengthen the pause of the first again and again.
  EXPECT_EQ(messages_, 0u);
  EXPECT_EQ(reads_.next_release(), Ms(400));
}

}  // namespace
}  // namespace quorum::transport
