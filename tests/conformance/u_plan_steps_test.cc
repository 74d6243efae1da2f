// Group U of the conformance list: which step a leader takes towards a plan, and why it waits
// (service/raft/plan_steps.h). The test plays the followers.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "service/raft/messages.h"
#include "service/raft/plan_steps.h"
#include "service/raft/voter_plan.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {
namespace {

using Ids = std::vector<int32_t>;
using Kind = raft::PlanWait::Kind;
using testing::ElementsAre;
using testing::IsEmpty;

constexpr Offset kVersion{10};

Ids UpTo(int32_t last) {
  Ids ids(static_cast<size_t>(last));
  std::iota(ids.begin(), ids.end(), 1);
  return ids;
}

// Replica 1 leads, and the replicas in `live_` fetch from it.
class PlanScript {
 public:
  // Leads for longer than a fetch timeout, so that the other voters count as dead.
  void Begin(int voters, const Ids& live) {
    Lead(replica_, voters);
    live_ = live;
    Pass(Ms(2'100));
  }

  void Assign(const Ids& ids) {
    plan_.assignment.clear();
    for (const int32_t id : ids) plan_.assignment.push_back(Key(id));
  }

  // A Fetch of a replica that all voters reach.
  raft::FetchRequest FetchOf(const ReplicaKey& key, Offset offset) const {
    const Epoch last = replica_.replica().log().epochs().EpochAt(offset + -1);
    raft::FetchRequest request = replica_.MakeFetch(0, offset.value(), last.value());
    request.replica = key;
    for (const Voter& voter : replica_.voters()) request.report.reached_by.push_back(voter.key.id);
    return request;
  }

  void Pass(Duration time) {
    for (const MonoTime end = replica_.now() + time; replica_.now() < end;) {
      replica_.Advance(Ms(100));
      // Voters come first, because the others fetch only what those have committed.
      for (const bool voters : {true, false}) {
        for (const int32_t id : live_) {
          if (id == 1 || replica_.voters().Contains(Key(id)) != voters) continue;
          replica_.Fetch(FetchOf(Key(id), replica_.replica().state().ServedEnd(Key(id))));
        }
      }
    }
  }

  raft::PlanStep Next() {
    facts_.now = replica_.now();
    return raft::NextPlanStep(replica_.replica().state(), plan_, facts_);
  }

  std::optional<Kind> Wait() {
    const std::optional<raft::PlanWait> wait = Next().wait;
    return wait.has_value() ? std::optional(wait->kind) : std::nullopt;
  }

  int Tolerance() const {
    const VoterSet& voters = replica_.voters();
    const auto live = std::count_if(live_.begin(), live_.end(),
                                    [&](int32_t id) { return voters.Contains(Key(id)); });
    return static_cast<int>(live) - static_cast<int>(voters.Majority());
  }

  // Takes steps until the plan is reached, waits, or needs another leader. Returns them as "+4",
  // "-3" and "to 2". A record that only confirms the version is left out.
  std::vector<std::string> Follow() {
    std::vector<std::string> steps;
    lowest_tolerance_ = Tolerance();
    raft::PlanStep step = Next();
    for (; step.voters.has_value() && steps.size() < 20; step = Next()) {
      if (const auto key = replica_.voters().FindDifference(*step.voters)) {
        steps.push_back((step.voters->Contains(*key) ? "+" : "-") +
                        std::to_string(key->id.value()));
      }
      if (!replica_.ChangeVoters(*step.voters)) return {"the core refuses a step"};
      lowest_tolerance_ = std::min(lowest_tolerance_, Tolerance());
      Pass(Ms(100));
    }
    if (step.successor.has_value())
      steps.push_back("to " + std::to_string(step.successor->id.value()));
    return steps;
  }

  bool IsDone() { return raft::Fulfils(replica_.voters(), plan_) && !Next().wait.has_value(); }

  ReplicaHarness replica_;
  Ids live_;
  raft::VoterPlan plan_{{}, kVersion};
  raft::PlanFacts facts_;
  // Since the last Follow began.
  int lowest_tolerance_ = 0;
};

class ConformancePlanSteps : public testing::Test, public PlanScript {};

TEST_F(ConformancePlanSteps, C191_Guard1_TheReasonIsTheNewLeaderOrTheLastChange) {
  Lead(replica_);
  Assign({1, 2, 3, 4, 5});
  EXPECT_EQ(Wait(), Kind::kLeaderIsNew);
  live_ = UpTo(5);
  Pass(Ms(100));
  ASSERT_TRUE(replica_.ChangeVoters(Next().voters.value()));
  EXPECT_EQ(Wait(), Kind::kChangeUncommitted);
  EXPECT_FALSE(Next().voters.has_value());
}

TEST_F(ConformancePlanSteps, C191_Guard3_NoStepLeavesTheLiveVotersWithoutAMajority) {
  Begin(3, {1, 2});
  Assign({1, 3});
  EXPECT_THAT(Follow(), IsEmpty());
  EXPECT_EQ(Wait(), Kind::kNoSpareMajority);
  Assign({2, 3});
  EXPECT_THAT(Follow(), IsEmpty()) << "the successor could not remove this leader";
  live_ = {1, 2, 3};
  Pass(Ms(100));
  EXPECT_THAT(Follow(), ElementsAre("to 2"));
}

TEST_F(ConformancePlanSteps, C191_Guard3_VoterThatRefillsOrLacksTheRestoredImageIsNotLive) {
  Begin(3, {1, 2, 3});
  Assign({1, 3});
  ASSERT_EQ(Wait(), std::nullopt);
  raft::FetchRequest refilling = FetchOf(Key(3), Offset(3));
  refilling.refill = raft::Refill::kRefilling;
  replica_.Fetch(refilling);
  EXPECT_EQ(Wait(), Kind::kNoSpareMajority);

  raft::FetchRequest fetch = FetchOf(Key(3), Offset(7));
  replica_.Fetch(fetch);
  facts_.needs_restored = true;
  EXPECT_EQ(Wait(), Kind::kNoSpareMajority);
  fetch.report.restored = true;
  replica_.Fetch(fetch);
  EXPECT_THAT(Follow(), ElementsAre("-2"));
}

TEST_F(ConformancePlanSteps, C191_Guard3_FetchSessionKeepsAnIdleVoterLive) {
  Begin(3, {1, 2, 3});
  live_ = {1, 2};
  Pass(Ms(2'100));
  Assign({1, 3});
  EXPECT_EQ(Wait(), Kind::kNoSpareMajority);
  facts_.seen = {raft::PeerSeen{Key(3), replica_.now()}};
  EXPECT_THAT(Follow(), ElementsAre("-2"));
}

TEST_F(ConformancePlanSteps, C191_Guard4_C197_LeaderWithAnOlderPlanThanItsLogWaits) {
  Begin(3, UpTo(4));
  Assign(UpTo(4));
  ASSERT_THAT(Follow(), ElementsAre("+4"));
  Assign(UpTo(3));
  plan_.version = kVersion + -1;
  EXPECT_THAT(Follow(), IsEmpty());
  EXPECT_EQ(Wait(), Kind::kCatalogBehind);
  plan_.version = kVersion + 1;
  EXPECT_THAT(Follow(), ElementsAre("-4"));
}

TEST_F(ConformancePlanSteps, C191_Guard5_ReplicaMustFetchAndBeTheCurrentDirectory) {
  Begin(3, UpTo(3));
  Assign(UpTo(4));
  EXPECT_EQ(Wait(), Kind::kCatchingUp);
  EXPECT_EQ(Next().wait->replica, Key(4));
  replica_.Fetch(FetchOf(Key(4), Offset(7)));
  EXPECT_EQ(Wait(), std::nullopt);
  plan_.unfit = {Key(4)};
  EXPECT_EQ(Wait(), Kind::kUnfit);
  plan_.unfit.clear();
  Pass(Ms(2'100));
  EXPECT_EQ(Wait(), Kind::kCatchingUp) << "it holds everything, but has become silent";
}

// Under load an observer never reaches the log end, and not even the present watermark.
TEST_F(ConformancePlanSteps, C191_Guard6_TheLastRoundOfCatchingUpMustBeShort) {
  Begin(3, UpTo(3));
  Assign(UpTo(4));
  const auto round = [&](Duration time) {
    const Offset served = *replica_.high_watermark();
    replica_.Append(10);
    Pass(time);
    replica_.Append(10);
    replica_.Fetch(FetchOf(Key(4), served));
  };
  round(Ms(1'000));
  round(Ms(1'000));
  EXPECT_EQ(Wait(), Kind::kCatchingUp);
  facts_.waited = Ms(60'000);
  EXPECT_EQ(Wait(), std::nullopt) << "a slow disk is added in the end";
  facts_.waited = Duration::zero();
  round(Ms(100));
  EXPECT_THAT(Follow(), ElementsAre("+4"));
}

TEST_F(ConformancePlanSteps, C191_Guard7_AMajorityOfTheNewSetMustReachTheReplica) {
  Begin(5, UpTo(5));
  Assign(UpTo(6));
  raft::FetchRequest fetch = FetchOf(Key(6), Offset(7));
  fetch.report.reached_by = {NodeId(1), NodeId(4), NodeId(9)};
  replica_.Fetch(fetch);
  ASSERT_EQ(Wait(), Kind::kUnreachable);
  EXPECT_THAT(Next().wait->unreached, ElementsAre(NodeId(2), NodeId(3), NodeId(5)));
  fetch.report.reached_by = {NodeId(1), NodeId(4), NodeId(5)};
  replica_.Fetch(fetch);
  EXPECT_THAT(Follow(), ElementsAre("+6"));
}

// The last `dead` voters are dead. Replica 9 takes the place of `leaving`.
void ExpectReplacement(int32_t voters, int32_t dead, int32_t leaving) {
  SCOPED_TRACE(testing::Message() << voters << " voters, " << dead << " dead, " << leaving);
  PlanScript script;
  Ids live = UpTo(voters - dead);
  live.push_back(9);
  script.Begin(voters, live);
  Ids assignment = UpTo(voters);
  std::replace(assignment.begin(), assignment.end(), leaving, 9);
  script.Assign(assignment);
  const int tolerance = script.Tolerance();
  const std::string removal = "-" + std::to_string(leaving);
  if (leaving == 1) {
    EXPECT_THAT(script.Follow(), ElementsAre("+9", "to 9"));
  } else if (leaving > voters - dead) {
    EXPECT_THAT(script.Follow(), ElementsAre(removal, "+9"));
  } else {
    EXPECT_THAT(script.Follow(), ElementsAre("+9", removal));
  }
  EXPECT_EQ(script.IsDone(), leaving != 1);
  EXPECT_EQ(script.lowest_tolerance_, tolerance);
}

TEST(ConformancePlanOrder, C196_EachReplacementInUpToFiveVotersKeepsTheTolerance) {
  for (int32_t voters = 1; voters <= 5; ++voters) {
    for (int32_t dead = 0; 2 * dead < voters; ++dead) {
      for (int32_t leaving = 1; leaving <= voters; ++leaving) {
        ExpectReplacement(voters, dead, leaving);
      }
    }
  }
}

TEST_F(ConformancePlanSteps, C196_NewLeaderRemovesNoVoterThatItHasNotHeardYet) {
  Lead(replica_);
  live_ = {1, 2, 4};
  Assign({1, 2, 4});
  Pass(Ms(1'900));
  EXPECT_THAT(Follow(), IsEmpty());
  EXPECT_EQ(Wait(), Kind::kLeaderIsNew);
  EXPECT_EQ(Next().wait->replica, Key(3));
  live_ = UpTo(4);
  Pass(Ms(100));
  EXPECT_THAT(Follow(), ElementsAre("+4", "-3"));
}

TEST_F(ConformancePlanSteps, C196_NobodyIsRemovedWhileTheReplacementLoads) {
  Begin(3, UpTo(3));
  Assign({1, 2, 4});
  replica_.Fetch(FetchOf(Key(4), Offset(3)));
  EXPECT_THAT(Follow(), IsEmpty());
  EXPECT_EQ(Wait(), Kind::kCatchingUp);
  live_ = {1, 2};
  Pass(Ms(2'100));
  EXPECT_THAT(Follow(), IsEmpty()) << "a dead voter of three may return";
}

TEST_F(ConformancePlanSteps, C196_DeadVoterOfFourIsRemovedAtOnce) {
  Begin(4, UpTo(3));
  Assign({1, 2, 3, 5});
  EXPECT_THAT(Follow(), ElementsAre("-4"));
  EXPECT_EQ(Wait(), Kind::kCatchingUp);
}

TEST_F(ConformancePlanSteps, C196_ShrinkingRemovesDeadVotersFirstAndTheLeaderLast) {
  Begin(5, UpTo(4));
  Assign({3});
  EXPECT_THAT(Follow(), ElementsAre("-5", "-2", "-4", "to 3"));
}

TEST_F(ConformancePlanSteps, C196_ReplacedDiskLeavesBeforeItsSuccessorJoins) {
  Begin(3, UpTo(3));
  plan_.assignment = {Key(1), Key(2), OtherDirectory(3)};
  plan_.unfit = {Key(3)};
  replica_.Fetch(FetchOf(OtherDirectory(3), Offset(7)));
  EXPECT_THAT(Follow(), ElementsAre("-3"));
  replica_.Fetch(FetchOf(OtherDirectory(3), Offset(8)));
  EXPECT_THAT(Follow(), ElementsAre("+3"));
  EXPECT_TRUE(replica_.voters().Contains(OtherDirectory(3)));
}

TEST_F(ConformancePlanSteps, C197_PlanThatChangesNoVoterIsConfirmedOnce) {
  Begin(3, UpTo(3));
  Assign({3, 1, 2});
  plan_.version = Offset(0);
  EXPECT_TRUE(IsDone());
  plan_.version = kVersion;
  EXPECT_FALSE(IsDone());
  EXPECT_THAT(Follow(), IsEmpty());
  EXPECT_TRUE(IsDone());
  EXPECT_EQ(replica_.log_end(), Offset(8));
}

}  // namespace
}  // namespace quorum::conformance
