// TailWindow: which tail of a stream may read, and when.

#include "service/frontend/read/tail_window.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <initializer_list>
#include <utility>
#include <vector>

namespace quorum::frontend {
namespace {

class TailWindowTest : public testing::Test {
 protected:
  using Tails = std::vector<TailWindow::Tail>;
  static constexpr size_t kHalf = TailWindow::kWindowBytes / 2;

  // Two of these reservations fill the window.
  void Ask(std::initializer_list<TailWindow::Tail> tails) {
    for (const auto tail : tails) window_.Ask(tail, kHalf, [this, tail] { ran_.push_back(tail); });
  }

  Tails Give() {
    for (const TailWindow::Work& work : window_.Give(now_)) work();
    return std::exchange(ran_, {});
  }

  TailWindow window_;
  MonoTime now_;
  Tails ran_;
};

TEST_F(TailWindowTest, Give_FullWindow_WaitsAndKeepsTheOrder) {
  Ask({4, 3, 2, 1});
  EXPECT_EQ(Give(), (Tails{4, 3}));
  EXPECT_EQ(Give(), Tails{});
  Ask({4});
  EXPECT_EQ(Give(), Tails{2});
  window_.GiveUp(3);
  window_.GiveUp(2);
  EXPECT_EQ(Give(), (Tails{1, 4}));
}

TEST_F(TailWindowTest, GiveUp_WhileWaiting_LosesThePlace) {
  Ask({1, 2, 3});
  window_.GiveUp(1);
  EXPECT_EQ(Give(), (Tails{2, 3}));
}

TEST_F(TailWindowTest, Give_UnreadMessages_TakeTheRoomOfReservations) {
  window_.Queue(2 * kHalf);
  Ask({1, 2});
  EXPECT_EQ(Give(), Tails{});
  window_.Dequeue(kHalf);
  EXPECT_EQ(Give(), Tails{1});
}

TEST_F(TailWindowTest, TakesRecordsOf_HalfFullWindow_OnlyWithAReservation) {
  window_.Queue(kHalf - 1);
  EXPECT_TRUE(window_.TakesRecordsOf(1));
  window_.Queue(1);
  EXPECT_FALSE(window_.TakesRecordsOf(1));
  Ask({1});
  EXPECT_EQ(Give(), Tails{1});
  EXPECT_TRUE(window_.TakesRecordsOf(1));
}

TEST_F(TailWindowTest, Lapse_TailsThatDoNotAnswer_MakeRoom) {
  Ask({1, 2, 3});
  EXPECT_EQ(Give(), (Tails{1, 2}));
  window_.ExpireReservations(now_ + TailWindow::kReservationMax - Duration(1));
  EXPECT_EQ(Give(), Tails{});
  window_.ExpireReservations(now_ + TailWindow::kReservationMax);
  EXPECT_EQ(Give(), Tails{3});
  EXPECT_FALSE(window_.HasReservation(1));
}

}  // namespace
}  // namespace quorum::frontend
