// Members that fall silent, return, are replaced, or meet a new coordinator.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/service/lead/stage.h"

namespace quorum::lead {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using Cause = StreamGone::Cause;
using Reason = EndStream::Reason;

constexpr Settings kLeases{seconds(10), seconds(10), false};

TEST(MembersTest, AClosedConnectionLeavesTheGraceTime) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Disconnect(m[0], Cause::kClosedByMember);
  stage.Pass(milliseconds(299));
  stage.Rejoin(m[0]);
  stage.Pass(seconds(1));
  EXPECT_EQ(stage.writes, 2);
  stage.Disconnect(m[0], Cause::kClosedByMember);
  stage.Pass(milliseconds(300));
  EXPECT_THAT(m[1]->owns, SizeIs(2));
}

TEST(MembersTest, ALostRelayLeavesTheWholeTimeout) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Disconnect(m[0], Cause::kInterrupted);
  stage.Pass(milliseconds(9999));
  EXPECT_THAT(m[1]->owns, SizeIs(1));
  stage.Pass(milliseconds(1));
  EXPECT_THAT(m[1]->owns, SizeIs(2));
}

TEST(MembersTest, TheCloseOfAnOlderStreamIsIgnored) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  const StreamId older = m[0]->stream;
  stage.Rejoin(m[0]);
  stage.Do(StreamGone{older, Cause::kClosedByMember});
  stage.Pass(seconds(30));
  EXPECT_EQ(stage.writes, 2);
}

TEST(MembersTest, AJoinThatIsGivenUpIsNoSignOfDeath) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.holds_rounds = true;
  stage.Rejoin(m[0]);
  stage.Disconnect(m[0], Cause::kClosedByMember);
  stage.holds_rounds = false;
  stage.Resume();
  stage.Pass(seconds(5));
  EXPECT_EQ(stage.writes, 2);
}

TEST(MembersTest, ASilentMemberIsToldOfItsLossAndItsClaimsAreRefused) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  const auto owned = m[0]->owns;
  m[0]->beats = false;
  stage.Pass(seconds(10));
  EXPECT_EQ(m[0]->losses, 1);
  EXPECT_EQ(m[0]->ended, Reason::kExpired);
  m[0]->owns = owned;
  stage.Rejoin(m[0]);
  EXPECT_THAT(m[0]->owns, IsEmpty());
}

TEST(MembersTest, APausedCoordinatorEvictsNobodyWhoseHeartbeatWaits) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.holds_rounds = true;
  stage.Jump(seconds(10));
  stage.Do(TimePassed{});
  stage.Do(Heartbeat{m[0]->stream, 99});
  EXPECT_EQ(m[1]->ended, std::nullopt);
  stage.holds_rounds = false;
  stage.Resume();
  EXPECT_THAT(m[0]->owns, SizeIs(2));
  EXPECT_EQ(m[0]->losses, 0);
}

TEST(MembersTest, AfterALongPauseHeartbeatsGetTimeEvenIfRoundsTakeNone) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  m[1]->beats = false;
  stage.Jump(seconds(60));
  stage.Do(TimePassed{});
  EXPECT_EQ(m[0]->ended, std::nullopt);
  m[0]->beats = false;
  stage.Do(Heartbeat{m[0]->stream, 99});
  stage.Pass(seconds(1));
  EXPECT_EQ(m[1]->ended, Reason::kExpired);
  EXPECT_THAT(m[0]->owns, SizeIs(2));
  EXPECT_EQ(m[0]->losses, 0);
}

TEST(MembersTest, WithoutProofThereIsNoAliveNoJoinedAndNoEviction) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Pass(milliseconds(500));
  const uint64_t answered = m[0]->answered;
  stage.rounds_fail = true;
  m[1]->beats = false;
  const Actor& late = stage.Start("late");
  stage.Pass(seconds(30));
  EXPECT_EQ(m[0]->answered, answered);
  EXPECT_FALSE(late.joined);
  EXPECT_EQ(m[1]->losses, 0);
}

