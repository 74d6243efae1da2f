// Open loops against a backlog whose handler takes a fixed time.

#include "service/transport/runtime/call_backlog.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/rpc/call_error.h"

namespace quorum::transport {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kCallCost = milliseconds(1);
// The time from a call's start to its answer.
constexpr Duration kAnswerTime = milliseconds(200);
constexpr size_t kAmple = 1'000'000;

class BacklogTest : public testing::Test, public Clock {
 protected:
  class Call final : public ServerCall {
   public:
    Call(const Clock& clock, MonoTime deadline) : clock_(clock), deadline_(deadline) {}

    Duration remaining() const override {
      return deadline_ == kNever ? Duration::max() : deadline_ - clock_.Now();
    }
    bool IsCancelled() const override { return remaining() <= Duration::zero(); }
    void Finish(const grpc::Status& status) override { Close(nullptr, status); }
    void Close(grpc::ByteBuffer*, const grpc::Status& status) override {
      EXPECT_FALSE(std::exchange(end, status).has_value());
    }

    std::optional<absl::string_view> Header(absl::string_view) const override { return {}; }
    size_t HeaderCount(absl::string_view) const override { return 0; }
    const CallOrigin& origin() const override { return origin_; }
    std::string RemoteAddress() const override { return connection; }
    bool IsStopping() const override { return false; }
    void AddTrailer(const char*, const std::string&) override {}
    void Keep(std::shared_ptr<void>) override {}
    void Bind(Reactor*) override {}
    void Read(grpc::ByteBuffer*) override {}
    void Write(grpc::ByteBuffer*) override {}
    void WriteAndRead(grpc::ByteBuffer*, grpc::ByteBuffer*) override {}
    void Cancel() override {}
    void Hold() override {}
    void Release() override {}

    std::string connection;
    Duration in_socket{};
    std::optional<grpc::Status> end;
    bool ended_on_arrival = false;

   private:
    const Clock& clock_;
    const MonoTime deadline_;
    const CallOrigin origin_;
  };

  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override { return 0; }

  // Calls arrive `gap` apart. Returns when all have ended.
  void Offer(size_t count, Duration gap, std::optional<Duration> timeout, size_t calls_max) {
    bool has_turn = false;
    CallBacklog backlog(*this, calls_max, [&] { EXPECT_FALSE(std::exchange(has_turn, true)); });
    MonoTime due = now_;
    for (size_t added = 0; added < count || has_turn;) {
      if (!has_turn) now_ = std::max(now_, due);
      for (const MonoTime read_at = now_; added < count && due <= read_at; ++added, due += gap) {
        // A request has only its timeout, so the server misses the time in the socket.
        Call& call = calls_.emplace_back(*this, timeout.has_value() ? now_ + *timeout : kNever);
        call.in_socket = now_ - due;
        backlog.Add(call, handler_, CallLoad::kOrdinary);
        call.ended_on_arrival = call.end.has_value();
        const size_t open = calls_.size() - FirstOpen();
        open_max_ = std::max(open_max_, open);
      }
      const size_t first = FirstOpen();
      if (std::exchange(has_turn, false)) backlog.Turn();
      size_t ended = 0;
      for (size_t i = first; i < FirstOpen(); ++i) ended += !calls_[i].ended_on_arrival;
      turn_max_ = std::max(turn_max_, ended);
    }
    EXPECT_EQ(FirstOpen(), calls_.size());
  }

  // Calls with a timeout of 2 s arrive at twice the rate of the handler, until refusals have begun.
  void Overload(CallBacklog* backlog) {
    for (const MonoTime end = now_ + seconds(8); now_ < end; backlog->Turn()) {
      for (int i = 0; i < 2 * CallBacklog::kCallsPerTurn; ++i) Add(backlog, seconds(2));
    }
    ASSERT_GT(RefusalsFrom(0), 0u);
  }

  Call& Add(CallBacklog* backlog, Duration timeout) {
    Call& call = calls_.emplace_back(*this, now_ + timeout);
    backlog->Add(call, handler_, CallLoad::kOrdinary);
    return call;
  }

  void Drain(CallBacklog* backlog) {
    while (FirstOpen() < calls_.size()) backlog->Turn();
  }

  size_t RefusalsFrom(size_t first) const {
    size_t refusals = 0;
    for (size_t i = first; i < calls_.size(); ++i) {
      refusals += calls_[i].end.has_value() && !calls_[i].end->ok();
    }
    return refusals;
  }

