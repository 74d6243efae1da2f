// Finds the offset of a time in this node's replica of a partition.
//
// The log has no index of times. It needs none: `base_timestamp_ms` never falls from one batch to
// the next, so a binary search reads about log2(batches) single batches.
//
// Thread: any. `done` runs exactly once, perhaps on the thread of a shard.

#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "base/ids.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/shard_api.h"

namespace quorum::frontend {

struct TimeSearch {
  PartitionId partition;
  int64_t timestamp_ms = 0;
  // The search covers [low, high]. The replica has exposed all records below `high`.
  Offset low;
  Offset high;
  // Gets the first offset whose batch was appended at or after the time; `high` if there is none.
  // Gets 0 if a snapshot may stand for records of the time, and nothing if the replica cannot be
  // read now.
  std::function<void(std::optional<Offset>)> done;
};

void SearchTime(shard::ShardApi& shard, TimeSearch search);

}  // namespace quorum::frontend
