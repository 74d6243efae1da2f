#include "service/server/health/health_pace.h"

#include <gtest/gtest.h>

#include <chrono>

namespace quorum::server {
namespace {

using std::chrono::seconds;

constexpr MonoTime kStart(seconds(100));

TEST(HealthPaceTest, HurriesUntilTheNodeIsReadyOrItsStartDragsOn) {
  HealthPace pace(kStart);
  EXPECT_TRUE(pace.PollsFast(kStart + seconds(29)));
  EXPECT_FALSE(pace.PollsFast(kStart + seconds(30)));
  pace.NoteReady();
  EXPECT_FALSE(pace.PollsFast(kStart));
}

TEST(HealthPaceTest, HurriesForAMomentWhenAnotherNodeStarts) {
  HealthPace pace(kStart);
  pace.NoteReady();
  pace.NoteRecountRequest(kStart + seconds(60));
  EXPECT_TRUE(pace.PollsFast(kStart + seconds(60)));
  EXPECT_FALSE(pace.PollsFast(kStart + seconds(61)));
}

TEST(HealthPaceTest, OnlyAStartingNodeWantsCountsThatAreNewerThanItsRegistration) {
  HealthPace pace(kStart);
  EXPECT_EQ(pace.OldestCount(kStart, kStart), kStart);
  EXPECT_EQ(pace.OldestCount(kStart, kStart + seconds(8)), kStart + seconds(7));
  EXPECT_EQ(pace.OldestCount(kStart, kStart + seconds(80)), kStart + seconds(70));
  pace.NoteReady();
  EXPECT_EQ(pace.OldestCount(kStart, kStart + seconds(80)), kStart);
}

}  // namespace
}  // namespace quorum::server
