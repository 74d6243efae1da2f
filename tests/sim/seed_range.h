// SeedRange: runs many seeds, in one process or in several at the same time, and adds up their
// statistics. Only the sum is judged: a fault or an event that no seed has seen fails the run (see
// statistics.h), but a single process need not see everything.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/world/statistics.h"

namespace quorum::sim {

struct SeedRange {
  uint64_t from = 1;
  uint64_t seeds = 0;
  // The number of processes, at least 1. Each takes a part of the range.
  uint64_t jobs = 1;
  // Run on after a seed that failed. If false, each process ends with its first such seed.
  bool keep_going = false;
};

struct RangeResult {
  uint64_t passed = 0;
  uint64_t failed = 0;
  Statistics statistics;
};

// Returns whether the seed passed. Prints what was wrong if it did not.
using RunOneSeed = std::function<bool(uint64_t seed, Statistics* statistics)>;

// With several processes, prints the output of a process only if a seed failed in it or if it
// crashed. A process that crashed counts as one failed seed, and its statistics are lost.
RangeResult RunRange(const SeedRange& range, const RunOneSeed& run);

// The names of the events that so many seeds must see, but that none has seen. Always empty for a
// run in which a seed failed.
std::vector<std::string> NotSeen(const RangeResult& result);

}  // namespace quorum::sim
