// Searches the small worlds, and tests the explorer itself with planted bugs.

#include <gtest/gtest.h>

#include <cstddef>

#include "service/base/plant_testing.h"
#include "tests/explorer/history.h"
#include "tests/explorer/local_steps.h"
#include "tests/explorer/machine.h"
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

TEST(Explorer, FindsEachPlantedBugOfVoterChanges) {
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

}  // namespace
}  // namespace quorum::explorer
