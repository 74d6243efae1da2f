// LogCache: the newest batches of each partition of a shard. It serves the followers and readers
// that keep up, so that they need no reads from the disk. All partitions share one limit in bytes,
// which counts both forms of a compressed batch. Batches that are not synced yet exist nowhere
// else, so they are never evicted.
//
// Guarantees:
//   1. the batches of a partition follow one another without a gap, and the last one ends at its
//      log end;
//   2. a batch is evicted only if it lies wholly below the partition's durable end;
//   3. bytes() exceeds the limit only if no cached batch may be evicted.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/node_hash_map.h"
#include "base/ids.h"
#include "base/log/record_batch.h"

namespace quorum::shard {

class LogCache {
 public:
  // The memory that a batch takes besides its bytes: its entry, its buffer's head and the
  // allocator's rounding. It counts against the limit.
  static constexpr size_t kBatchOverhead = 160;

  explicit LogCache(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Adds a batch at the partition's log end.
  void Append(PartitionId partition, const RecordBatch& batch);
  // Removes the batches at or above `end`. Returns false and removes nothing if `end` lies inside a
  // batch.
  [[nodiscard]] bool TruncateTo(PartitionId partition, Offset end);
  // Whether a batch ends at `end`. Absent if the cache does not hold the batches around it.
  std::optional<bool> HasBorder(PartitionId partition, Offset end) const;
  // From now on, batches below `durable_end` may be evicted.
  void SetDurable(PartitionId partition, Offset durable_end);
  // Removes all batches of the partition.
  void Drop(PartitionId partition);

  // The batches of [from, end), beginning with the one that contains `from`: as many as fit into
  // `max_bytes`, but always the first one. Absent if the cache does not reach back to `from`.
  std::optional<std::vector<RecordBatch>> Read(PartitionId partition, Offset from, Offset end,
                                               size_t max_bytes) const;

  size_t bytes() const { return bytes_; }

 private:
  struct Cached {
    RecordBatch batch;
    // Numbers the batches of all partitions in the order of their arrival.
    uint64_t arrival = 0;
  };
  struct Tail {
    std::deque<Cached> batches;
    Offset durable_end;
    // The number under which the partition is listed in evictable_; absent if it is not.
    std::optional<uint64_t> evictable;
  };
  using Tails = absl::node_hash_map<PartitionId, Tail>;

  // Updates evictable_ after the tail has changed.
  void Note(Tails::value_type* entry);
  // Evicts batches until the limit holds, the oldest first.
  void Evict();

  const size_t bytes_max_;
  size_t bytes_ = 0;
  uint64_t arrivals_ = 0;
  Tails tails_;
  // The partitions whose first batch may be evicted, by the arrival of that batch.
  absl::btree_set<std::pair<uint64_t, PartitionId>> evictable_;
};

}  // namespace quorum::shard
