// CallRoute never sends a call again that may have been executed, and finds the leader for every
// other call before the deadline. These tests check single steps, and call_route_model_test checks
// whole calls.

#include "service/frontend/routing/call_route.h"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <vector>

#include "base/plant_testing.h"
#include "base/prng.h"

namespace quorum::frontend {
namespace {

using Step = CallRoute::Step;

constexpr MonoTime kStart{std::chrono::seconds(10)};
constexpr MonoTime kDeadline{std::chrono::seconds(40)};
constexpr NodeId kSelf{1};

CallRoute MakeRoute(bool may_forward = true, bool may_wait = true) {
  return CallRoute({kSelf, may_forward, may_wait}, {NodeId(2), kSelf, NodeId(3)}, kDeadline);
}

TEST(CallRouteTest, TheLeaderIsAskedDirectly) {
  CallRoute here = MakeRoute();
  EXPECT_EQ(here.Begin(kSelf, kStart).step, Step::kHere);
  CallRoute there = MakeRoute();
  const CallRoute::Next next = there.Begin(NodeId(3), kStart);
  EXPECT_EQ(next.step, Step::kForward);
  EXPECT_EQ(next.target, NodeId(3));
}

TEST(CallRouteTest, WithoutHintTheOwnReplicaIsAskedFirst) {
  CallRoute route = MakeRoute();
  EXPECT_EQ(route.Begin(std::nullopt, kStart).step, Step::kHere);
}

TEST(CallRouteTest, WithoutOwnReplicaTheAssignedOnesAreAsked) {
  CallRoute route({kSelf, true, true}, {NodeId(2), NodeId(3)}, kDeadline);
  EXPECT_EQ(route.Begin(std::nullopt, kStart).target, NodeId(2));
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, std::nullopt, kStart).step, Step::kWait);
  EXPECT_EQ(route.Begin(std::nullopt, kStart).target, NodeId(3));
}

TEST(CallRouteTest, ANewHintIsFollowedAtOnce) {
  CallRoute route = MakeRoute();
  (void)route.Begin(NodeId(2), kStart);
  const CallRoute::Next next = route.After(AttemptResult::kElsewhere, NodeId(3), kStart);
  EXPECT_EQ(next.step, Step::kForward);
  EXPECT_EQ(next.target, NodeId(3));
}

TEST(CallRouteTest, IfTwoNodesNameEachOtherAsLeaderTheCallWaits) {
  CallRoute route = MakeRoute();
  CallRoute::Next next = route.Begin(NodeId(2), kStart);
  int attempts = 1;
  while (next.step == Step::kForward) {
    const NodeId other = next.target == NodeId(2) ? NodeId(3) : NodeId(2);
    next = route.After(AttemptResult::kElsewhere, other, kStart);
    if (next.step == Step::kForward) ++attempts;
  }
  EXPECT_EQ(next.step, Step::kWait);
  EXPECT_LE(attempts, 3);
}

TEST(CallRouteTest, ACallThatMayBeExecutedIsNotSentAgain) {
  for (const AttemptResult result :
       {AttemptResult::kUnknown, AttemptResult::kDone, AttemptResult::kRefused}) {
    CallRoute route = MakeRoute();
    (void)route.Begin(NodeId(2), kStart);
    EXPECT_EQ(route.After(result, NodeId(3), kStart).step, Step::kAnswer);
  }
}

TEST(CallRouteTest, ACallThatMayBeRepeatedIsSentAgainAfterAWait) {
  RouteRules rules{kSelf, true, true, true};
  CallRoute route(rules, {NodeId(2), kSelf, NodeId(3)}, kDeadline);
  (void)route.Begin(NodeId(2), kStart);
  EXPECT_EQ(route.After(AttemptResult::kUnknown, NodeId(3), kStart).step, Step::kWait);
  EXPECT_EQ(route.Begin(NodeId(3), kStart).target, NodeId(3));
  EXPECT_EQ(route.After(AttemptResult::kRefused, NodeId(3), kStart).step, Step::kAnswer);
  (void)route.Begin(NodeId(2), kStart);
  EXPECT_EQ(route.After(AttemptResult::kUnknown, NodeId(3), kDeadline).step, Step::kAnswer);
  rules.may_forward = false;
  CallRoute stays(rules, {NodeId(2), kSelf, NodeId(3)}, kDeadline);
  (void)stays.Begin(NodeId(2), kStart);
  EXPECT_EQ(stays.After(AttemptResult::kUnknown, NodeId(3), kStart).step, Step::kAnswer);
}

