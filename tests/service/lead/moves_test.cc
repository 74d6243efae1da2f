// Grants, balance and planned moves.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/service/lead/stage.h"

namespace quorum::lead {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST(MovesTest, JoinsWithin200MsShareOnePlan) {
  Stage stage(6);
  Actor& a = stage.Start("a");
  stage.Pass(milliseconds(199));
  Actor& b = stage.Start("b");
  stage.Pass(milliseconds(1));
  EXPECT_THAT(a.owns, SizeIs(3));
  EXPECT_THAT(b.owns, SizeIs(3));
  EXPECT_EQ(stage.writes, 6);
}

TEST(MovesTest, AGrantWaitsForItsCommitAndForARoundThatBeganAfterIt) {
  Stage stage(1);
  stage.holds_binds = true;
  Actor& a = stage.Start("a");
  stage.Pass(milliseconds(500));
  stage.holds_rounds = true;
  stage.Do(Heartbeat{a.stream, 77});
  EXPECT_EQ(a.grants, 0);
  // The binding is committed, and a round ends that began before.
  stage.Resume();
  EXPECT_EQ(stage.writes, 1);
  EXPECT_EQ(a.answered, 77u);
  EXPECT_EQ(a.grants, 0);
  stage.Resume();
  EXPECT_EQ(a.owns.at(0).token, stage.BindingOf(0).token);
}

TEST(MovesTest, ABindingOfUnknownOutcomeIsReplacedAndNeverGranted) {
  Stage stage(1);
  stage.answers_to_lose = 1;
  const Actor& a = *stage.StartMany(1)[0];
  EXPECT_EQ(stage.writes, 2);
  EXPECT_EQ(a.grants, 1);
  EXPECT_EQ(a.owns.at(0).token, Offset(2));
}

TEST(MovesTest, APartitionWithoutALeaderDelaysNoOtherAndIsTriedWithPauses) {
  Stage stage(3);
  stage.leaderless = {1};
  const Actor& a = *stage.StartMany(1)[0];
  EXPECT_THAT(a.owns, SizeIs(2));
  stage.Pass(seconds(60));
  EXPECT_LT(stage.asks, 80);
  stage.leaderless.clear();
  stage.Pass(seconds(1));
  EXPECT_THAT(a.owns, SizeIs(3));
}

TEST(MovesTest, ATenthMemberGetsATenthAndAllOfItWarm) {
  Stage stage(1000);
  stage.StartMany(9);
  const Actor& tenth = stage.Start("tenth");
  stage.Pass(milliseconds(200));
  EXPECT_EQ(tenth.warm_grants, 100);
  stage.Pass(seconds(30));
  EXPECT_EQ(stage.writes, 1100);
}

TEST(MovesTest, EachStepOfAMoveWaitsForItsAnswer) {
  Stage stage(2);
  Actor& a = *stage.StartMany(1)[0];
  a.answers_revoke = false;
  Actor& b = stage.Start("b");
  b.answers_standby = false;
  stage.Pass(seconds(5));
  ASSERT_THAT(b.reads, ElementsAre(0));
  EXPECT_THAT(a.revoked, IsEmpty());
  stage.Do(Ready{b.stream, {0, 1}});
  EXPECT_THAT(a.revoked, ElementsAre(0));
  stage.Do(Release{a.stream, {{0, a.owns.at(0).token + 1}}});
  stage.Do(Release{b.stream, {a.owns.at(0)}});
  EXPECT_EQ(stage.writes, 2);
  stage.Do(Release{a.stream, {a.owns.at(0)}});
  EXPECT_EQ(b.warm_grants, 1);
}

TEST(MovesTest, AMoveGoesOnWhenItsWaitsAreOver) {
  Stage stage(2);
  Actor& a = *stage.StartMany(1)[0];
  a.answers_revoke = false;
  Actor& b = stage.Start("b");
  b.answers_standby = false;
  stage.Pass(milliseconds(20'199));
  EXPECT_THAT(a.revoked, SizeIs(1));
  EXPECT_EQ(b.grants, 0);
  stage.Pass(milliseconds(1));
  EXPECT_EQ(a.losses, 1);
  EXPECT_EQ(b.grants, 1);
}

TEST(MovesTest, AMoveIsCalledOffIfTheSuccessorDies) {
  Stage stage(2);
  const Actor& a = *stage.StartMany(1)[0];
  Actor& b = stage.Start("b");
  b.answers_standby = false;
  stage.Pass(seconds(1));
  stage.Disconnect(&b, StreamGone::Cause::kInterrupted);
  stage.Pass(seconds(60));
  EXPECT_THAT(a.revoked, IsEmpty());
  EXPECT_EQ(stage.writes, 2);
}

TEST(MovesTest, ARevokeAndAStandbyAreRepeatedOnANewStream) {
  Stage stage(2);
  Actor& a = *stage.StartMany(1)[0];
  a.answers_revoke = false;
  Actor& b = stage.Start("b");
  stage.Pass(seconds(1));
  stage.Rejoin(&b);
  a.answers_revoke = true;
  stage.Rejoin(&a);
  EXPECT_EQ(b.warm_grants, 1);
}

TEST(MovesTest, ALeavingMemberHandsOverWarmAndThenItsStreamEnds) {
  Stage stage(4);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Do(Leave{m[0]->stream});
  EXPECT_EQ(m[0]->ended, EndStream::Reason::kLeft);
  EXPECT_EQ(m[1]->warm_grants, 2);
  stage.Do(Leave{m[1]->stream});
  EXPECT_THAT(m[1]->revoked, SizeIs(4));
  EXPECT_EQ(m[1]->ended, EndStream::Reason::kLeft);
}

TEST(MovesTest, ReleasedPartitionsAreFreeForTheNextFirstMember) {
  Stage stage(2);
  for (int run = 0; run < 20; ++run) {
    const Actor& a = *stage.StartMany(1)[0];
    ASSERT_THAT(a.owns, SizeIs(2)) << run;
    stage.Do(Leave{a.stream});
  }
  EXPECT_EQ(stage.coordinator().wake_at(), kNever);
}

TEST(MovesTest, StandbysTakeOverWarmAndEvenly) {
  Stage stage(50, Settings{seconds(10), milliseconds(300), true});
  const std::vector<Actor*> m = stage.StartMany(5);
  stage.Disconnect(m[2], StreamGone::Cause::kClosedByMember);
  stage.Pass(seconds(1));
  int warm = 0;
  size_t reads = 0;
  for (const Actor* actor : {m[0], m[1], m[3], m[4]}) {
    EXPECT_THAT(actor->owns.size(), ::testing::AnyOf(12u, 13u));
    warm += actor->warm_grants;
    reads += actor->reads.size();
  }
  EXPECT_EQ(warm, 10);
  EXPECT_EQ(reads, 50u);
  EXPECT_EQ(stage.writes, 60);
  stage.Do(SettingsChanged{Settings()});
  EXPECT_THAT(m[0]->reads, IsEmpty());
}

TEST(MovesTest, AnIdleOwnerLearnsOfInitProducerWithinATimeout) {
  Stage stage(2);
  const Actor& a = *stage.StartMany(1)[0];
  stage.InitProducer(1);
  stage.Pass(seconds(10));
  EXPECT_EQ(a.losses, 1);
  EXPECT_EQ(a.owns.at(1).token, stage.BindingOf(1).token);
  EXPECT_EQ(stage.writes, 4);
}

TEST(MovesTest, AReplacedCoordinatorDoesNotBindOverItsSuccessor) {
  Stage stage(1);
  const Actor& a = *stage.StartMany(1)[0];
  stage.rounds_fail = true;
  stage.InitProducer(0);
  stage.Do(Release{a.stream, {a.owns.at(0)}});
  stage.Pass(seconds(30));
  EXPECT_EQ(stage.writes, 2);
}

TEST(MovesTest, ALargeIdleGroupWritesNothingAndSharesItsRounds) {
  Stage stage(10'000);
  for (int i = 0; i < 100; ++i) {
    stage.Start("m" + std::to_string(i));
    stage.Pass(milliseconds(1));
  }
  stage.Pass(seconds(15));
  EXPECT_EQ(stage.coordinator().Count().owned, 10'000u);
  const uint64_t version = stage.coordinator().VersionOf("lead");
  stage.rounds = stage.asks = stage.steps = stage.writes = 0;
  stage.Pass(seconds(10));
  EXPECT_EQ(stage.writes, 0);
  EXPECT_EQ(stage.asks, 1);
  EXPECT_LE(stage.rounds, 100);
  EXPECT_LE(stage.steps, 1250);
  EXPECT_EQ(stage.coordinator().VersionOf("lead"), version);
}

}  // namespace
}  // namespace quorum::lead