TEST(MembersTest, AliveNamesThePartitionThatStaysUnownedWithItsError) {
  Stage stage(3);
  stage.leaderless = {1};
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Pass(seconds(3));
  EXPECT_EQ(m[0]->warnings, 0);
  stage.Pass(seconds(6));
  for (const Actor* member : m) {
    ASSERT_TRUE(member->unowned.has_value());
    EXPECT_EQ(member->unowned->partition, 1u);
    EXPECT_EQ(member->unowned->reason, "no leader");
    EXPECT_GE(member->unowned->duration, seconds(7));
  }
  stage.leaderless.clear();
  stage.Pass(seconds(5));
  EXPECT_FALSE(m[0]->unowned.has_value());
}

TEST(MembersTest, ACrashARebalanceAndAnElectionNameNoPartition) {
  Stage stage(4, Settings{seconds(10), seconds(10)});
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Pass(seconds(20));
  stage.Disconnect(m[1], StreamGone::Cause::kClosedByMember);
  stage.Pass(seconds(20));
  Actor& late = stage.Start("late");
  stage.Pass(seconds(20));
  stage.Elect();
  stage.Rejoin(m[0]);
  stage.Rejoin(&late);
  stage.Pass(seconds(20));
  EXPECT_THAT(late.owns, SizeIs(2));
  EXPECT_EQ(m[0]->warnings + late.warnings, 0);
}

TEST(MembersTest, WithALongTimeoutEachHeartbeatIsAnsweredBeforeTheNext) {
  Stage stage(1, Settings{std::chrono::hours(1)});
  const Actor& a = *stage.StartMany(1)[0];
  stage.Pass(seconds(30));
  EXPECT_GE(a.sent, 10u);
  EXPECT_GE(a.answered, a.sent - 1);
}

TEST(MembersTest, RoundsThatAreSlowerThanHeartbeatsStillAnswerThem) {
  Stage stage(1);
  const Actor& a = *stage.StartMany(1)[0];
  stage.holds_rounds = true;
  for (int i = 0; i < 5; ++i) {
    const uint64_t answered = a.answered;
    stage.Pass(milliseconds(2500));
    stage.Resume();
    EXPECT_GT(a.answered, answered);
    EXPECT_LT(a.answered, a.sent);
  }
}

TEST(MembersTest, ANewInstanceInheritsAndTheOldOneCannotReturn) {
  Stage stage(4);
  const std::vector<Actor*> m = stage.StartMany(2);
  const uint32_t partition = m[0]->owns.begin()->first;
  const Actor& heir = stage.Start("m0");
  EXPECT_EQ(m[0]->ended, Reason::kReplaced);
  EXPECT_EQ(m[0]->losses, 2);
  EXPECT_THAT(heir.owns, SizeIs(2));
  EXPECT_EQ(stage.BindingOf(partition).instance, heir.instance);
  stage.Rejoin(m[0]);
  EXPECT_EQ(m[0]->ended, Reason::kReplaced);
  EXPECT_TRUE(heir.joined);
  EXPECT_EQ(stage.writes, 6);
}

TEST(MembersTest, AReplacedInstanceCannotReturnAtANewCoordinator) {
  for (const bool claim_waits : {false, true}) {
    Stage stage(1);
    Actor* old = stage.StartMany(1)[0];
    const auto owned = old->owns;
    Actor& heir = stage.Start("m0");
    stage.Elect();
    if (claim_waits) stage.leaderless = {0};
    stage.Rejoin(&heir);
    old->owns = owned;
    stage.Rejoin(old);
    EXPECT_EQ(old->ended, Reason::kReplaced);
    EXPECT_EQ(heir.ended, std::nullopt);
  }
}

TEST(MembersTest, WithLeasesAnHeirWaitsATimeoutAfterTheLastAlive) {
  Stage stage(1, kLeases);
  stage.Start("a");
  stage.Pass(seconds(20));
  const Actor& heir = stage.Start("a");
  stage.Pass(milliseconds(9999));
  EXPECT_EQ(heir.grants, 0);
  stage.Pass(milliseconds(1));
  EXPECT_EQ(heir.grants, 1);
}

TEST(MembersTest, ARestoredTopicWithLeasesWaitsForTheOwnersOfTheOldOne) {
  Settings restored = kLeases;
  restored.restored = true;
  Stage stage(1, restored);
  const Actor& first = stage.Start("a");
  stage.Pass(seconds(9));
  EXPECT_EQ(first.grants, 0);
  stage.Pass(seconds(2));
  EXPECT_EQ(first.grants, 1);
}

