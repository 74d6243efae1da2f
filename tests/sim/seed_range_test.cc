// Several processes share the seeds of a range. The sum of their statistics counts, and the range
// fails if one process fails or crashes.

#include "tests/sim/seed_range.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/time.h"
#include "tests/sim/seed_run.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

constexpr auto kCounters = static_cast<uint64_t>(Counter::kCount);

SeedRange Range(uint64_t seeds, uint64_t jobs) { return SeedRange{1, seeds, jobs, false}; }

// Each seed raises one counter, so that a single process sees only some of the counters.
bool SeeOne(uint64_t seed, Statistics* statistics) {
  statistics->Add(static_cast<Counter>(seed % kCounters));
  return true;
}

bool SeeOneButNoElection(uint64_t seed, Statistics* statistics) {
  const auto counter = static_cast<Counter>(seed % kCounters);
  if (counter != Counter::kElections) statistics->Add(counter);
  return true;
}

TEST(SeedRange, CountersAreAddedOverAllProcesses) {
  for (const uint64_t jobs : {1u, 2u, 7u, 64u, 200u}) {
    const RangeResult result = RunRange(Range(200, jobs), SeeOne);
    EXPECT_EQ(result.passed, 200u) << jobs;
    EXPECT_EQ(result.failed, 0u) << jobs;
    EXPECT_THAT(NotSeen(result), IsEmpty()) << jobs;
  }
}

TEST(SeedRange, ACounterThatIsZeroInAllProcessesIsMissing) {
  for (const uint64_t jobs : {1u, 2u, 7u, 64u, 200u}) {
    EXPECT_THAT(NotSeen(RunRange(Range(200, jobs), SeeOneButNoElection)), ElementsAre("elections"))
        << jobs;
  }
}

TEST(SeedRange, FewSeedsNeedNotSeeEverything) {
  EXPECT_THAT(NotSeen(RunRange(Range(kSeedsThatSeeMost - 1, 4), SeeOneButNoElection)), IsEmpty());
}

TEST(SeedRange, OnlyALongRunMustSeeARareEvent) {
  const auto see = [](uint64_t seed, Statistics* statistics) {
    const auto counter = static_cast<Counter>(seed % kCounters);
    if (counter != Counter::kObserversMoved) statistics->Add(counter);
    return true;
  };
  EXPECT_THAT(NotSeen(RunRange(Range(kSeedsThatSeeAll - 1, 4), see)), IsEmpty());
  EXPECT_THAT(NotSeen(RunRange(Range(kSeedsThatSeeAll, 4), see)), ElementsAre("observers moved"));
}

TEST(SeedRange, EachSeedRunsOnce) {
  const auto note = [](uint64_t seed, Statistics* statistics) {
    statistics->AddCost(milliseconds(seed));
    return true;
  };
  for (const uint64_t jobs : {1u, 3u, 8u}) {
    SeedRange range{100, 5, jobs, false};
    const Statistics seen = RunRange(range, note).statistics;
    EXPECT_EQ(seen.CostMedian(), milliseconds(102)) << jobs;
    EXPECT_EQ(seen.CostMax(), milliseconds(104)) << jobs;
  }
}

TEST(SeedRange, AMaximumIsTheHighestValueOfAllProcesses) {
  const auto run = [](uint64_t seed, Statistics* statistics) {
    statistics->Max(Counter::kSyncsInFlightMax, seed);
    return true;
  };
  EXPECT_EQ(RunRange(Range(9, 3), run).statistics.Get(Counter::kSyncsInFlightMax), 9u);
}

TEST(SeedRange, OnlyAProcessWithAFailedSeedPrintsItsOutput) {
  const auto run = [](uint64_t seed, Statistics*) {
    std::cout << "this is seed " << seed << '\n';
    return seed != 3;
  };
  testing::internal::CaptureStdout();
  const RangeResult result = RunRange(Range(6, 2), run);
  const std::string printed = testing::internal::GetCapturedStdout();
  EXPECT_EQ(result.passed, 5u);
  EXPECT_EQ(result.failed, 1u);
  EXPECT_THAT(printed, HasSubstr("this is seed 3"));
  EXPECT_THAT(printed, Not(HasSubstr("this is seed 4"))) << "its process passed";
}