// With this planted bug the tests above fail.
TEST(CallRouteTest, ThePlantedBugSendsSuchACallAgain) {
  plants::SetPlant(Plant::kForwarderRepeatsUnknown);
  CallRoute route = MakeRoute();
  (void)route.Begin(NodeId(2), kStart);
  EXPECT_EQ(route.After(AttemptResult::kUnknown, NodeId(3), kStart).step, Step::kForward);
  plants::SetPlant(Plant::kNone);
}

TEST(CallRouteTest, IfTheLeaderIsDownAnotherReplicaIsAsked) {
  CallRoute route = MakeRoute();
  EXPECT_EQ(route.Begin(NodeId(3), kStart).target, NodeId(3));
  EXPECT_EQ(route.After(AttemptResult::kNotSent, NodeId(3), kStart).step, Step::kWait);
  // The hint still names node 3.
  EXPECT_EQ(route.Begin(NodeId(3), kStart).step, Step::kHere);
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, NodeId(3), kStart).target, NodeId(3));
  EXPECT_EQ(route.After(AttemptResult::kNotSent, NodeId(3), kStart).step, Step::kWait);
  EXPECT_EQ(route.Begin(NodeId(3), kStart).target, NodeId(3));
}

TEST(CallRouteTest, IfTheHintedNodeDoesNotLeadAnotherReplicaIsAsked) {
  CallRoute route = MakeRoute();
  EXPECT_EQ(route.Begin(NodeId(3), kStart).target, NodeId(3));
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, NodeId(3), kStart).step, Step::kWait);
  EXPECT_NE(route.Begin(NodeId(3), kStart).target, NodeId(3));
}

TEST(CallRouteTest, IfANodeHangsAnotherReplicaIsAsked) {
  CallRoute route({kSelf, true, true, /*may_repeat=*/true}, {NodeId(2), kSelf, NodeId(3)},
                  kDeadline);
  EXPECT_EQ(route.Begin(NodeId(3), kStart).target, NodeId(3));
  EXPECT_EQ(route.After(AttemptResult::kUnknown, NodeId(3), kStart).step, Step::kWait);
  EXPECT_NE(route.Begin(NodeId(3), kStart).target, NodeId(3));
}

TEST(CallRouteTest, IfAnyReplicaCanAnswerTheOwnOneIsAskedFirst) {
  const RouteRules rules{kSelf, true, true, true, /*any_replica=*/true};
  CallRoute route(rules, {NodeId(2), NodeId(3)}, kDeadline);
  EXPECT_EQ(route.Begin(NodeId(2), kStart).step, Step::kHere);
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, NodeId(2), kStart).target, NodeId(2));
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, NodeId(2), kStart).step, Step::kWait);
  EXPECT_NE(route.Begin(NodeId(2), kStart).step, Step::kHere);
}

TEST(CallRouteTest, IfForwardingIsForbiddenTheHintIsTheAnswer) {
  CallRoute route = MakeRoute(false);
  EXPECT_EQ(route.Begin(NodeId(2), kStart).step, Step::kHere);
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, NodeId(2), kStart).step, Step::kGiveUp);
}

TEST(CallRouteTest, IfForwardingIsForbiddenTheCallWaitsForALeader) {
  CallRoute route = MakeRoute(false);
  (void)route.Begin(std::nullopt, kStart);
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, std::nullopt, kStart).step, Step::kWait);
  EXPECT_EQ(route.Begin(kSelf, kStart).step, Step::kHere);
}

TEST(CallRouteTest, AForwardedCallIsAnsweredAtOnce) {
  CallRoute route = MakeRoute(false, false);
  (void)route.Begin(std::nullopt, kStart);
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, std::nullopt, kStart).step, Step::kGiveUp);
}

