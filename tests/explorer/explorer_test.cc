// Searches the small worlds, and tests the explorer itself with planted bugs.

#include <gtest/gtest.h>

#include <cstddef>
#include <variant>
#include <vector>

#include "base/plant_testing.h"
#include "tests/explorer/history.h"
#include "tests/explorer/local_steps.h"
#include "tests/explorer/machine.h"
#include "tests/explorer/model.h"
#include "tests/explorer/search.h"
#include "tests/explorer/world.h"
#include "tests/explorer/worlds.h"

namespace quorum::explorer {
namespace {

TEST(Explorer, NoStateOfTheQuickWorldsBreaksARule) {
  for (const World& world : Worlds()) {
    if (!world.quick) continue;
    const Result result = Search(world);
    EXPECT_EQ(result.violation, "") << world.name << "\n" << result.run;
    // A core that refused each change would break no rule either.
    EXPECT_GT(result.spent_states, 0u) << world.name;
  }
}

TEST(Explorer, FindsEachPlantedBug) {
  for (const PlantedBug& bug : PlantedBugs()) {
    const Result result = SearchWith(bug);
    EXPECT_EQ(result.violation, bug.violation) << bug.name << "\n" << result.run;
  }
}

Result SearchWith(Plant plant, const World& world, const Rules& rules = kSafetyOnly) {
  plants::SetPlant(plant);
  Result result = Search(world, rules);
  plants::SetPlant(Plant::kNone);
  return result;
}

TEST(Explorer, FindsTwoLeadersOfOneEpoch) {
  World world{"", 3, 1, Budget{}};
  world.from_birth = true;
  const Result result = SearchWith(Plant::kHalfIsAMajority, world);
  EXPECT_EQ(result.violation, kTwoLeaders);
  EXPECT_EQ(result.depth, 2u) << result.run;
}

TEST(Explorer, CrashLosesTheUnsyncedRecordsOfALeader) {
  World world{"", 3, 2, Budget{1, 0, 0, 0, 0}};
  EXPECT_EQ(SearchWith(Plant::kLeaderCountsUnsyncedTail, world).violation, "");
  world.budget.crashes = 1;
  EXPECT_NE(SearchWith(Plant::kLeaderCountsUnsyncedTail, world).violation, "");
}

TEST(Explorer, FindsAnAddedVoterThatRefusesPollsPermanently) {
  const World world{"", 3, 1, Budget{0, 1, 0, 0, 0}};
  EXPECT_EQ(SearchWith(Plant::kObserverRefusesPollsPermanently, world, Rules{}).violation,
            kNoLeader);
}

// The two machines differ in a fact that no fingerprint names: whether their polls are real.
TEST(Explorer, AuditFindsMachinesThatOnlySeemEqual) {
  const World world{"", 3, 2, Budget{}};
  World other = world;
  other.polls = true;
  LocalSteps steps;
  const LocalId local = steps.Add(Machine(world, 0));
  steps.Apply(local, Input{Input::Kind::kExpire});
  ASSERT_EQ(steps.Add(Machine(world, 0)), local);
  EXPECT_FALSE(steps.Audit().has_value());
  ASSERT_EQ(steps.Add(Machine(other, 0)), local);
  EXPECT_EQ(steps.Audit(), local);
}

TEST(Explorer, LateMessagesReachMoreStates) {
  World world{"", 2, 2, Budget{0, 1, 0, 0, 0}};
  const size_t prompt = Search(world).states;
  world.late = 1;
  const size_t with_requests = Search(world).states;
  world.late_answers = true;
  EXPECT_GT(with_requests, prompt);
  EXPECT_GT(Search(world).states, with_requests);
}

// A leads with two records that B lacks, at offsets 2 and 3.
class SendingAhead : public testing::Test {
 protected:
  SendingAhead() {
    leader_.Append();
    leader_.Append();
  }

  const raft::FetchRequest& LastFetch() const {
    return std::get<raft::FetchRequest>(follower_.CallTo(0)->message);
  }

  Model model_{*FindWorld("three-unsynced")};
  const WorldState first_ = model_.First();
  Machine leader_ = model_.steps().machine(first_.locals[0]);
  Machine follower_ = model_.steps().machine(first_.locals[1]);
};

TEST_F(SendingAhead, CrashBetweenTwoGatedFetchesKeepsOnlyTheAcknowledgedRecord) {
  follower_.Take(0, leader_.SendAhead(1, 2).front());
  follower_.Take(0, leader_.SendAhead(1, 3).front());
  ASSERT_EQ(follower_.pending().size(), 2u);
  EXPECT_EQ(LastFetch().fetch_offset, Offset(2));
  follower_.SyncNext();
  EXPECT_TRUE(LastFetch().continues);
  leader_.Sync();
  leader_.Acknowledge(LastFetch());
  EXPECT_EQ(leader_.replica().committed(), Offset(3));
  follower_.Crash();
  EXPECT_EQ(follower_.log().size(), 3u);
}

TEST_F(SendingAhead, PartlyDamagedEntryCausesAPlainFetch) {
  // The intact batches: 1 and 0 of one, then 2, 1 and 0 of two.
  const std::vector<Answer> entries = leader_.SendAhead(1, 2);
  ASSERT_EQ(entries.size(), 5u);
  follower_.Take(0, entries[3]);
  EXPECT_EQ(follower_.CallTo(0), nullptr);
  follower_.SyncNext();
  EXPECT_EQ(LastFetch().fetch_offset, Offset(3));
  EXPECT_FALSE(LastFetch().continues);
}

}  // namespace
}  // namespace quorum::explorer
