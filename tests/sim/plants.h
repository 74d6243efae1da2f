// Tests the simulator itself with planted bugs (base/plant.h): switches on one known bug of
// the product at a time, and expects the simulator to find it. Each seed
// runs in a process of its own, because a planted bug may end in a failed CHECK.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorum::sim {

struct KnownPlant {
  const char* name;
  // A seed that finds the bug.
  uint64_t seed;
};

const std::vector<KnownPlant>& KnownPlants();

// Looks through `seeds` seeds, beginning with `from`, for the first one that fails with the planted
// bug and passes without it. Empty if there is none.
std::optional<uint64_t> FindPlant(const std::string& plant, uint64_t from, uint64_t seeds);

// Whether the seed passes when no planted bug is switched on.
bool PassesWithoutPlant(uint64_t seed);

// Prints how many seeds it takes to find each planted bug, beginning with seed `from` and giving up
// after `seeds`. If `only` is not empty, looks only for the bug of that name. Returns the exit code
// of the program.
int FindPlants(uint64_t from, uint64_t seeds, const std::string& only);

}  // namespace quorum::sim