TEST(MembersTest, WithLeasesOnlyAReleasedPartitionMovesAtOnce) {
  Stage stage(2, kLeases);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Do(Leave{m[0]->stream});
  EXPECT_THAT(m[1]->owns, SizeIs(2));
  m[1]->answers_revoke = false;
  stage.Do(Leave{m[1]->stream});
  stage.Pass(seconds(10));
  EXPECT_EQ(m[1]->losses, 2);
  const Actor& next = stage.Start("next");
  stage.Pass(milliseconds(8900));
  EXPECT_EQ(next.grants, 0);
  stage.Pass(milliseconds(1100));
  EXPECT_EQ(next.grants, 2);
}

TEST(MembersTest, AGrantThatWasNotClaimedIsMadeAgainWithANewToken) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  m[0]->owns.clear();
  stage.Rejoin(m[0]);
  ASSERT_THAT(m[0]->owns, SizeIs(1));
  EXPECT_EQ(m[0]->owns.begin()->second.token, Offset(3));
}

TEST(MembersTest, ANewCoordinatorMovesNothingWhileTheMembersReturn) {
  Stage stage(9);
  const std::vector<Actor*> m = stage.StartMany(3);
  stage.Elect();
  for (Actor* actor : m) {
    stage.Pass(seconds(3));
    stage.Rejoin(actor);
    EXPECT_THAT(actor->owns, SizeIs(3));
  }
  stage.Pass(seconds(60));
  EXPECT_EQ(stage.writes, 9);
}

TEST(MembersTest, ANewCoordinatorBalancesAndFreesAfterItsFirstTimeout) {
  Stage stage(6);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Elect();
  stage.Rejoin(m[0]);
  const Actor& b = stage.Start("b");
  const Actor& c = stage.Start("c");
  stage.Pass(milliseconds(9999));
  EXPECT_EQ(stage.writes, 6);
  stage.Pass(milliseconds(1));
  EXPECT_THAT(b.owns, SizeIs(2));
  EXPECT_THAT(c.owns, SizeIs(2));
}

TEST(MembersTest, ANewCoordinatorLetsAMemberLeaveAtOnce) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Elect();
  for (Actor* actor : m) stage.Rejoin(actor);
  stage.Do(Leave{m[0]->stream});
  EXPECT_THAT(m[1]->owns, SizeIs(2));
}

TEST(MembersTest, AClaimNeedsTheTokenTheEpochAndTheInstanceOfTheBinding) {
  Stage stage(4);
  Actor& a = *stage.StartMany(1)[0];
  Actor& liar = stage.Start("liar");
  stage.Elect();
  stage.InitProducer(2);
  liar.owns = a.owns;
  stage.Rejoin(&liar);
  EXPECT_THAT(liar.owns, IsEmpty());
  a.owns[0].token = Offset(99);
  a.owns[1].leader_epoch = Epoch(2);
  stage.Rejoin(&a);
  EXPECT_THAT(a.owns, ElementsAre(::testing::Key(3)));
}

TEST(MembersTest, AClaimWaitsHalfATimeoutForALeader) {
  Stage stage(3);
  Actor& a = *stage.StartMany(1)[0];
  stage.Elect();
  stage.leaderless = {1, 2};
  stage.Rejoin(&a);
  stage.Pass(seconds(3));
  stage.leaderless = {2};
  stage.Rejoin(&a);
  stage.Pass(milliseconds(1999));
  EXPECT_FALSE(a.joined);
  stage.Pass(milliseconds(1));
  EXPECT_THAT(a.owns, SizeIs(2));
  stage.leaderless.clear();
  stage.Pass(seconds(5));
  EXPECT_THAT(a.owns, SizeIs(3));
  EXPECT_EQ(stage.writes, 4);
}

TEST(MembersTest, ANewTimeoutEndsTheStreamsAndMovesNothing) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Do(SettingsChanged{Settings{seconds(3)}});
  stage.Pass(seconds(1));
  for (Actor* actor : m) {
    EXPECT_EQ(actor->ended, Reason::kSettingsChanged);
    stage.Rejoin(actor);
  }
  stage.Pass(seconds(30));
  EXPECT_EQ(stage.writes, 2);
  m[0]->beats = false;
  stage.Pass(seconds(3));
  EXPECT_THAT(m[1]->owns, SizeIs(2));
}

