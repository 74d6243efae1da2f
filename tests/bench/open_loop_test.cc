#include "tests/bench/open_loop.h"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

namespace quorum::bench {
namespace {

using std::chrono::milliseconds;

class HandClock : public Clock {
 public:
  MonoTime Now() const override { return now; }
  int64_t WallTimeMs() const override { return 0; }

  MonoTime now{};
};

class ScriptedCaller : public Caller {
 public:
  explicit ScriptedCaller(std::function<void(Done)> script) : script_(std::move(script)) {}

  void Call(Done done) override { script_(std::move(done)); }
  void Cancel() override {}
  uint64_t records() const override { return 3; }

 private:
  const std::function<void(Done)> script_;
};

class OpenLoopTest : public testing::Test {
 protected:
  // A call is due every 10 ms. Ten belong to the warm-up, and a hundred count.
  LoopResult Run(int callers, const std::function<void(Caller::Done)>& script) {
    std::vector<std::unique_ptr<Caller>> all;
    all.reserve(static_cast<size_t>(callers));
    for (int i = 0; i < callers; ++i) all.push_back(std::make_unique<ScriptedCaller>(script));
    const auto pause = [this](Duration time) { clock_.now += time; };
    const LoopOptions options{milliseconds(100), milliseconds(1000), 0, 7};
    return OpenLoop(clock_, pause, std::move(all), 100, options).Run([] {}, [] {});
  }

  HandClock clock_;
  int calls_ = 0;
};

TEST_F(OpenLoopTest, AStallCountsInEveryCallThatItDelays) {
  const LoopResult result = Run(1, [this](const Caller::Done& done) {
    if (++calls_ == 21) clock_.now += milliseconds(200);
    done(grpc::Status::OK);
  });
  EXPECT_EQ(result.calls, 100u);
  EXPECT_EQ(result.records, 300u);
  // Twenty calls are late by 200, 190, ... and 10 ms.
  EXPECT_DOUBLE_EQ(result.latency.Mean(), 2100e6 / 100);
  EXPECT_EQ(result.elapsed, milliseconds(1000));
}

TEST_F(OpenLoopTest, ACallDoesNotWaitForEarlierOnes) {
  std::vector<Caller::Done> held;
  const LoopResult result = Run(110, [&](Caller::Done done) {
    EXPECT_EQ(clock_.now, MonoTime(milliseconds(10 * calls_)));
    held.push_back(std::move(done));
    if (++calls_ < 110) return;
    for (const Caller::Done& one : held) one(grpc::Status::OK);
  });
  // The calls of the warm-up have ended last too, and do not count.
  EXPECT_EQ(result.calls, 100u);
  EXPECT_EQ(result.latency.max(), 990'000'000u);
}

TEST_F(OpenLoopTest, ASlowSystemGetsAllCallsAndALowerRate) {
  const LoopResult result = Run(1, [this](const Caller::Done& done) {
    clock_.now += milliseconds(20);
    done(grpc::Status::OK);
  });
  EXPECT_EQ(result.calls, 100u);
  EXPECT_EQ(result.elapsed, milliseconds(2100));
}

TEST_F(OpenLoopTest, GivesUpAfterTooManyErrors) {
  const LoopResult result = Run(1, [this](const Caller::Done& done) {
    ++calls_;
    done(grpc::Status(grpc::StatusCode::ABORTED, "refused"));
  });
  EXPECT_EQ(calls_, 7);
  EXPECT_EQ(result.errors, 7u);
  EXPECT_EQ(result.first_error, "refused");
  EXPECT_EQ(result.calls, 0u);
}

}  // namespace
}  // namespace quorum::bench
