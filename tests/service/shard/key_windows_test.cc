#include "service/shard/calls/key_windows.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <initializer_list>

#include "base/log/record_codec.h"

namespace quorum::shard {
namespace {

class KeyWindowsTest : public testing::Test {
 protected:
  // Tombstones, which count as any record does.
  static BatchDraft DraftOfKeys(std::initializer_list<const char*> keys) {
    RecordsBuilder builder;
    for (const char* key : keys) builder.Add({key, {}, {}, {}});
    return builder.Finish(0);
  }
  void Write(const char* key) {
    windows_.NoteAppend(partition_, end_, DraftOfKeys({key}), now_);
    end_.offset = end_.offset + 1;
  }
  bool Holds(std::initializer_list<const char*> keys, int64_t expected) {
    return windows_.Holds(partition_, end_, DraftOfKeys(keys), Offset(expected), now_);
  }

  KeyWindows windows_{3};
  const PartitionId partition_{TopicId(10), 0};
  OffsetAndEpoch end_{Offset(10), Epoch(1)};
  MonoTime now_;
};

TEST_F(KeyWindowsTest, OnlyAKeyOfTheBatchBreaksACondition) {
  EXPECT_FALSE(Holds({"a"}, 9)) << "the window begins here";
  Write("a");
  Write("b");
  EXPECT_FALSE(Holds({"a"}, 10));
  EXPECT_TRUE(Holds({"a"}, 11));
  EXPECT_TRUE(Holds({"c"}, 10));
  EXPECT_FALSE(Holds({"a", "b"}, 11));
  EXPECT_FALSE(Holds({"c"}, 13)) << "the log does not reach the offset";
}

TEST_F(KeyWindowsTest, EvictionRaisesTheFloorUnlessTheKeyWasWrittenAgain) {
  ASSERT_TRUE(Holds({"c"}, 10));
  for (const char* key : {"a", "b", "a", "a"}) Write(key);
  EXPECT_TRUE(Holds({"c"}, 10));
  Write("a");
  EXPECT_FALSE(Holds({"b"}, 11));
  EXPECT_TRUE(Holds({"b"}, 12));
}

TEST_F(KeyWindowsTest, ANewEpochOrTenIdleMinutesBeginANewWindow) {
  ASSERT_TRUE(Holds({"c"}, 10));
  Write("a");
  end_.epoch = Epoch(3);
  EXPECT_FALSE(Holds({"c"}, 10));
  Write("a");
  EXPECT_TRUE(Holds({"c"}, 11));
  now_ += std::chrono::minutes(11);
  EXPECT_FALSE(Holds({"c"}, 11));
}

}  // namespace
}  // namespace quorum::shard