  size_t FirstOpen() {
    while (ended_ < calls_.size() && calls_[ended_].end.has_value()) ++ended_;
    return ended_;
  }

  const MonoTime start_ = MonoTime(std::chrono::hours(1));
  MonoTime now_ = start_;
  std::deque<Call> calls_;
  size_t ended_ = 0;
  size_t open_max_ = 0;
  size_t turn_max_ = 0;
  size_t timely_ = 0;
  const CallHandler handler_ = [this](ServerCall& call) {
    EXPECT_EQ(&call, &calls_.at(FirstOpen())) << "a call has overtaken another";
    now_ += kCallCost;
    timely_ += call.remaining() > calls_.at(FirstOpen()).in_socket + kAnswerTime;
    call.Close(nullptr, grpc::Status::OK);
  };
};

TEST_F(BacklogTest, AnOverloadKeepsTheRateOfTimelyAnswers) {
  for (const Duration timeout : {seconds(1), seconds(5)}) {
    for (const int percent : {110, 150, 300}) {
      calls_.clear();
      ended_ = open_max_ = timely_ = 0;
      const size_t capacity = static_cast<size_t>(10 * timeout / kCallCost);
      Offer(capacity * static_cast<size_t>(percent) / 100, kCallCost * 100 / percent, timeout,
            kAmple);
      EXPECT_GE(timely_, capacity * 9 / 10) << percent << " %";
    }
  }
}

TEST_F(BacklogTest, ALastingSurplusIsRefusedOnArrival) {
  Offer(60'000, kCallCost * 2 / 3, seconds(2), kAmple);
  const size_t first = calls_.size() / 2;
  EXPECT_GT(RefusalsFrom(first), 9'000u);
  for (size_t i = first; i < calls_.size(); ++i) {
    ASSERT_TRUE(calls_[i].end->ok() || calls_[i].ended_on_arrival) << i;
  }
}

TEST_F(BacklogTest, APatientCallIsServedBesideAnOverloadOfHastyOnes) {
  CallBacklog backlog(*this, kAmple, [] {});
  Overload(&backlog);
  std::vector<const Call*> patient;
  for (const MonoTime end = now_ + seconds(30); now_ < end; backlog.Turn()) {
    for (int i = 0; i < 2 * CallBacklog::kCallsPerTurn; ++i) Add(&backlog, seconds(2));
    patient.push_back(&Add(&backlog, seconds(10)));
  }
  Drain(&backlog);
  for (const Call* call : patient) ASSERT_TRUE(call->end->ok());
}

TEST_F(BacklogTest, ABurstAfterAnOverloadLosesNoCall) {
  CallBacklog backlog(*this, kAmple, [] {});
  Overload(&backlog);
  Drain(&backlog);
  now_ += milliseconds(250);
  const size_t first = calls_.size();
  for (; calls_.size() < first + 2'600; backlog.Turn()) {
    for (int i = 0; i < 2 * CallBacklog::kCallsPerTurn; ++i) Add(&backlog, seconds(2));
  }
  Drain(&backlog);
  EXPECT_EQ(RefusalsFrom(first), 0u);
}

TEST_F(BacklogTest, HastyCallsInAShortSteadyQueueGetNoOtherRefused) {
  CallBacklog backlog(*this, kAmple, [] {});
  std::vector<const Call*> patient;
  for (int turn = 0; turn < 1'000; ++turn, backlog.Turn()) {
    for (int i = 0; turn == 500 && i < 100; ++i) Add(&backlog, milliseconds(50));
    while (calls_.size() - FirstOpen() < 150) patient.push_back(&Add(&backlog, seconds(2)));
  }
  Drain(&backlog);
  for (const Call* call : patient) ASSERT_TRUE(call->end->ok());
}

TEST_F(BacklogTest, BurstsWithPausesDoNotProlongAnOverload) {
  CallBacklog backlog(*this, kAmple, [] {});
  Overload(&backlog);
  Drain(&backlog);
  const size_t first = calls_.size();
  for (int burst = 0; burst < 100; ++burst) {
    now_ += milliseconds(65);
    for (int i = 0; i < 150; ++i) Add(&backlog, seconds(2));
    for (int turn = 0; turn < 3; ++turn) backlog.Turn();
    Add(&backlog, seconds(2));
    Drain(&backlog);
  }
  EXPECT_EQ(RefusalsFrom(first), 0u);
}

TEST_F(BacklogTest, TheStopsOfACpuLimitCauseNoRefusal) {
  CallBacklog backlog(*this, kAmple, [] {});
  for (int period = 0; period < 1'000; ++period) {
    // The node is stopped while calls wait.
    for (int i = 0; i < 40; ++i) Add(&backlog, milliseconds(500));
    now_ += milliseconds(75);
    backlog.Turn();
    for (int i = 0; i < 10; ++i) Add(&backlog, milliseconds(500));
    backlog.Turn();
  }
  Drain(&backlog);
  EXPECT_EQ(RefusalsFrom(0), 0u);
}

TEST_F(BacklogTest, AnOverloadThatFillsTheBacklogKeepsTheRateOfTimelyAnswers) {
  Offer(45'000, kCallCost * 2 / 3, seconds(1), 100);
  EXPECT_GE(timely_, 27'000u);
}

TEST_F(BacklogTest, AFullBacklogStaysBoundedAndRefusesNothingWithinATimeout) {
  Offer(30'000, kCallCost * 10 / 11, seconds(31), 100);
  EXPECT_LE(open_max_, 100u);
  EXPECT_EQ(RefusalsFrom(0), 0u);
}

TEST_F(BacklogTest, CallsWithoutADeadlineOutvoteAFewLateOnes) {
  CallBacklog backlog(*this, kAmple, [] {});
  while (calls_.size() < 60'000) {
    while (calls_.size() - FirstOpen() < 2'000) {
      const MonoTime deadline = calls_.size() % 100 == 0 ? now_ + milliseconds(2'500) : kNever;
      backlog.Add(calls_.emplace_back(*this, deadline), handler_, CallLoad::kOrdinary);
    }
    backlog.Turn();
  }
  for (size_t i = 0; i < FirstOpen(); ++i) ASSERT_TRUE(calls_[i].end->ok()) << i;
}

TEST_F(BacklogTest, EachConnectionStartsAFewUrgentCallsBetweenTwoTurns) {
  bool has_turn = false;
  CallBacklog backlog(*this, kAmple, [&] { EXPECT_FALSE(std::exchange(has_turn, true)); });
  const CallHandler handler = [](ServerCall& call) { call.Close(nullptr, grpc::Status::OK); };
  // Returns how many have started at once.
  const auto add = [&](int count, const std::string& connection, bool is_urgent) {
    int started = 0;
    for (int i = 0; i < count; ++i) {
      Call& call = calls_.emplace_back(*this, kNever);
      call.connection = connection;
      backlog.Add(call, handler, is_urgent ? CallLoad::kUrgent : CallLoad::kOrdinary);
      started += call.end.has_value();
    }
    return started;
  };
  ASSERT_EQ(add(CallBacklog::kCallsPerTurn, "reader", false), CallBacklog::kCallsPerTurn);
  // Nothing waits yet, but only a turn clears the counts.
  EXPECT_EQ(add(1, "early", true), 1);
  EXPECT_TRUE(has_turn);
  const size_t first_waiting = calls_.size();
  ASSERT_EQ(add(1'000, "reader", false), 0);
  size_t overtaken = 1;
  for (size_t turn = 0; turn < 2; ++turn) {
    EXPECT_EQ(add(10, "reader", true), CallBacklog::kUrgentCallsPerTurn);
    EXPECT_EQ(add(10, "holder", true), CallBacklog::kUrgentCallsPerTurn);
    has_turn = false;
    backlog.Turn();
    overtaken += size_t{2} * CallBacklog::kUrgentCallsPerTurn;
    EXPECT_EQ(FirstOpen(), first_waiting + (turn + 1) * CallBacklog::kCallsPerTurn - overtaken);
  }
  // However many connections there are, half of a turn is left for the calls that wait.
  int started = 0;
  for (int i = 0; i < 100; ++i) started += add(1, std::to_string(i), true);
  EXPECT_EQ(started, CallBacklog::kCallsPerTurn / 2);
}

TEST_F(BacklogTest, ABatchTakesATurnSoThatTheSocketsAreReadBetweenTwoOfThem) {
  CallBacklog backlog(*this, kAmple, [] {});
  const CallHandler handler = [](ServerCall& call) { call.Close(nullptr, grpc::Status::OK); };
  for (const CallLoad load :
       {CallLoad::kBatch, CallLoad::kOrdinary, CallLoad::kBatch, CallLoad::kBatch}) {
    backlog.Add(calls_.emplace_back(*this, kNever), handler, load);
  }
  EXPECT_EQ(FirstOpen(), 1u);
  Call& renewal = calls_.emplace_back(*this, kNever);
  backlog.Add(renewal, handler, CallLoad::kUrgent);
  EXPECT_TRUE(renewal.end.has_value());
  backlog.Turn();
  EXPECT_EQ(FirstOpen(), 3u);
  backlog.Turn();
  EXPECT_TRUE(calls_[3].end.has_value());
}

TEST_F(BacklogTest, TheFirstRefusalsDoNotStallThePoller) {
  Offer(30'000, kCallCost * 2 / 3, seconds(5), kAmple);
  EXPECT_GE(turn_max_, size_t{CallBacklog::kRefusalsPerTurn});
  EXPECT_LT(turn_max_, size_t{CallBacklog::kCallsPerTurn + CallBacklog::kRefusalsPerTurn});
}

TEST_F(BacklogTest, ARefusalSaysThatNothingWasExecuted) {
  Offer(10'000, kCallCost / 2, seconds(1), kAmple);
  const auto refused = std::find_if(calls_.begin(), calls_.end(), [](const Call& call) {
    return call.end->error_code() == grpc::StatusCode::RESOURCE_EXHAUSTED;
  });
  ASSERT_NE(refused, calls_.end());
  const google::rpc::Status status = RpcStatusOf(*refused->end);
  EXPECT_TRUE(HasReason(status, v1::ERROR_REASON_THROTTLED));
  EXPECT_EQ(MetadataText(status, kOutcomeKey), kOutcomeRefused);
  EXPECT_EQ(MetadataText(status, "cause"), "call_backlog");
}

TEST_F(BacklogTest, ABurstThatFitsItsTimeoutLosesNoCall) {
  Offer(4'700, Duration::zero(), seconds(5), kAmple);
  EXPECT_EQ(timely_, 4'700u);
}

TEST_F(BacklogTest, ABurstLosesNoCallIfTheBacklogIsFull) {
  Offer(4'700, Duration::zero(), seconds(5), 100);
  EXPECT_EQ(timely_, 4'700u);
}

TEST_F(BacklogTest, ASteadyQueueLosesOnlyTheCallsWhoseTimeoutIsTooShort) {
  CallBacklog backlog(*this, kAmple, [] {});
  while (calls_.size() < 60'000) {
    while (calls_.size() - FirstOpen() < 3'000) {
      const Duration timeout = seconds(calls_.size() % 10 == 0 ? 1 : 5);
      backlog.Add(calls_.emplace_back(*this, now_ + timeout), handler_, CallLoad::kOrdinary);
    }
    backlog.Turn();
  }
  for (size_t i = 0; i < FirstOpen(); ++i) ASSERT_TRUE(i % 10 == 0 || calls_[i].end->ok()) << i;
}

TEST_F(BacklogTest, CallsWithShorterTimeoutsGetTheirShareOfAnOverload) {
  CallBacklog backlog(*this, kAmple, [] {});
  while (calls_.size() < 90'000) {
    for (int i = 0; i < CallBacklog::kCallsPerTurn * 3 / 2; ++i) {
      const Duration timeout = seconds(calls_.size() % 11 == 0 ? 1 : 5);
      backlog.Add(calls_.emplace_back(*this, now_ + timeout), handler_, CallLoad::kOrdinary);
    }
    backlog.Turn();
  }
  size_t served = 0;
  for (size_t i = 4'000; i < 8'000; ++i) served += calls_[11 * i].end->ok();
  EXPECT_GT(served, 2'000u);
}

TEST_F(BacklogTest, ACallWithoutADeadlineIsNeverRefused) {
  Offer(100'000, kCallCost / 3, std::nullopt, 100);
  EXPECT_EQ(timely_, 100'000u);
}

TEST_F(BacklogTest, ACallWhoseClientHasGoneDoesNotStart) {
  Offer(4'000, Duration::zero(), seconds(1), kAmple);
  EXPECT_LE(now_ - start_, seconds(1) + CallBacklog::kCallsPerTurn * kCallCost);
  EXPECT_EQ(calls_.back().end->error_code(), grpc::StatusCode::CANCELLED);
}

TEST_F(BacklogTest, AStoppingServerStartsAllCalls) {
  CallBacklog backlog(*this, kAmple, [] {});
  for (int i = 0; i < 100; ++i)
    backlog.Add(calls_.emplace_back(*this, kNever), handler_, CallLoad::kOrdinary);
  EXPECT_EQ(timely_, size_t{CallBacklog::kCallsPerTurn});
  backlog.StartAll();
  EXPECT_EQ(timely_, 100u);
}

}  // namespace
}  // namespace quorum::transport