TEST(CallRouteTest, NothingBeginsAfterTheDeadline) {
  CallRoute late = MakeRoute();
  EXPECT_EQ(late.Begin(kSelf, kDeadline).step, Step::kGiveUp);
  CallRoute route = MakeRoute();
  (void)route.Begin(NodeId(2), kStart);
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, NodeId(3), kDeadline).step, Step::kGiveUp);
  EXPECT_EQ(route.After(AttemptResult::kNotSent, NodeId(3), kDeadline).step, Step::kGiveUp);
}

TEST(CallRouteTest, WaitsAreShortWhileALeaderMayBeHandingOver) {
  CallRoute route = MakeRoute();
  MonoTime now = kStart;
  Duration wait = Duration::zero();
  while (now < kStart + std::chrono::milliseconds(700)) {
    route.Begin(kSelf, now);
    // The leader refuses and still names itself.
    CallRoute::Next next = route.After(AttemptResult::kElsewhere, kSelf, now);
    while (next.step == Step::kHere) next = route.After(AttemptResult::kElsewhere, kSelf, now);
    ASSERT_EQ(next.step, Step::kWait);
    wait = next.wait;
    if (now < kStart + std::chrono::milliseconds(280)) {
      EXPECT_LE(wait, std::chrono::milliseconds(20));
    }
    now += wait;
  }
  EXPECT_EQ(wait, std::chrono::milliseconds(100));
}

TEST(CallRouteTest, AWaitingCallFollowsAMove) {
  CallRoute route = MakeRoute();
  route.Begin(std::nullopt, kStart);
  EXPECT_EQ(route.After(AttemptResult::kElsewhere, std::nullopt, kStart).step, Step::kWait);
  route.SetReplicas({NodeId(7)});
  EXPECT_EQ(route.Begin(std::nullopt, kStart).target, NodeId(7));
}

TEST(CallRouteTest, AWaitEndsAtTheDeadlineAtTheLatest) {
  CallRoute route = MakeRoute();
  (void)route.Begin(NodeId(2), kStart);
  const MonoTime late = kDeadline - std::chrono::milliseconds(1);
  const CallRoute::Next next = route.After(AttemptResult::kElsewhere, std::nullopt, late);
  EXPECT_EQ(next.step, Step::kWait);
  EXPECT_EQ(late + next.wait, kDeadline);
}

// The guarantees in call_route.h hold for any sequence of results and hints.
TEST(CallRouteTest, RandomResultsKeepTheGuarantees) {
  Prng prng(41);
  for (int round = 0; round < 2'000; ++round) {
    const bool may_forward = prng.Chance(700'000);
    const bool may_wait = prng.Chance(700'000);
    const bool may_repeat = prng.Chance(500'000);
    CallRoute route({kSelf, may_forward, may_wait, may_repeat}, {NodeId(2), kSelf, NodeId(3)},
                    kDeadline);
    MonoTime now = kStart;
    const auto hint = [&prng]() -> std::optional<NodeId> {
      if (prng.Chance(300'000)) return std::nullopt;
      return NodeId(static_cast<int32_t>(1 + prng.Below(3)));
    };
    CallRoute::Next next = route.Begin(hint(), now);
    int in_a_row = 0;
    for (int step = 0; step < 500; ++step) {
      if (next.step == Step::kAnswer || next.step == Step::kGiveUp) break;
      ASSERT_LT(now, kDeadline);
      if (next.step == Step::kWait) {
        ASSERT_GT(next.wait.count(), 0);
        in_a_row = 0;
        now += next.wait + std::chrono::milliseconds(prng.Below(500));
        next = route.Begin(hint(), now);
        continue;
      }
      ASSERT_LE(++in_a_row, 3);
      if (next.step == Step::kForward) {
        ASSERT_TRUE(may_forward);
        ASSERT_NE(next.target, kSelf);
      }
      const auto result = static_cast<AttemptResult>(prng.Below(5));
      next = route.After(result, hint(), now);
      const bool repeats = may_repeat && may_forward && may_wait && now < kDeadline;
      const bool final = (result == AttemptResult::kUnknown && !repeats) ||
                         result == AttemptResult::kDone || result == AttemptResult::kRefused;
      ASSERT_EQ(next.step == Step::kAnswer, final);
    }
    EXPECT_TRUE(next.step == Step::kAnswer || next.step == Step::kGiveUp);
  }
}

}  // namespace
}  // namespace quorum::frontend