TEST(MembersTest, AddedPartitionsAreSharedAndTheOthersStay) {
  Stage stage(2);
  const std::vector<Actor*> m = stage.StartMany(2);
  stage.Pass(seconds(30));
  stage.Do(SettingsChanged{Settings(), 6});
  for (Actor* actor : m) {
    EXPECT_EQ(actor->ended, Reason::kSettingsChanged);
    stage.Rejoin(actor);
  }
  stage.Pass(seconds(1));
  for (const Actor* actor : m) EXPECT_THAT(actor->owns, SizeIs(3));
  EXPECT_EQ(stage.writes, 6);
}

TEST(MembersTest, AnAddedPartitionWaitsForTheOwnerThatAnEarlierCoordinatorChose) {
  Stage stage(1);
  stage.Do(SettingsChanged{Settings(), 2});
  std::vector<Actor*> m = stage.StartMany(2);
  if (m[0]->owns.count(0) == 0) std::swap(m[0], m[1]);
  // The new coordinator begins with one partition.
  stage.Elect();
  stage.Rejoin(m[0]);
  stage.Do(SettingsChanged{Settings(), 2});
  stage.Rejoin(m[0]);
  stage.Pass(seconds(2));
  stage.Rejoin(m[1]);
  stage.Pass(seconds(30));
  EXPECT_THAT(m[1]->owns, SizeIs(1));
  EXPECT_EQ(stage.writes, 2);
}

TEST(MembersTest, LimitsRefuseOnlyTheNewcomer) {
  Stage stage(1);
  stage.holds_rounds = true;
  for (size_t i = 0; i < kMembersMax; ++i) ASSERT_FALSE(stage.Start(std::to_string(i)).ended);
  EXPECT_EQ(stage.Start("more").ended, Reason::kTooManyMembers);
  EXPECT_FALSE(stage.Start("0").ended);
  stage.holds_rounds = false;
  stage.Resume();
  for (size_t i = 2; i < kGroupsMax; ++i) ASSERT_FALSE(stage.Start("a", std::to_string(i)).ended);
  const Actor& last = stage.Start("a", "last");
  EXPECT_EQ(stage.Start("a", "more").ended, Reason::kTooManyGroups);
  stage.Do(Leave{last.stream});
  EXPECT_TRUE(stage.Start("a", "more").joined);
}

TEST(MembersTest, TheDescriptionShowsMembersHoldingsAndGroups) {
  Stage stage(3, Settings{seconds(10), milliseconds(300), true});
  const Coordinator& coordinator = stage.coordinator();
  stage.leaderless = {2};
  const std::vector<Actor*> m = stage.StartMany(2);
  const uint64_t version = coordinator.VersionOf("lead");
  const uint64_t version_of_none = coordinator.VersionOf("none");
  stage.Disconnect(m[1], Cause::kInterrupted);
  EXPECT_NE(coordinator.VersionOf("lead"), version);
  stage.Start("a", "backups");
  EXPECT_NE(coordinator.VersionOf("none"), version_of_none);

  const Owners owners = coordinator.Describe("lead");
  ASSERT_THAT(owners.members, SizeIs(2));
  EXPECT_EQ(owners.members[0].address, "at m0");
  EXPECT_THAT(owners.members[0].partitions, ElementsAre(m[0]->owns.at(0)));
  EXPECT_THAT(owners.members[0].standby, ElementsAre(1));
  EXPECT_FALSE(owners.members[0].disconnected);
  EXPECT_TRUE(owners.members[1].disconnected);
  EXPECT_THAT(owners.unowned, ElementsAre(2));
  EXPECT_THAT(owners.groups, ElementsAre("backups", "lead"));
  EXPECT_THAT(coordinator.Describe("none").unowned, SizeIs(3));
  EXPECT_EQ(coordinator.Count().members, 3u);
  EXPECT_EQ(coordinator.Count().unowned, 4u);
}

}  // namespace
}  // namespace quorum::lead