TEST(SeedRange, AProcessEndsWithItsFirstFailureUnlessToldToKeepGoing) {
  const auto run = [](uint64_t seed, Statistics*) { return seed > 2; };
  EXPECT_EQ(RunRange(Range(8, 2), run).passed, 4u);
  SeedRange range = Range(8, 2);
  range.keep_going = true;
  EXPECT_EQ(RunRange(range, run).passed, 6u);
  EXPECT_EQ(RunRange(range, run).failed, 2u);
}

std::vector<std::string> TooFrequent(Counter counter, uint64_t count, uint64_t seeds) {
  Statistics statistics;
  statistics.Add(Counter::kSeeds, seeds);
  statistics.Add(counter, count);
  const std::vector<const char*> names = statistics.TooFrequent();
  return {names.begin(), names.end()};
}

TEST(Statistics, AShareFarAboveItsLimitFailsARun) {
  for (const Counter counter :
       {Counter::kAbandonedSeeds, Counter::kLostCatalogs, Counter::kRepeatedIds,
        Counter::kSeedsWithLostTopics, Counter::kSeedsWithUnrebuiltTopics,
        Counter::kSeedsBeyondTolerance}) {
    EXPECT_THAT(TooFrequent(counter, 20, 20), ElementsAre(Name(counter)));
    EXPECT_THAT(TooFrequent(counter, 140, 700), ElementsAre(Name(counter)));
  }
}

TEST(Statistics, BadLuckInAShortRunFailsNoRun) {
  EXPECT_THAT(TooFrequent(Counter::kRepeatedIds, 0, 0), IsEmpty());
  EXPECT_THAT(TooFrequent(Counter::kRepeatedIds, 1, 1), IsEmpty());
  EXPECT_THAT(TooFrequent(Counter::kRepeatedIds, 2, 20), IsEmpty());
  EXPECT_THAT(TooFrequent(Counter::kAbandonedSeeds, 5, 20), IsEmpty());
  EXPECT_THAT(TooFrequent(Counter::kAbandonedSeeds, 35, 700), IsEmpty());
}

TEST(SeedRange, AProcessThatDiesIsAFailure) {
  const auto run = [](uint64_t seed, Statistics*) {
    if (seed == 2) {
      std::cout << "last words" << std::endl;
      std::_Exit(EXIT_FAILURE);
    }
    return true;
  };
  testing::internal::CaptureStdout();
  const RangeResult result = RunRange(Range(6, 2), run);
  EXPECT_EQ(result.passed, 3u);
  EXPECT_EQ(result.failed, 1u);
  EXPECT_THAT(testing::internal::GetCapturedStdout(), HasSubstr("last words"));
}

// Real seeds count the same, in one process or in several. Only their CPU times differ.
TEST(SeedRange, SeedsCountTheSameInOneProcessAndInSeveral) {
  const auto run = [](uint64_t seed, Statistics* statistics) {
    return RunSeed(SeedRequest{seed, "", false, false}, statistics);
  };
  const RangeResult one = RunRange(Range(4, 1), run);
  const RangeResult three = RunRange(Range(4, 3), run);
  EXPECT_EQ(one.passed, 4u);
  EXPECT_EQ(three.passed, 4u);
  for (uint64_t i = 0; i < kCounters; ++i) {
    const auto counter = static_cast<Counter>(i);
    EXPECT_EQ(one.statistics.Get(counter), three.statistics.Get(counter)) << i;
  }
  EXPECT_GT(three.statistics.CostMedian(), Duration::zero());
}

}  // namespace
}  // namespace quorum::sim
