#include "service/shard/peers/fetch_sizes.h"

#include <gtest/gtest.h>

#include "tests/service/shard/shard_fixtures.h"

namespace quorum::shard {
namespace {

constexpr size_t kMost = 1 << 20;
constexpr size_t kLeast = FetchSizes::kLeast;

class FetchSizesTest : public ::testing::Test {
 protected:
  void Fail(size_t asked) { sizes_.OnFailure(link_, asked, At(0)); }
  void Answer(size_t bytes, Duration took) { sizes_.OnAnswer(link_, Next(), bytes, took, At(0)); }
  size_t Next() const { return sizes_.Next(link_); }

  const LinkKey link_{Key(2), Lane(0)};
  FetchSizes sizes_{kMost, Ms(2000)};
};

TEST_F(FetchSizesTest, FastLinksNeedNoEntry) {
  EXPECT_EQ(Next(), kMost);
  Answer(kMost, Ms(900));
  Answer(0, Ms(2400));
  EXPECT_EQ(Next(), kMost);
  EXPECT_EQ(sizes_.link_count(), 0u);
}

TEST_F(FetchSizesTest, AFailureHalvesTheSizeDownToTheLeast) {
  Fail(kMost);
  EXPECT_EQ(Next(), kMost / 2);
  Fail(kMost);
  EXPECT_EQ(Next(), kMost / 2) << "two requests that were open together halve the size only once";
  for (int i = 0; i < 20; ++i) Fail(Next());
  EXPECT_EQ(Next(), kLeast);
  Fail(0);
  EXPECT_EQ(Next(), kLeast) << "the size must not fall below the least";
}

TEST_F(FetchSizesTest, ALateAnswerCountsAsAFailure) {
  Answer(kMost, Ms(1001));
  EXPECT_EQ(Next(), kMost / 2);
  Answer(kMost / 2, Ms(1000));
  EXPECT_EQ(Next(), kMost / 2) << "twice as much would come too late";
}

TEST_F(FetchSizesTest, AQuickAnswerDoublesTheSize) {
  for (int i = 0; i < 20; ++i) Fail(Next());
  Answer(kLeast, Ms(500));
  EXPECT_EQ(Next(), 2 * kLeast);
  Answer(kLeast, Ms(500));
  EXPECT_EQ(Next(), 2 * kLeast) << "a small answer says nothing about larger ones";
  Answer(0, Ms(1));
  EXPECT_EQ(Next(), 2 * kLeast);
  Answer(kMost / 4, Ms(500));
  EXPECT_EQ(Next(), kMost / 2) << "a large answer raises the size by several steps";
  Answer(kMost / 2, Ms(500));
  EXPECT_EQ(Next(), kMost);
  EXPECT_EQ(sizes_.link_count(), 0u);
}

TEST_F(FetchSizesTest, EachLinkHasItsOwnSize) {
  Fail(kMost);
  EXPECT_EQ(sizes_.Next(LinkKey{Key(3), Lane(0)}), kMost);
  EXPECT_EQ(sizes_.Next(LinkKey{Key(2), Lane(1)}), kMost);
}

TEST_F(FetchSizesTest, AnUnusedLinkIsForgotten) {
  Fail(kMost);
  sizes_.OnFailure(LinkKey{Key(3), Lane(0)}, kMost, At(300'000));
  EXPECT_EQ(sizes_.link_count(), 2u);
  sizes_.OnAnswer(link_, kMost / 2, 1, Ms(700), At(300'000));
  sizes_.OnFailure(LinkKey{Key(4), Lane(0)}, kMost, At(600'000));
  EXPECT_EQ(sizes_.link_count(), 3u);
  sizes_.OnFailure(LinkKey{Key(4), Lane(0)}, kMost, At(600'001));
  EXPECT_EQ(sizes_.link_count(), 1u);
}

TEST_F(FetchSizesTest, AMaximumBelowTheLeastIsAlwaysAskedFor) {
  FetchSizes small(100, Ms(2000));
  small.OnFailure(link_, 100, At(0));
  EXPECT_EQ(small.Next(link_), 100u);
  EXPECT_EQ(small.link_count(), 0u);
}

}  // namespace
}  // namespace quorum::shard
