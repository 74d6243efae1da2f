// TailTurns: which tail of a stream may read, and when.

#include "service/frontend/read/tail_turns.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <initializer_list>
#include <utility>
#include <vector>

namespace quorum::transport {
namespace {

class TailTurnsTest : public testing::Test {
 protected:
  using Tails = std::vector<TailTurns::Tail>;
  static constexpr size_t kHalf = TailTurns::kWindowBytes / 2;

  // Two of these turns fill the window.
  void Ask(std::initializer_list<TailTurns::Tail> tails) {
    for (const auto tail : tails) turns_.Ask(tail, kHalf, [this, tail] { ran_.push_back(tail); });
  }

  Tails Give() {
    for (const TailTurns::Work& work : turns_.Give(now_)) work();
    return std::exchange(ran_, {});
  }

  TailTurns turns_;
  MonoTime now_;
  Tails ran_;
};

TEST_F(TailTurnsTest, Give_FullWindow_WaitsAndKeepsTheOrder) {
  Ask({4, 3, 2, 1});
  EXPECT_EQ(Give(), (Tails{4, 3}));
  EXPECT_EQ(Give(), Tails{});
  Ask({4});
  EXPECT_EQ(Give(), Tails{2});
  turns_.GiveUp(3);
  turns_.GiveUp(2);
  EXPECT_EQ(Give(), (Tails{1, 4}));
}

TEST_F(TailTurnsTest, GiveUp_WhileWaiting_LosesThePlace) {
  Ask({1, 2, 3});
  turns_.GiveUp(1);
  EXPECT_EQ(Give(), (Tails{2, 3}));
}

TEST_F(TailTurnsTest, Give_UnreadMessages_TakeTheRoomOfTurns) {
  turns_.Queue(2 * kHalf);
  Ask({1, 2});
  EXPECT_EQ(Give(), Tails{});
  turns_.Dequeue(kHalf);
  EXPECT_EQ(Give(), Tails{1});
}

TEST_F(TailTurnsTest, TakesRecordsOf_HalfFullWindow_OnlyInATurn) {
  turns_.Queue(kHalf - 1);
  EXPECT_TRUE(turns_.TakesRecordsOf(1));
  turns_.Queue(1);
  EXPECT_FALSE(turns_.TakesRecordsOf(1));
  Ask({1});
  EXPECT_EQ(Give(), Tails{1});
  EXPECT_TRUE(turns_.TakesRecordsOf(1));
}

TEST_F(TailTurnsTest, Lapse_TailsThatDoNotAnswer_MakeRoom) {
  Ask({1, 2, 3});
  EXPECT_EQ(Give(), (Tails{1, 2}));
  turns_.ExpireTurns(now_ + TailTurns::kTurnMax - Duration(1));
  EXPECT_EQ(Give(), Tails{});
  turns_.ExpireTurns(now_ + TailTurns::kTurnMax);
  EXPECT_EQ(Give(), Tails{3});
  EXPECT_FALSE(turns_.HasTurn(1));
}

}  // namespace
}  // namespace quorum::transport
