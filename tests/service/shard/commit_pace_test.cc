// A partition that commits one append each millisecond, unless it stalls.

#include "service/shard/calls/commit_pace.h"

#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <utility>

namespace quorum::shard {
namespace {

class CommitPaceTest : public testing::Test {
 protected:
  static constexpr Duration kTimeout = std::chrono::seconds(1);

  void Run(int milliseconds, int arrivals, int commits = 1, Duration timeout = kTimeout) {
    timely_ = refused_ = 0;
    for (; milliseconds > 0; --milliseconds) {
      for (int i = 0; i < arrivals; ++i) {
        if (pace_.Admit(busy_, ++token_, 100, now_ + timeout, now_)) {
          log_.emplace_back(token_, now_ + timeout);
        } else {
          ++refused_;
        }
      }
      now_ += std::chrono::milliseconds(1);
      for (int i = 0; i < commits && !log_.empty(); ++i, log_.pop_front()) {
        pace_.Settle(busy_, log_.front().first, /*committed=*/true, now_);
        timely_ += now_ < log_.front().second;
      }
    }
  }

  const PartitionId busy_{TopicId(7), 0};
  CommitPace pace_;
  MonoTime now_;
  raft::Token token_ = 0;
  std::deque<std::pair<raft::Token, MonoTime>> log_;
  int timely_ = 0;
  int refused_ = 0;
};

TEST_F(CommitPaceTest, AnOverloadCommitsOnlyTimelyAppendsAtTheFullRate) {
  Run(6'000, 3);
  Run(20'000, 3);
  EXPECT_EQ(timely_, 20'000);
}

TEST_F(CommitPaceTest, AnOverloadSparesOtherPartitionsAndPatientCallers) {
  Run(6'000, 3);
  EXPECT_TRUE(pace_.Admit({TopicId(7), 1}, ++token_, 1 << 20, now_ + kTimeout, now_));
  EXPECT_FALSE(pace_.Admit(busy_, ++token_, 1 << 20, now_ + kTimeout / 2, now_));
  EXPECT_TRUE(pace_.Admit(busy_, ++token_, 1 << 20, now_ + 30 * kTimeout, now_));
  EXPECT_TRUE(pace_.Admit(busy_, ++token_, 1 << 20, kNever, now_));
}

TEST_F(CommitPaceTest, ABurstThatFitsItsDeadlineLosesNothingEvenAfterAnOverload) {
  Run(6'000, 3);
  Run(3'000, 0);
  Run(10, 99);
  EXPECT_EQ(refused_, 0);
}

TEST_F(CommitPaceTest, ALargeBatchPassesOnceCommitsAreQuickAgain) {
  Run(6'000, 3);
  Run(static_cast<int>(log_.size()) - 10, 0);
  Run(20, 1);
  EXPECT_TRUE(pace_.Admit(busy_, ++token_, 1 << 20, now_ + kTimeout, now_));
}

TEST_F(CommitPaceTest, AStallIsNoOverload) {
  Run(5'000, 1, /*commits=*/0);
  EXPECT_EQ(refused_, 0);
  Run(1'000, 1, /*commits=*/100);
  EXPECT_EQ(refused_, 0);
}

TEST_F(CommitPaceTest, ANewLeadershipBeginsWithoutTheOverload) {
  Run(6'000, 3);
  for (const auto& append : std::exchange(log_, {})) {
    pace_.Settle(busy_, append.first, /*committed=*/false, now_);
  }
  Run(1, 990);
  EXPECT_EQ(refused_, 0);
}

}  // namespace
}  // namespace quorum::shard
