// TailPacer: who pauses, and for how long.

#include "service/frontend/read/tail_pacer.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>

namespace quorum::transport {
namespace {

using std::chrono::milliseconds;

class TailPacerTest : public testing::Test {
 protected:
  // All tails of the partition get a message. Returns their pause.
  Duration Send(uint32_t partition, size_t tails) {
    return pacer_.Spend({PartitionId{TopicId(2), partition}, tails, tails}, now_) - now_;
  }

  // Each partition sends whenever it may, at most once a millisecond. Returns the messages of each.
  std::map<uint32_t, size_t> RunFor(Duration time, const std::map<uint32_t, size_t>& tails) {
    std::map<uint32_t, size_t> messages;
    std::map<uint32_t, MonoTime> paused_until;
    for (const MonoTime end = now_ + time; now_ < end; now_ += milliseconds(1)) {
      for (const auto& [partition, count] : tails) {
        if (now_ < paused_until[partition]) continue;
        paused_until[partition] = now_ + Send(partition, count);
        messages[partition] += count;
      }
    }
    return messages;
  }

  TailPacer pacer_{10'000};
  MonoTime now_{std::chrono::seconds(100)};
};

TEST_F(TailPacerTest, AFewTailsNeverPause) {
  for (int i = 0; i < 100'000; ++i) {
    ASSERT_EQ(Send(0, 5), Duration::zero());
    ASSERT_EQ(Send(1, TailPacer::kFewTails - 5), Duration::zero());
  }
}

TEST_F(TailPacerTest, ManyTailsWithinTheBudgetNeverPause) {
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(Send(0, 1'000), Duration::zero());
    now_ += milliseconds(100);
  }
}

TEST_F(TailPacerTest, ACrowdPausesForTheCostOfItsMessages) {
  EXPECT_EQ(Send(0, 1'000), Duration::zero());
  EXPECT_EQ(Send(0, 1'000), Duration::zero());
  EXPECT_EQ(Send(0, 1'000), milliseconds(100));
  // A turn that begins late does not delay the next one.
  now_ += milliseconds(130);
  EXPECT_EQ(Send(0, 1'000), milliseconds(70));
}

TEST_F(TailPacerTest, AllPartitionsShareOneBudget_AndPauseEquallyLong) {
  (void)RunFor(std::chrono::seconds(2), {{0, 100}, {1, 400}});
  const auto messages = RunFor(std::chrono::seconds(10), {{0, 100}, {1, 400}});
  EXPECT_NEAR(static_cast<double>(messages.at(0)), 20'000, 500);
  EXPECT_NEAR(static_cast<double>(messages.at(1)), 80'000, 2'000);
}

TEST_F(TailPacerTest, ALoneTailBesideACrowdNeitherPausesNorTakesFromIt) {
  const auto messages = RunFor(std::chrono::seconds(10), {{0, 1'000}, {1, 1}});
  EXPECT_EQ(messages.at(0), 102'000u);
  EXPECT_EQ(messages.at(1), 10'000u);
}

TEST_F(TailPacerTest, ManyLoneTailsKeepTheBudgetToo) {
  std::map<uint32_t, size_t> tails;
  for (uint32_t partition = 0; partition < 508; ++partition) tails[partition] = 1;
  size_t unpaused = 0;
  size_t counted = 0;
  for (const auto& [partition, count] : RunFor(std::chrono::seconds(2), tails)) {
    if (count == 2'000) {
      ++unpaused;
    } else {
      counted += count;
    }
  }
  EXPECT_EQ(unpaused, TailPacer::kFewTails);
  // Two seconds, the burst, and the message before each tail's last pause.
  EXPECT_NEAR(static_cast<double>(counted), 22'500, 50);
}

TEST_F(TailPacerTest, AnIdlePartitionGivesItsSeatsBack) {
  (void)Send(0, TailPacer::kFewTails);
  (void)Send(9, 5'000);
  EXPECT_GT(Send(1, 1), Duration::zero());
  now_ += TailPacer::kSeatKept + milliseconds(1);
  EXPECT_EQ(Send(1, 1), Duration::zero());
}

TEST_F(TailPacerTest, APartOfACrowdGetsNoSeats) {
  (void)Send(0, 3'000);
  EXPECT_GT(pacer_.Spend({PartitionId{TopicId(2), 0}, 3'000, 1}, now_), now_);
}

TEST_F(TailPacerTest, APauseHasALimit_AndLeavesNoDebt) {
  for (int i = 0; i < 100; ++i) ASSERT_EQ(Send(0, 50'000), TailPacer::kPauseMax);
  now_ += TailPacer::kPauseMax + TailPacer::kBurst;
  EXPECT_EQ(Send(0, 1'000), Duration::zero());
}

}  // namespace
}  // namespace quorum::transport
