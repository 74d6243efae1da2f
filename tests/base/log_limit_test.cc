#include "base/log_limit.h"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>

namespace quorum {
namespace {

TEST(LogLimitTest, ASecondHasAHundredLinesAndTheNextLineCountsTheRest) {
  LogLimit limit;
  for (int i = 0; i < 100; ++i) EXPECT_EQ(limit.Admit(MonoTime()), 0u);
  for (int i = 0; i < 7; ++i) {
    EXPECT_EQ(limit.Admit(MonoTime(std::chrono::milliseconds(999))), std::nullopt);
  }
  EXPECT_EQ(limit.Admit(MonoTime(std::chrono::seconds(1))), 7u);
  EXPECT_EQ(limit.Admit(MonoTime(std::chrono::seconds(1))), 0u);
}

}  // namespace
}  // namespace quorum
