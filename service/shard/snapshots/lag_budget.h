// How the steps that remove a deleted value share the max.compaction.lag.ms of its topic
// (docs/internals/snapshots.md, "The deadline of deleted values"). Each step is expensive, so it
// waits for its whole share. The last eighth of the time is left for the work itself.
//
// Thread: pure functions.

#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "service/base/cleanup_policy.h"
#include "service/base/time.h"
#include "service/shard/api/shard_config.h"

namespace quorum::shard {

struct CompactionLagBudget {
  // From an append to the control record that requests a compaction.
  Duration fold;
  // From the move of the log start to the deletion of the old log and the old snapshot image, if
  // somebody still needs them.
  Duration grace;
  // From there until the store erases their bytes.
  Duration erasure;
};

// Absent if the policy has no deadline.
inline std::optional<CompactionLagBudget> SharesOf(const CleanupPolicy& policy,
                                                   const SnapshotConfig& config) {
  if (!policy.compaction_lag_ms.has_value()) return std::nullopt;
  const Duration lag = std::chrono::milliseconds(*policy.compaction_lag_ms);
  // With less, a busy partition would be compacted without a pause, and no reader could finish an
  // image.
  return CompactionLagBudget{std::max(lag / 2, config.retry), std::max(lag / 8, config.linger / 6),
                             lag / 4};
}

}  // namespace quorum::shard
