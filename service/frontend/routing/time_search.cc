#include "service/frontend/routing/time_search.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/plant.h"

namespace quorum::frontend {

namespace {

// The time at the end of a compaction proves that the snapshot has no record of the time, and so
// does an older batch above it. Without a proof the result is 0, because a replica that still has
// the records as a log would skip some of them at any other offset. The snapshot is looked up last,
// because it may have changed.
void EndSearch(shard::ShardApi& shard, const TimeSearch& search) {
  const auto done = [search](const shard::PartitionDescription& own) {
    if (own.error != raft::RaftError::kNone) return search.done(std::nullopt);
    if (own.IsCompactedBefore(search.timestamp_ms) && !Planted(Plant::kSearchNeedsOlderBatch)) {
      return search.done(std::max(search.low, own.image.end));
    }
    const bool in_snapshot = own.image.kind != ImageKind::kEmpty && search.low <= own.image.end;
    search.done(in_snapshot ? Offset(0) : search.low);
  };
  if (!shard.Post(shard::DescribeCall{search.partition, done})) search.done(std::nullopt);
}

}  // namespace

void SearchTime(shard::ShardApi& shard, TimeSearch search) {
  if (search.low >= search.high) return EndSearch(shard, search);
  const Offset middle = search.low + (search.high - search.low) / 2;
  shard::ReadCall call;
  call.partition = search.partition;
  call.from = middle;
  call.max_bytes = 1;
  // Each step at least halves the range, so there are at most 62.
  call.done = [&shard, search, middle](const shard::ReadResult& read) mutable {
    if (read.error != raft::RaftError::kNone) return search.done(std::nullopt);
    if (read.below_log_start) {
      search.low = std::max(read.next, middle + 1);
    } else if (read.batches.empty()) {
      search.high = middle;
    } else if (read.batches.front().base_timestamp_ms() < search.timestamp_ms) {
      search.low = read.batches.front().next_offset();
    } else {
      search.high = std::min(read.batches.front().base_offset(), middle);
    }
    SearchTime(shard, std::move(search));
  };
  if (!shard.Post(std::move(call))) search.done(std::nullopt);
}

}  // namespace quorum::frontend
