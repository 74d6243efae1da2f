#include "service/rpc/dispatch/memory_budget.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <utility>
#include <vector>

namespace quorum::frontend {
namespace {

using ::testing::ElementsAre;
using Charge = MemoryBudget::Charge;

constexpr MemoryUse kRequests = MemoryUse::kRequests;
constexpr MemoryUse kRecords = MemoryUse::kRecords;

// Requests may use 400 bytes, and each of the other two uses 200 bytes.
class MemoryBudgetTest : public testing::Test {
 protected:
  // Adds `name` to granted_, and keeps the charge, as soon as there is room.
  uint64_t Await(int name, size_t bytes) {
    return budget_.Await(kRequests, bytes, [this, name](Charge charge) {
      granted_.push_back(name);
      held_.push_back(std::move(charge));
    });
  }

  MemoryBudget budget_{800};
  std::vector<int> granted_;
  std::vector<Charge> held_;
};

TEST_F(MemoryBudgetTest, EachUseHasItsShare) {
  const Charge requests = budget_.Take(kRequests, 400);
  EXPECT_TRUE(requests);
  EXPECT_FALSE(budget_.Take(kRequests, 1));
  const Charge records = budget_.Take(kRecords, 200);
  EXPECT_TRUE(records) << "requests do not starve readers";
  EXPECT_FALSE(budget_.Take(kRecords, 1));
  EXPECT_EQ(budget_.Held(kRequests), 400u);
  EXPECT_EQ(budget_.Held(MemoryUse::kUnread), 0u);
}

TEST_F(MemoryBudgetTest, AChargeIsGivenBackOnce) {
  Charge first = budget_.Take(kRequests, 100);
  Charge second = std::move(first);
  EXPECT_FALSE(first);
  EXPECT_EQ(budget_.Held(kRequests), 100u);
  second = budget_.Take(kRequests, 50);
  EXPECT_EQ(budget_.Held(kRequests), 50u);
  second.Release();
  second.Release();
  EXPECT_EQ(budget_.Held(kRequests), 0u);
}

TEST_F(MemoryBudgetTest, AChargeLargerThanItsShareIsTakenIfItIsAlone) {
  const Charge large = budget_.Take(kRequests, 1'000);
  EXPECT_TRUE(large);
  EXPECT_FALSE(budget_.Take(kRequests, 1));
}

TEST_F(MemoryBudgetTest, AChargeMayGrowBeyondItsShare) {
  Charge charge = budget_.Take(kRequests, 100);
  charge.Resize(500);
  EXPECT_EQ(budget_.Held(kRequests), 500u);
  EXPECT_FALSE(budget_.Take(kRequests, 1));
  charge.Resize(100);
  EXPECT_TRUE(budget_.Take(kRequests, 300));
}

TEST_F(MemoryBudgetTest, WaitingCallsAreServedInTheirOrder) {
  EXPECT_EQ(Await(1, 300), 0u);
  EXPECT_NE(Await(2, 200), 0u);
  EXPECT_NE(Await(3, 50), 0u) << "there is room for it, but another one came first";
  EXPECT_THAT(granted_, ElementsAre(1));
  held_[0].Release();
  EXPECT_THAT(granted_, ElementsAre(1, 2, 3));
}

TEST_F(MemoryBudgetTest, ACallThatGivesUpMakesRoomForTheNextOne) {
  (void)Await(1, 300);
  const uint64_t large = Await(2, 200);
  const uint64_t small = Await(3, 50);
  EXPECT_TRUE(budget_.GiveUp(kRequests, large));
  EXPECT_THAT(granted_, ElementsAre(1, 3));
  EXPECT_FALSE(budget_.GiveUp(kRequests, small)) << "it has been served";
  EXPECT_FALSE(budget_.GiveUp(kRequests, large));
}

// Calls whose clients have gone do this.
TEST_F(MemoryBudgetTest, ManyCallsMayGiveBackTheirMemoryAtOnce) {
  Charge all = budget_.Take(kRequests, 400);
  int granted = 0;
  for (int i = 0; i < 100'000; ++i) {
    (void)budget_.Await(kRequests, 400, [&granted](const Charge&) { ++granted; });
  }
  all.Release();
  EXPECT_EQ(granted, 100'000);
  EXPECT_EQ(budget_.Held(kRequests), 0u);
}

TEST_F(MemoryBudgetTest, RefusedCallsComeBackOneAfterTheOther) {
  const MonoTime now{std::chrono::seconds(100)};
  EXPECT_EQ(budget_.RetryDelay(now), std::chrono::milliseconds(100));
  EXPECT_EQ(budget_.RetryDelay(now), std::chrono::milliseconds(105));
  for (int i = 0; i < 10'000; ++i) (void)budget_.RetryDelay(now);
  EXPECT_EQ(budget_.RetryDelay(now), std::chrono::seconds(10));
  EXPECT_EQ(budget_.RetryDelay(now + std::chrono::seconds(20)), std::chrono::milliseconds(100));
}

TEST_F(MemoryBudgetTest, SlowCallsAreEndedAndOthersAreNot) {
  const MonoTime start{std::chrono::seconds(100)};
  std::vector<int> ended;
  for (int i = 0; i < 3; ++i) {
    const uint64_t number =
        budget_.Linger(start + std::chrono::seconds(i), [&ended, i] { ended.push_back(i); });
    if (i == 0) budget_.Settled(number);
  }
  budget_.EndSlow(start + std::chrono::seconds(2));
  EXPECT_THAT(ended, ElementsAre(1));
  budget_.EndSlow(start + std::chrono::seconds(2));
  EXPECT_THAT(ended, ElementsAre(1));
}

}  // namespace
}  // namespace quorum::frontend
