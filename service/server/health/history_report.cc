#include "service/server/health/history_report.h"

#include <algorithm>
#include <utility>

#include "service/server/health/node_meters.h"

namespace quorum::server {

// A history is also short after a restore, or after history.ms was raised. Those grow by
// themselves, so only a full log counts.
HistoryReach HistoryReach::Of(const shard::Shard::HistoryExtent& extent) {
  const bool is_cut = extent.is_full && extent.complete_since_ms > 0;
  return {extent.complete_since_ms, is_cut ? extent.complete_since_ms + extent.wanted_ms : 0};
}

void HistoryReach::Add(const HistoryReach& other) {
  complete_since_ms = std::max(complete_since_ms, other.complete_since_ms);
  short_until_ms = std::max(short_until_ms, other.short_until_ms);
}

std::vector<HistoryRow> HistoryRows(const std::map<std::string, HistoryReach>& topics,
                                    size_t topics_max, int64_t now_ms) {
  std::vector<std::pair<std::string, HistoryReach>> ranked(topics.begin(), topics.end());
  std::stable_sort(ranked.begin(), ranked.end(), [](const auto& a, const auto& b) {
    return a.second.short_until_ms > b.second.short_until_ms;
  });
  if (ranked.size() > topics_max) {
    ranked[topics_max].first = NodeMeters::kOthers;
    for (; ranked.size() > topics_max + 1; ranked.pop_back()) {
      ranked[topics_max].second.Add(ranked.back().second);
    }
  }
  const auto seconds = [](int64_t ms) {
    return static_cast<double>(std::max<int64_t>(ms, 0)) / 1000;
  };
  std::vector<HistoryRow> rows;
  for (const auto& [topic, reach] : ranked) {
    rows.push_back({topic, std::nullopt, seconds(reach.short_until_ms - now_ms)});
    if (reach.complete_since_ms > 0) {
      rows.back().reach_seconds = seconds(now_ms - reach.complete_since_ms);
    }
  }
  return rows;
}

}  // namespace quorum::server
