// The checks of SnapshotOracle on where a compaction ends, in topics with history.ms.

#include <algorithm>
#include <cstdint>
#include <iterator>

#include "tests/sim/oracles/oracle_snapshots.h"

namespace quorum::sim {

bool SnapshotOracle::IsPossible(shard::HistoryLoss cause, const CleanupPolicy& policy) const {
  switch (cause) {
    case shard::HistoryLoss::kErasure:
      return policy.compaction_lag_ms.has_value();
    case shard::HistoryLoss::kDisk:
      return options_.Has(FaultKind::kFullDisks);
    case shard::HistoryLoss::kTable:
      return options_.keys.table_memory < KeyOptions().table_memory;
    case shard::HistoryLoss::kDispute:
      return options_.Has(FaultKind::kSkewFolds);
  }
  return false;
}

// A leader may follow any setting that the topic has had, because only history asks for fresh ones.
void SnapshotOracle::CheckFoldOffer(PartitionId partition, const ReplicaLog& log, Offset offset,
                                    Offset end, int64_t wall_ms) {
  using shard::HistoryLoss;
  const auto& points = Model(partition).points();
  const auto after = points.upper_bound(offset);
  if (after == points.begin()) return;
  const Adoption adopted = std::prev(after)->second.adopted;
  const ImageId& image = adopted.image;
  const auto [left, age_ms] = DepthOf(partition, log, end, wall_ms);
  const uint64_t whole = DepthOf(partition, log, adopted.start, wall_ms).first;
  const auto loss = losses_.find(partition);
  const char* wrong = nullptr;
  for (const auto& [policy, replaced_at] : settings_[partition.topic]) {
    if (!policy.keeps_history()) {
      if (end == offset + 1) return;
      continue;
    }
    const int64_t kept_ms =
        std::min(policy.history_ms, policy.compaction_lag_ms.value_or(INT64_MAX) / 4);
    const bool is_old = !log.HasData(image.end, end) || age_ms >= kept_ms ||
                        left >= std::max(policy.history_bytes, 3 * image.size);
    // A late clock reading can move the limit back after the fold was queued.
    uint64_t below = whole - left;
    for (auto later = points.upper_bound(end); later != points.end(); ++later) {
      const auto [rest, later_age_ms] = DepthOf(partition, log, later->first, wall_ms);
      if (later_age_ms >= kept_ms) below = whole - rest;
    }
    const bool is_due = image.size + below >= std::min<uint64_t>(policy.segment_bytes, 64 << 10) ||
                        IsPossible(HistoryLoss::kErasure, policy) ||
                        IsPossible(HistoryLoss::kDisk, policy) ||
                        IsPossible(HistoryLoss::kTable, policy);
    if (loss != losses_.end()) {
      if (IsPossible(loss->second, policy)) return statistics_.Add(Counter::kHistoryLosses);
      wrong = "loses the history for a cause that this run does not have";
    } else if (end <= image.end) {
      wrong = "covers nothing";
    } else if (!is_old) {
      wrong = "covers records of the history";
    } else if (!is_due) {
      wrong = "covers too few bytes";
    } else {
      return statistics_.Add(Counter::kFoldsAtLimit);
    }
  }
  if (wrong != nullptr)
    failure_.Report("history", ToText(partition), " the fold at ", end.value(), " ", wrong);
}

}  // namespace quorum::sim
