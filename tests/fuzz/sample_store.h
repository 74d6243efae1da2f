// A valid store, and the steps of a recovery on any store.
//
// Thread: pure functions.

#pragma once

#include "base/recovery/recovery_plan.h"
#include "storage/api/recovery.h"
#include "tests/sim/disk/memory_image.h"

namespace quorum::fuzz {

// The store of node 1 of three, with every kind of row. It has a whole log, a log that starts at
// SampleStart(), and a buried replica.
storage::MemoryImage SampleStore();

// `recovered` is the content of `store`. Returns whether the plan fits it. CHECK-fails if the plan
// then damages a replica, or if it would write again when it is applied twice.
bool ApplyPlan(const RecoveryPlan& plan, const storage::RecoveredStore& recovered,
               storage::MemoryImage store);

}  // namespace quorum::fuzz
