// The names by which the simulator and the explorer select a planted bug.

#pragma once

#include "absl/strings/string_view.h"
#include "base/plant.h"

namespace quorum::plants {

// Returns the planted bug of that name, for example "FetchLeavesBeforeSync"; kNone if there is
// none.
Plant ParsePlant(absl::string_view name);

}  // namespace quorum::plants
