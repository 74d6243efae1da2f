// The simulator finds each planted bug of the layers that it runs (docs/internals/testing.md,
// "Planted bugs"). The seed that finds it must pass without the bug; otherwise it would have found
// something else.

#include "tests/sim/plants.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>

#include "tests/sim/seed_run.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {
namespace {

// The search gives up after so many seeds. Usually the first one, the known seed, finds the bug. If
// a change of sim_options.cc gives every seed another meaning, one of the next seeds finds it.
constexpr uint64_t kSeedsMax = 1500;

class PlantsTest : public ::testing::TestWithParam<KnownPlant> {};

TEST_P(PlantsTest, IsFound) {
  const std::optional<uint64_t> seed = FindPlant(GetParam().name, GetParam().seed, kSeedsMax);
  EXPECT_TRUE(seed.has_value()) << GetParam().name << " is not found in " << kSeedsMax << " seeds";
  EXPECT_TRUE(PassesWithoutPlant(GetParam().seed)) << "another bug is found by the known seed";
}

INSTANTIATE_TEST_SUITE_P(Each, PlantsTest, ::testing::ValuesIn(KnownPlants()),
                         [](const auto& info) { return std::string(info.param.name); });

// The new seeds of one test run may miss a rare event by chance. These seeds are always the same.
TEST(EventsTest, TheFirstSeedsSeeTheRareEventsToo) {
  Statistics seen;
  for (uint64_t seed = 1; seed <= kSeedsThatSeeAll; ++seed) {
    SeedRequest request;
    request.seed = seed;
    ASSERT_TRUE(RunSeed(request, &seen)) << seed;
    if (seen.Missing(kSeedsThatSeeAll).empty()) return;
  }
  EXPECT_THAT(seen.Missing(kSeedsThatSeeAll), ::testing::IsEmpty());
}

}  // namespace
}  // namespace quorum::sim
