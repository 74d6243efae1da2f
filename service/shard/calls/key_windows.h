// KeyWindows: the recent writes of a leader, by key. It decides whether a condition on keys
// (AppendCall::same_keys) holds although records of other keys have followed its offset.
//
// The *window* of a partition has a floor, and the last offset of each key hash at or above it. It
// begins with the first such condition of an epoch, so other partitions cost nothing. The windows
// of a shard share one budget. Evicting the oldest write raises the floor of its window. A hash
// collision or a raised floor only refuses a condition that holds.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>

#include "service/base/ids.h"
#include "service/base/log/record_batch.h"
#include "service/base/time.h"

namespace quorum::shard {

class KeyWindows {
 public:
  // The windows remember the last `writes_max` records.
  explicit KeyWindows(size_t writes_max) : writes_max_(writes_max) {}

  // Call this for each condition on keys. `end` has the leader's log end and its epoch. True if it
  // is certain that no key of `draft` was written at or above `expected`.
  bool Holds(PartitionId partition, const OffsetAndEpoch& end, const BatchDraft& draft,
             Offset expected, MonoTime now);
  // Call this for each batch that the leader appends, before the next condition is judged.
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
