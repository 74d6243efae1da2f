// Runs the recovery of lost_majority.h with many seeds, and with its planted bugs.
// QUORUM_SEEDS=N runs more seeds, and QUORUM_SEED=S prints the trace of one.

#include "tests/sim/faults/lost_majority.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>

#include "base/plant_testing.h"
#include "tests/sim/world/sim_options.h"

namespace quorum::sim {
namespace {

uint64_t Setting(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

// Returns the first violation of the first ten seeds, which all pass without a planted bug.
std::string FindWith(Plant plant, uint64_t range = 0) {
  plants::SetPlant(plant);
  std::string violation;
  for (uint64_t seed = 1; seed <= 10 && violation.empty(); ++seed) {
    violation = RunLostMajority(range + seed, nullptr);
  }
  plants::SetPlant(Plant::kNone);
  return violation;
}

TEST(LostMajority, EachSeedPasses) {
  if (const uint64_t seed = Setting("QUORUM_SEED", 0); seed != 0) {
    EXPECT_EQ(RunLostMajority(seed, &std::cout), "");
    return;
  }
  for (uint64_t seed = 1; seed <= Setting("QUORUM_SEEDS", 200); ++seed) {
    SCOPED_TRACE(seed);
    EXPECT_NO_THROW(EXPECT_EQ(RunLostMajority(seed, nullptr), ""));
  }
}

TEST(LostMajority, EachSeedWithAnAddedPartitionPasses) {
  for (uint64_t seed = 1; seed <= Setting("QUORUM_SEEDS", 50); ++seed) {
    EXPECT_EQ(RunLostMajority(kFirstGrowthSeed + seed, nullptr), "") << kFirstGrowthSeed + seed;
  }
}

TEST(LostMajority, AddedPartitionsStayForgotten_IsFound) {
  EXPECT_EQ(FindWith(Plant::kAddedPartitionsStayForgotten, kFirstGrowthSeed),
            "liveness: in vain: the catalog has the newer topic");
}

// Node 4 was assigned before the catalog knew of the partition's recovery. Its new replica loaded
// the log of the old majority, and was superseded with it.
TEST(LostMajority, OldMajorityRuns_ANewReplicaDoesNotAskIt) {
  for (const uint64_t seed : {430u, 486u, 1163u})
    EXPECT_EQ(RunLostMajority(seed, nullptr), "") << seed;
}

// A false alarm: the script waited for an append to a topic on the node that it had stopped.
TEST(LostMajority, NewerTopicIsPlacedOnTheSurvivor_AnotherOneIsCreated) {
  EXPECT_EQ(RunLostMajority(6573, nullptr), "");
}

// The old voters asked for the whole image of the recovered catalog at once, and it always came
// late.
TEST(LostMajority, ThinLine_TheOldVotersStillReadTheCatalog) {
  EXPECT_EQ(RunLostMajority(23, nullptr), "");
}

TEST(LostMajority, GenerationIsNotCompared_IsFound) {
  const std::string violation = FindWith(Plant::kGenerationIsNotCompared);
  EXPECT_EQ(violation.rfind("I28: ", 0), 0u) << violation;
}

TEST(LostMajority, LostPositionIsServed_IsFound) {
  EXPECT_EQ(FindWith(Plant::kLostPositionIsServed), "told: a reader of lost records goes on");
}

TEST(LostMajority, EachSeedWithATablePasses) {
  for (uint64_t seed = 1; seed <= Setting("QUORUM_SEEDS", 20); ++seed) {
    EXPECT_EQ(RunLostMajority(kFirstKeySeed + seed, nullptr), "") << kFirstKeySeed + seed;
  }
}

TEST(LostMajority, TableOutlivesRecovery_IsFound) {
  EXPECT_EQ(FindWith(Plant::kTableOutlivesRecovery, kFirstKeySeed),
            "told: a table shows a lost record");
}

TEST(LostMajority, RecoveredCatalogBuries_IsFound) {
  EXPECT_EQ(FindWith(Plant::kRecoveredCatalogBuries), "kept: a newer topic is deleted");
}

}  // namespace
}  // namespace quorum::sim
