#include "service/frontend/routing/time_search.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/plant.h"
#include "service/frontend/routing/ask_shard.h"

namespace quorum::frontend {

Task<std::optional<Offset>> SearchTime(shard::ShardApi& shard, TimeSearch search) {
  auto& [partition, timestamp_ms, low, high] = search;
  const auto post = [&shard](shard::ShardCall call) { return shard.Post(std::move(call)); };
  // Each step at least halves the range, so there are at most 62.
  while (low < high) {
    const Offset middle = low + (high - low) / 2;
    const auto* read = co_await AskShard<shard::ReadResult>(
        shard::ReadCall{.partition = partition, .from = middle, .max_bytes = 1}, post);
    if (read == nullptr || read->error != raft::RaftError::kNone) co_return std::nullopt;
    if (read->below_log_start) {
      low = std::max(read->next, middle + 1);
    } else if (read->batches.empty()) {
      high = middle;
    } else if (read->batches.front().base_timestamp_ms() < timestamp_ms) {
      low = read->batches.front().next_offset();
    } else {
      high = std::min(read->batches.front().base_offset(), middle);
    }
  }
  // The time at the end of a compaction proves that the snapshot has no record of the time, and so
  // does an older batch above it. Without a proof the result is 0, because a replica that still has
  // the records as a log would skip some of them at any other offset. The snapshot is looked up
  // last, because it may have changed.
  const auto* own = co_await AskShard<shard::PartitionDescription>(
      shard::DescribeCall{.partition = partition}, post);
  if (own == nullptr || own->error != raft::RaftError::kNone) co_return std::nullopt;
  if (own->IsCompactedBefore(timestamp_ms) && !Planted(Plant::kSearchNeedsOlderBatch)) {
    co_return std::max(low, own->image.end);
  }
  co_return own->image.kind != ImageKind::kEmpty&& low <= own->image.end ? Offset(0) : low;
}

}  // namespace quorum::frontend
