// How far back the history of each topic reaches, as /metrics shows it.
//
// Thread: plain values and pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "service/shard/shard.h"

namespace quorum::server {

// The worst of several partitions.
struct HistoryReach {
  static HistoryReach Of(const shard::Shard::HistoryExtent& extent);
  void Add(const HistoryReach& other);

  // 0 if nothing was compacted yet.
  int64_t complete_since_ms = 0;
  // Up to this time, the size of a log keeps its history shorter than the settings ask for.
  int64_t short_until_ms = 0;
};

struct HistoryRow {
  std::string topic;
  // Empty if nothing was compacted yet.
  std::optional<double> reach_seconds;
  double shortfall_seconds = 0;
};

// One row for each of the `topics_max` topics that fall shortest, and one for all others.
std::vector<HistoryRow> HistoryRows(const std::map<std::string, HistoryReach>& topics,
                                    size_t topics_max, int64_t now_ms);

}  // namespace quorum::server
