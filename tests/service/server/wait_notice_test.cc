#include "service/server/process/wait_notice.h"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <string>
#include <vector>

namespace quorum::server {
namespace {

// The seconds at which a line is due.
std::vector<int> Lines(int patience, int end, const std::function<std::string(int)>& why) {
  WaitNotice notice{std::chrono::seconds(patience)};
  std::vector<int> due;
  for (int second = 0; second < end; ++second) {
    if (notice.IsDue(MonoTime() + std::chrono::seconds(second), why(second))) due.push_back(second);
  }
  return due;
}

TEST(WaitNoticeTest, TheSameReasonIsRepeatedOnceAMinute) {
  EXPECT_EQ(Lines(0, 130, [](int) { return "a"; }), (std::vector<int>{0, 60, 120}));
}

TEST(WaitNoticeTest, AReasonThatAlwaysChangesDoesNotFillTheLog) {
  EXPECT_EQ(Lines(0, 12, [](int at) { return std::to_string(at); }), (std::vector<int>{0, 5, 10}));
}

TEST(WaitNoticeTest, EachWaitGetsTheWholePatience) {
  EXPECT_EQ(Lines(5, 20, [](int at) { return at == 4 || at == 12 ? "" : "a"; }),
            (std::vector<int>{10, 18}));
}

}  // namespace
}  // namespace quorum::server
