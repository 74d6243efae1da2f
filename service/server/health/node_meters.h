// NodeMeters: the latency histograms and traffic counters of all shards (event-loop threads) of a
// node, for /metrics.
//
// Topics and peers get a row (a label value) each, up to a limit. All further ones share one row,
// so that the cardinality stays bounded and the rows still add up to the whole. The shards share
// the rows. Each shard caches those that it uses, so that an append takes no lock.
//
// Thread: any, but each meter of AddShard belongs to the thread of its shard.

#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/meters/histogram.h"
#include "base/time.h"
#include "service/shard/state/shard_meter.h"

namespace quorum::server {

struct MeterReadings {
  struct Topic {
    std::string name;
    uint64_t records = 0;
    uint64_t bytes = 0;
  };
  // In the order of shard::AppendStage.
  std::array<Histogram::Counts, shard::kAppendStages> stages;
  std::vector<Topic> topics;
  // By the id of the follower.
  std::vector<std::pair<std::string, Histogram::Counts>> fetches;
};

class NodeMeters {
 public:
  // The name of the shared row. No topic can have it.
  static constexpr char kOthers[] = "(other)";
  static constexpr size_t kPeersMax = 64;
  // The TTL of a shard's cache: a topic or peer in the shared row moves to a freed row within this
  // time.
  static constexpr Duration kRememberFor = std::chrono::seconds(10);

  // Both return nothing for a topic or node that no longer exists. Its row is dropped then.
  struct Names {
    std::function<std::optional<std::string>(TopicId)> topic;
    std::function<std::optional<std::string>(NodeId)> node;
  };

  explicit NodeMeters(size_t topics_max);
  ~NodeMeters();

  // The result lives as long as this object. Call it before any Read.
  shard::ShardMeter* AddShard();

  MeterReadings Read(const Names& names);

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace quorum::server
