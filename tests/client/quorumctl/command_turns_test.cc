#include "client/quorumctl/consume/command_turns.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>
#include <vector>

#include "client/cpp/calls/waiter.h"

namespace quorum::client::quorumctl {
namespace {

bool NeverGivesUp() { return false; }

// Holds a turn on another thread until End.
class HeldTurn {
 public:
  explicit HeldTurn(CommandTurns& turns)
      : thread_([this, &turns] {
          turns.Run(NeverGivesUp, [this] {
            began_.Give(true);
            return may_end_.Take();
          });
        }) {
    began_.Take();
  }

  void End() {
    may_end_.Give(true);
    thread_.join();
  }

 private:
  Waiter<bool> began_;
  Waiter<bool> may_end_;
  std::thread thread_;
};

TEST(CommandTurnsTest, Waiters_RunInTheirOrder) {
  CommandTurns turns(1);
  HeldTurn first(turns);
  std::vector<int> order;
  std::vector<std::thread> threads;
  for (int number = 0; number < 5; ++number) {
    Waiter<bool> in_line;
    threads.emplace_back([&turns, &order, &in_line, number] {
      bool has_told = false;
      const auto tell = [&] {
        if (!has_told) in_line.Give(true);
        has_told = true;
        return false;
      };
      turns.Run(tell, [&] {
        order.push_back(number);
        return true;
      });
    });
    in_line.Take();
  }
  first.End();
  for (std::thread& thread : threads) thread.join();
  EXPECT_THAT(order, testing::ElementsAre(0, 1, 2, 3, 4));
}

TEST(CommandTurnsTest, AWaiterThatGivesUp_RunsNothingAndKeepsNoTurn) {
  CommandTurns turns(1);
  int attempts = 0;
  const auto attempt = [&attempts] { return ++attempts > 0; };
  const auto gives_up = [] { return true; };
  HeldTurn first(turns);
  EXPECT_FALSE(turns.Run(gives_up, attempt));
  first.End();
  EXPECT_FALSE(turns.Run(gives_up, attempt));
  EXPECT_TRUE(turns.Run(NeverGivesUp, attempt));
  EXPECT_EQ(attempts, 1);
}

TEST(CommandTurnsTest, AShortage_IsFinalOnlyForAnAttemptThatRanAlone) {
  CommandTurns turns(10);
  HeldTurn other(turns);
  int attempts = 0;
  // The other command ends just after it has made the first attempt fail.
  EXPECT_TRUE(turns.Run(NeverGivesUp, [&] {
    if (++attempts == 1) other.End();
    return false;
  }));
  EXPECT_EQ(attempts, 2);
}

TEST(CommandTurnsTest, AfterAShortage_TheAttemptWaitsAndTheLimitRecovers) {
  CommandTurns turns(2);
  HeldTurn other(turns);
  int attempts = 0;
  int looks = 0;
  const auto look = [&] {
    if (++looks == 3) {
      EXPECT_EQ(attempts, 1);
      other.End();
    }
    return false;
  };
  EXPECT_TRUE(turns.Run(look, [&attempts] { return ++attempts == 2; }));
  EXPECT_EQ(attempts, 2);
  HeldTurn one(turns);
  HeldTurn two(turns);
  one.End();
  two.End();
}

}  // namespace
}  // namespace quorum::client::quorumctl
