// Splits a topic's max.compaction.lag.ms among the steps that remove a deleted value from disk
// (docs/internals/snapshots.md, "The deadline of deleted values"). Each step is expensive, so it
// waits for its whole share. The last eighth of the time is left for the work itself.
//
// Thread: pure functions.

#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/cleanup_policy.h"
#include "base/time.h"
#include "service/shard/api/shard_config.h"

namespace quorum::shard {

struct CompactionLagBudget {
  // From an append to the control record that requests a compaction.
  Duration fold;
  // From advancing the log start offset to deleting the old records and the old snapshot, if a
  // reader or a replica still needs them.
  Duration grace;
  // From there until the store erases their bytes.
  Duration erasure;
};

// Absent if the policy has no deadline.
inline std::optional<CompactionLagBudget> LagBudgetOf(const CleanupPolicy& policy,
                                                      const SnapshotConfig& config) {
  if (!policy.compaction_lag_ms.has_value()) return std::nullopt;
  const Duration lag = std::chrono::milliseconds(*policy.compaction_lag_ms);
  // The minimums keep a short lag usable. Without them, a busy partition would be compacted without
  // a pause, and no reader could finish reading a snapshot.
  return CompactionLagBudget{std::max(lag / 2, config.retry), std::max(lag / 8, config.linger / 6),
                             lag / 4};
}

}  // namespace quorum::shard
