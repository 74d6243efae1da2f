#include "storage/directory/read_queue.h"

#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <string>

namespace quorum::storage {
namespace {

using Rank = ReadTurn::Rank;

// Each look at the clock finds a second more.
class RunningClock : public Clock {
 public:
  MonoTime Now() const override { return now_ += std::chrono::seconds(1); }
  int64_t WallTimeMs() const override { return 0; }

 private:
  mutable MonoTime now_;
};

// One thread, which is held in a first read until Finish.
class ReadQueueTest : public testing::Test {
 protected:
  ReadQueueTest() {
    queue_.Post({}, [this] {
      began_.set_value();
      released_.get_future().wait();
    });
    began_.get_future().wait();
  }

  bool Post(Rank rank, char name, size_t waiting_max = 100) {
    return queue_.Post({rank}, [this, name] { order_ += name; }, waiting_max);
  }
  void Finish() {
    released_.set_value();
    queue_.Stop();
  }

  RunningClock clock_;
  std::promise<void> began_;
  std::promise<void> released_;
  std::string order_;
  ReadQueue queue_{clock_, "reads", 1};
};

TEST_F(ReadQueueTest, OwnReadsGoFirstAndSmallOnesAlternateWithLargeOnes) {
  for (const char name : {'A', 'B', 'C', 'D'}) Post(Rank::kLarge, name);
  for (const char name : {'a', 'b'}) Post(Rank::kSmall, name);
  for (const char name : {'1', '2'}) Post(Rank::kOwn, name);
  Finish();
  EXPECT_EQ(order_, "12aAbBCD");
}

TEST_F(ReadQueueTest, AFullRankRefusesNoReadOfAnother) {
  EXPECT_TRUE(Post(Rank::kLarge, 'A', 1));
  EXPECT_FALSE(Post(Rank::kLarge, 'B', 1));
  EXPECT_TRUE(Post(Rank::kOwn, '1', 1));
  Finish();
  EXPECT_EQ(order_, "1A");
}

TEST_F(ReadQueueTest, AWaitingReadIsRenewedOnlyWhileOthersFinish) {
  int renewals = 0;
  for (const char name : {'A', 'B'}) Post(Rank::kLarge, name);
  queue_.Post({Rank::kLarge, [&renewals] { return ++renewals > 0; }}, [] {});
  EXPECT_EQ(renewals, 0) << "the disk hangs so far";
  Finish();
  EXPECT_EQ(renewals, 3);
}

}  // namespace
}  // namespace quorum::storage
