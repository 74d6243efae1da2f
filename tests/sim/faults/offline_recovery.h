// The operator's steps of a recovery from a lost majority (docs/internals/voters.md), on the disk
// of a node whose process does not run.
//
// Thread: the simulator's only one.

#pragma once

#include "base/prng.h"
#include "base/recovery/recovery_plan.h"
#include "tests/sim/disk/memory_image.h"
#include "tests/sim/world/sim_node.h"

namespace quorum::sim {

// Does the same as `quorumd recover inspect`.
Inspection Inspect(const storage::MemoryImage& image);

// Does the same as `quorumd recover apply`. The first attempts may end in a crash, before or after
// their write.
void Apply(const RecoveryPlan& plan, SimNode& node, Prng& prng);

}  // namespace quorum::sim
