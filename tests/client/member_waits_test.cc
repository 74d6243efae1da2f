#include "client/cpp/lead/member_waits.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

namespace quorum::client {
namespace {

class MemberWaitsTest : public testing::Test {
 protected:
  using Kind = MemberWaits::Kind;

  static MonoTime At(int second) { return MonoTime(std::chrono::seconds(second)); }
  std::vector<std::string> WarningsAt(int second) {
    return waits_.TakeWarnings(At(second), std::chrono::seconds(10));
  }

  MemberWaits waits_;
};

TEST_F(MemberWaitsTest, LastingWaits_CauseOneWarningInTenSecondsForTheWholeMember) {
  waits_.Note(Kind::kTable, {"orders", 2}, "an old cause", At(0));
  waits_.Note(Kind::kTable, {"orders", 1}, "no leader", At(1));
  waits_.Note(Kind::kTable, {"orders", 2}, "disk_full", At(3));
  EXPECT_THAT(WarningsAt(4), testing::IsEmpty());
  EXPECT_THAT(WarningsAt(5), testing::ElementsAre("blocked on orders:2 for 5 s: disk_full"));
  EXPECT_THAT(WarningsAt(14), testing::IsEmpty());
  waits_.Update(Kind::kTable, {"orders", 2}, "", At(14));
  EXPECT_THAT(WarningsAt(15), testing::ElementsAre("blocked on orders:1 for 14 s: no leader"));
}

TEST_F(MemberWaitsTest, ShortWaitsInARow_AreSilent) {
  for (int second = 0; second < 60; second += 4) {
    waits_.Note(Kind::kAppend, {"billing", 0}, "an append", At(second));
    EXPECT_THAT(WarningsAt(second + 4), testing::IsEmpty());
    EXPECT_EQ(waits_.End(Kind::kAppend, {"billing", 0}, At(second + 4)), At(4) - At(0));
  }
}

TEST_F(MemberWaitsTest, Append_IsExplainedOnlyByARetrySinceItsStart) {
  waits_.NoteAppendRetry("NOT_LEADER", At(0));
  waits_.Note(Kind::kAppend, {"billing", 0}, "an append", At(1));
  EXPECT_THAT(WarningsAt(6), testing::ElementsAre(testing::EndsWith("s: an append")));
  waits_.NoteAppendRetry("STORAGE_FULL", At(7));
  EXPECT_THAT(WarningsAt(16), testing::ElementsAre(testing::EndsWith("append: STORAGE_FULL")));
}

TEST_F(MemberWaitsTest, SlowBatch_IsReportedOnceAndBlocksNothing) {
  waits_.Note(Kind::kBatch, {"orders", 3}, "", At(0));
  EXPECT_THAT(WarningsAt(10), testing::IsEmpty());
  EXPECT_THAT(WarningsAt(11),
              testing::ElementsAre(testing::HasSubstr("orders:3 is still running")));
  EXPECT_THAT(WarningsAt(60), testing::IsEmpty());
}

}  // namespace
}  // namespace quorum::client
