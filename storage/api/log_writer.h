// LogWriter: writes to the disk for all shards of a node. A shard has no other way to write.
//
// Thread: called by any shard thread, and never blocks. Completions run on the writer's own
// thread, or inside the simulator's step; they must only post to the shard's mailbox.

#pragma once

#include <functional>
#include <optional>

#include "base/ids.h"
#include "base/time.h"
#include "storage/api/write_set.h"

namespace quorum::storage {

// The bytes of deleted batches and images stay in the files of a store until it needs their room,
// unless their partition has such a rule.
struct ErasureRule {
  PartitionId partition;
  // The store begins to erase the bytes at most this long after their deletion. Absent ends the
  // rule.
  std::optional<Duration> wait;
  // Bytes that were deleted before the rule are erased without that wait.
  bool erase_now = false;
};

class LogWriter {
 public:
  virtual ~LogWriter() = default;

  // Queues `set`. `on_durable` runs once `set` and all sets submitted before it, by any shard, are
  // synced. For an exact_floor set it also waits until the acked floor covers the set. If a write
  // or a sync fails, the process ends and `on_durable` never runs, because a failed sync cannot be
  // repeated.
  virtual void Submit(WriteSet set, std::function<void()> on_durable) = 0;

  // Replaces the rule of a partition, until the store closes. A store without files needs none.
  virtual void SetErasure(const ErasureRule& /*rule*/) {}
};

}  // namespace quorum::storage
