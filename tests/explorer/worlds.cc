#include "tests/explorer/worlds.h"

#include <cstddef>

#include "base/check.h"
#include "base/plant_testing.h"
#include "tests/explorer/history.h"
#include "tests/sim/plant_names.h"

namespace quorum::explorer {

namespace {

enum Option : unsigned {
  kLateAnswers = 1,
  kPolls = 2,
  kFromBirth = 4,
  kQuick = 8,
  kSendsAhead = 16
};

World Make(const char* name, size_t voters, int epochs, Budget budget, size_t late,
           unsigned options) {
  World world{name, voters, epochs, budget, late};
  world.late_answers = (options & kLateAnswers) != 0;
  world.polls = (options & kPolls) != 0;
  world.from_birth = (options & kFromBirth) != 0;
  world.quick = (options & kQuick) != 0;
  world.sends_ahead = (options & kSendsAhead) != 0;
  world.has_joiner = budget.additions > 0;
  return world;
}

}  // namespace

// One world with all of these bounds would have far too many states. So each world has an addition
// and a removal, or standing Fetch, and as much else as fits.
const std::vector<World>& Worlds() {
  // Voters, epochs, {appends, additions, removals, crashes, burials}, late messages.
  static const auto& worlds = *new std::vector<World>{
      Make("three", 3, 2, {0, 1, 1, 1, 1}, 0, kQuick),
      Make("three-epochs", 3, 3, {0, 1, 1, 0, 1}, 0, 0),
      Make("three-records", 3, 2, {1, 1, 1, 0, 0}, 0, 0),
      Make("three-late", 3, 2, {0, 1, 1, 0, 1}, 1, kLateAnswers),
      Make("three-late-crash", 3, 1, {0, 1, 1, 1, 1}, 1, kFromBirth | kLateAnswers),
      Make("three-birth", 3, 1, {0, 1, 1, 1, 1}, 0, kFromBirth),
      Make("two", 2, 3, {0, 1, 1, 1, 1}, 0, kQuick),
      Make("two-records", 2, 2, {2, 1, 1, 1, 1}, 0, 0),
      Make("two-late", 2, 2, {0, 1, 1, 1, 1}, 2, kLateAnswers | kQuick),
      Make("two-polls", 2, 2, {0, 1, 1, 1, 1}, 0, kPolls | kQuick),
      Make("two-changes", 2, 2, {0, 2, 2, 0, 1}, 0, 0),
      Make("three-standing", 3, 2, {1, 0, 0, 0, 0}, 1, kSendsAhead | kLateAnswers | kQuick),
      Make("three-unsynced", 3, 2, {2, 0, 0, 1, 0}, 0, kSendsAhead | kQuick),
      Make("two-standing", 2, 2, {0, 1, 1, 1, 0}, 0, kSendsAhead | kQuick),
  };
  return worlds;
}

const World* FindWorld(absl::string_view name) {
  for (const World& world : Worlds()) {
    if (world.name == name) return &world;
  }
  return nullptr;
}

const std::vector<PlantedBug>& PlantedBugs() {
  constexpr Rules kWithoutI26{true, false};
  static const auto& bugs = *new std::vector<PlantedBug>{
      {"SecondChangeBeforeCommit", "three", kLeaderLacksRecords, kSafetyOnly},
      {"VotersChangeBeforeFirstCommit", "two", kLeaderLacksRecords, kSafetyOnly},
      {"TwoVotersChangeAtOnce", "three", kLeaderLacksRecords, kSafetyOnly},
      {"LeaderRemovesItself", "three", kOwnRemoval},
      {"LeaderRemovesItself", "three-records", kLeaderLacksRecords, kSafetyOnly},
      {"ObserverGetsUncommittedRecords", "three", kOwnRemoval},
      {"ObserverGetsUncommittedRecords", "three", kNoLeader, kWithoutI26},
      {"ReturningReplicaForgetsPromise", "three", kLeaderLacksRecords, kSafetyOnly},
      {"EntrySkipsPositionCheck", "three-standing", kCommittedRecordChanges, kSafetyOnly},
      {"SentCountsAsDurable", "three-standing", kLeaderLacksRecords, kSafetyOnly},
      {"FetchLeavesBeforeSync", "three-unsynced", kLeaderLacksRecords, kSafetyOnly},
  };
  return bugs;
}

Result SearchWith(const PlantedBug& bug) {
  const Plant plant = plants::ParsePlant(bug.name);
  const World* world = FindWorld(bug.world);
  CHECK(plant != Plant::kNone && world != nullptr) << bug.name << " in " << bug.world;
  plants::SetPlant(plant);
  Result result = Search(*world, bug.rules);
  plants::SetPlant(Plant::kNone);
  return result;
}

}  // namespace quorum::explorer
