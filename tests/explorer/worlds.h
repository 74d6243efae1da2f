// The worlds that `./dev explore` searches, and the planted bugs that it must find in them.
//
// Thread: any.

#pragma once

#include <vector>

#include "absl/strings/string_view.h"
#include "tests/explorer/search.h"
#include "tests/explorer/world.h"

namespace quorum::explorer {

const std::vector<World>& Worlds();
// Null if no world has that name.
const World* FindWorld(absl::string_view name);

struct PlantedBug {
  // A name of base/plant.h.
  const char* name;
  // One of Worlds(), in which the core breaks no rule without the bug.
  const char* world;
  // The rule that the search finds broken (history.h).
  const char* violation;
  Rules rules = {};
};

const std::vector<PlantedBug>& PlantedBugs();
// Switches the bug on for one search of its world.
Result SearchWith(const PlantedBug& bug);

}  // namespace quorum::explorer
