// The two steps of a recovery from a lost majority that need a data directory
// (base/recovery/recovery_plan.h). They see the store only as it was opened, so they work
// on every kind of disk.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/recovery/recovery_plan.h"
#include "storage/api/recovery.h"
#include "storage/api/write_set.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

Inspection Inspect(const RecoveredStore& store);

// The part of a plan that one directory carries out.
struct RecoveryWrite {
  // One atomic write for all partitions. Empty if the plan was applied already.
  WriteSet writes;
  // How many replicas become bases, follow a base, become superseded, or were done before.
  size_t bases = 0;
  size_t followers = 0;
  size_t superseded = 0;
  size_t done_before = 0;
};

// `now_ms` is the wall time for the audit records. Errors:
//   CLUSTER_MISMATCH, DIRECTORY_MISMATCH  the plan is for other directories;
//   PLAN_OUTDATED                         a replica has changed since its inspection.
FatalOr<RecoveryWrite> PrepareRecovery(const RecoveredStore& store, const RecoveryPlan& plan,
                                       int64_t now_ms);

}  // namespace quorum::storage
