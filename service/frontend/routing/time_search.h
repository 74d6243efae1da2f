// Finds the offset of a time in this node's replica of a partition.
//
// The log has no index of times. It needs none: `base_timestamp_ms` never falls from one batch to
// the next, so a binary search reads about log2(batches) single batches.
//
// Thread: any. The task may end on the thread of a shard.

#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"
#include "base/task.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/shard_api.h"

namespace quorum::frontend {

struct TimeSearch {
  PartitionId partition;
  int64_t timestamp_ms = 0;
  // The search covers [low, high]. The replica has exposed all records below `high`.
  Offset low;
  Offset high;
};

// Yields the first offset whose batch was appended at or after the time; `high` if there is none.
// Yields 0 if a snapshot may stand for records of the time, and nothing if the replica cannot be
// read now.
Task<std::optional<Offset>> SearchTime(shard::ShardApi& shard, TimeSearch search);

}  // namespace quorum::frontend
