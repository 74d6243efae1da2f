// KeyWindows: the recent writes of a leader, by key. It checks a per-key compare-and-set
// (AppendCall::same_keys): no key of the batch was written at or above the expected offset.
//
// The *window* of a partition maps each key hash to its last write, from a lowest offset (the
// floor) on. It is created by the first such append of a leader epoch, so other partitions cost
// nothing. The windows of a shard (one event-loop thread of the node) share one size limit.
// Evicting the oldest write raises the floor of its window. A hash collision or a raised floor can
// reject a valid append, but never accepts a conflicting one.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/time.h"

namespace quorum::shard {

class KeyWindows {
 public:
  // The windows remember the last `writes_max` records.
  explicit KeyWindows(size_t writes_max) : writes_max_(writes_max) {}

  // Call this for each condition on keys. `end` has the leader's log end and its epoch. True if it
  // is certain that no key of `draft`, or else of `checked_keys`, was written at or above
  // `expected`.
  bool Holds(PartitionId partition, const OffsetAndEpoch& end, const BatchDraft& draft,
             Offset expected, MonoTime now, const std::vector<std::string>& checked_keys = {});
  // Call this for each batch that the leader appends, before the next condition is checked.
  void NoteAppend(PartitionId partition, const OffsetAndEpoch& base, const BatchDraft& draft,
                  MonoTime now);
  void Forget(PartitionId partition) { windows_.erase(partition); }

 private:
  struct Window {
    Epoch epoch;
    Offset floor;
    MonoTime judged_at;
    // Not a hash map, which would keep its memory after evictions.
    std::map<uint32_t, Offset> last_writes;
  };
  struct Write {
    std::weak_ptr<Window> window;
    uint32_t hash = 0;
    Offset offset;
  };

  // Null if the partition has no window, or one that has expired or belongs to another epoch.
  std::shared_ptr<Window> Find(PartitionId partition, Epoch epoch, MonoTime now);
  void EvictOldest();

  const size_t writes_max_;
  std::map<PartitionId, std::shared_ptr<Window>> windows_;
  // The oldest first.
  std::deque<Write> writes_;
};

}  // namespace quorum::shard
