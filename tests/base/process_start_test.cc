#include "base/cluster/process_start.h"

#include <gtest/gtest.h>

namespace quorum {
namespace {

StartId Start(uint64_t number, uint64_t nonce) { return StartId{Incarnation(number), nonce}; }

// A chain of three past starts with 10, 20 and 30 synced writes, and a fourth start that still
// runs.
StartChain FourStarts() {
  StartChain chain;
  BeginStart(Start(1, 101), 0, false, &chain);
  BeginStart(Start(2, 102), 10, false, &chain);
  BeginStart(Start(3, 103), 20, true, &chain);
  BeginStart(Start(4, 104), 30, false, &chain);
  return chain;
}

TEST(ProcessStartTest, AChainHoldsTheNewestWriteOfEachStart) {
  const StartChain chain = FourStarts();
  EXPECT_EQ(chain.present, Start(4, 104));
  ASSERT_EQ(chain.past.size(), 3u);
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(chain.past[i].id, Start(i + 1, 101 + i));
    EXPECT_EQ(chain.past[i].last_write, 10 * (i + 1));
    EXPECT_EQ(chain.past[i].registered, i == 1);
  }
}

TEST(ProcessStartTest, CompareTellsWhetherADirectoryRemembersAStart) {
  const StartChain chain = FourStarts();
  EXPECT_EQ(Compare(chain, {Start(4, 104), 99}), StartRelation::kSame);
  EXPECT_EQ(Compare(chain, {Start(2, 102), 20}), StartRelation::kRemembers);
  EXPECT_EQ(Compare(chain, {Start(2, 102), 21}), StartRelation::kForgot);
  EXPECT_EQ(Compare(chain, {Start(2, 7), 1}), StartRelation::kOther);
  EXPECT_EQ(Compare(chain, {Start(4, 7), 1}), StartRelation::kOther);
  EXPECT_EQ(Compare(chain, {Start(5, 105), 1}), StartRelation::kEarlier);
}

TEST(ProcessStartTest, ALongChainKeepsItsFirstItsNewestAndItsRegisteredStart) {
  StartChain chain = FourStarts();
  for (uint64_t number = 5; number <= 200; ++number) {
    BeginStart(Start(number, 100 + number), 10 * (number - 1), false, &chain);
    ASSERT_LE(chain.past.size(), kPastStartsMax);
  }
  EXPECT_EQ(chain.past[0].id, Start(1, 101));
  EXPECT_EQ(chain.past[1].id, Start(2, 102)) << "the registered one";
  EXPECT_EQ(chain.past[2].id.number, Incarnation(200 - (kPastStartsMax - 2)));
  EXPECT_EQ(chain.past.back().id, Start(199, 299));
  EXPECT_EQ(Compare(chain, {Start(50, 150), 1}), StartRelation::kNotTold);
}

}  // namespace
}  // namespace quorum
