#include "storage/directory/acked_floor.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

class AckedFloorTest : public ::testing::Test {
 protected:
  AckedFloorTest() : path_(FreshPath("floor")) {
    EXPECT_FALSE(AckedFloor::Create(path_, kDirectory).has_value());
  }

  std::unique_ptr<AckedFloor> OpenFloor() { return OrDie(AckedFloor::Open(path_)); }

  std::string ReasonOfOpenFloor() { return RefusalOf(AckedFloor::Open(path_)); }

  void FlipBit(size_t byte, int bit) {
    std::string bytes = ReadFile(path_);
    bytes[byte] = static_cast<char>(bytes[byte] ^ (1 << bit));
    WriteFile(path_, bytes);
  }

  const std::string path_;
};

TEST_F(AckedFloorTest, StartsAtZeroAndKeepsWhatWasRaised) {
  auto floor = OpenFloor();
  EXPECT_EQ(floor->number(), 0u);
  EXPECT_EQ(floor->directory(), kDirectory);
  for (uint64_t number : {1u, 2u, 7u, 100u}) {
    ASSERT_FALSE(floor->Raise(number).has_value());
    EXPECT_EQ(OpenFloor()->number(), number);
  }
}

TEST_F(AckedFloorTest, NeverGoesDown) {
  auto floor = OpenFloor();
  ASSERT_FALSE(floor->Raise(9).has_value());
  ASSERT_FALSE(floor->Raise(3).has_value());
  EXPECT_EQ(floor->number(), 9u);
  EXPECT_EQ(OpenFloor()->number(), 9u);
}

TEST_F(AckedFloorTest, IsNeverMadeTwice) {
  ASSERT_FALSE(OpenFloor()->Raise(5).has_value());
  EXPECT_TRUE(AckedFloor::Create(path_, kDirectory).has_value());
  EXPECT_EQ(OpenFloor()->number(), 5u);
}

TEST_F(AckedFloorTest, DoesNotChangeItsSize) {
  EXPECT_EQ(ReadFile(path_).size(), AckedFloor::kFileSize);
  ASSERT_FALSE(OpenFloor()->Raise(5).has_value());
  EXPECT_EQ(ReadFile(path_).size(), AckedFloor::kFileSize);
}

TEST_F(AckedFloorTest, ATornSlotLeavesTheOtherOne) {
  auto floor = OpenFloor();
  ASSERT_FALSE(floor->Raise(5).has_value());
  const std::string before = ReadFile(path_);
  ASSERT_FALSE(floor->Raise(6).has_value());
  const std::string after = ReadFile(path_);
  // A power cut in the middle of the second raise can leave any mixture of old and new bytes.
  for (size_t cut = 0; cut <= 64; ++cut) {
    for (const size_t slot : {size_t{0}, AckedFloor::kSlotSize}) {
      std::string torn = before;
      torn.replace(slot, cut, after, slot, cut);
      WriteFile(path_, torn);
      EXPECT_GE(OpenFloor()->number(), 5u);
    }
  }
}

TEST_F(AckedFloorTest, AFlippedBitInASlotIsFoundAndRepaired) {
  auto floor = OpenFloor();
  ASSERT_FALSE(floor->Raise(5).has_value());
  ASSERT_FALSE(floor->Raise(6).has_value());
  ASSERT_FALSE(floor->RewriteBoth().has_value());
  const std::string whole = ReadFile(path_);
  for (size_t byte = 0; byte < 36; ++byte) {
    for (const size_t slot : {size_t{0}, AckedFloor::kSlotSize}) {
      FlipBit(slot + byte, static_cast<int>(byte % 8));
      auto reopened = OpenFloor();
      EXPECT_EQ(reopened->number(), 6u);
      ASSERT_FALSE(reopened->RewriteBoth().has_value());
      EXPECT_EQ(ReadFile(path_), whole);
    }
  }
}

TEST_F(AckedFloorTest, AFenceStaysWhileTheFloorRises) {
  auto floor = OpenFloor();
  EXPECT_FALSE(floor->fence().has_value());
  ASSERT_FALSE(AckedFloor::Fence(path_, "it has forgotten something").has_value());
  for (const uint64_t number : {5u, 6u, 7u}) {
    ASSERT_FALSE(floor->Raise(number).has_value());
    EXPECT_EQ(OpenFloor()->fence(), "it has forgotten something");
    EXPECT_EQ(OpenFloor()->number(), number);
  }
  EXPECT_EQ(ReadFile(path_).size(), AckedFloor::kFileSize) << "a fence must not need disk space";
}

TEST_F(AckedFloorTest, AFenceIsWrittenTwiceAndCutToItsMaximum) {
  ASSERT_FALSE(AckedFloor::Fence(path_, std::string(10'000, 'x')).has_value());
  const std::string whole = ReadFile(path_);
  EXPECT_EQ(whole.size(), AckedFloor::kFileSize);
  const size_t size = OpenFloor()->fence()->size();
  for (const size_t slot : {size_t{0}, AckedFloor::kSlotSize}) {
    WriteFile(path_, whole);
    FlipBit(slot + AckedFloor::kSlotSize / 2 + 100, 3);
    ASSERT_TRUE(OpenFloor()->fence().has_value());
    EXPECT_EQ(OpenFloor()->fence()->size(), size);
    EXPECT_EQ(OpenFloor()->number(), 0u);
  }
}

TEST_F(AckedFloorTest, TwoDamagedSlotsAreDamage) {
  FlipBit(20, 1);
  FlipBit(AckedFloor::kSlotSize + 20, 1);
  EXPECT_EQ(ReasonOfOpenFloor(), kCorrupt);
}

TEST_F(AckedFloorTest, AShortOrMissingFileIsDamage) {
  WriteFile(path_, ReadFile(path_).substr(0, 100));
  EXPECT_EQ(ReasonOfOpenFloor(), kCorrupt);
  ASSERT_EQ(unlink(path_.c_str()), 0);
  EXPECT_EQ(ReasonOfOpenFloor(), kAckedFloorMissing);
}

}  // namespace
}  // namespace quorum::storage
