// Enables planted bugs: deliberate bugs that the tests must detect (plant.h). Only tests can depend
// on this header.
//
// Thread: before any other thread starts.

#pragma once

#include "base/plant.h"

#ifndef QUORUM_PLANTS
#error "This test needs the planted bugs, which --config=release leaves out."
#endif

namespace quorum::plants {

// Switches one planted bug on for the whole process; kNone switches it off.
inline void SetPlant(Plant plant) { active = plant; }

}  // namespace quorum::plants
