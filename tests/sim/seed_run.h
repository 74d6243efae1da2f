// Runs one seed of the simulator, and prints a report if the seed fails. A failed CHECK of the
// product ends the process, but the report is printed before that.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/world/statistics.h"

namespace quorum::sim {

struct SeedRequest {
  uint64_t seed = 0;
  // The planted bug that is switched on; empty if none is. The report names it in the command that
  // reproduces the failure.
  std::string plant;
  bool verbose = false;
  // Run the seed twice, and compare the hashes of the two runs.
  bool replay = false;
  // Print the hash of the run, so that two builds can be compared.
  bool print_hash = false;
};

// True if the seed passed. If it failed, the report is printed: the violation, the last trace lines
// of each node, and the command that reproduces it.
bool RunSeed(const SeedRequest& request, Statistics* statistics);

}  // namespace quorum::sim
