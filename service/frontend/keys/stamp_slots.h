// StampSlots gives a node's writes of keys their stamps (docs/internals/keys.md, "Stamps").
//
// A *slot* is a producer id with a counter, and has one write outstanding in each partition. A
// write takes the lowest free slot, so a partition remembers only as many producers as it had
// writes at once. Topics share no slot, because a writer that sees an id can make it useless.
//
// Thread: any.

#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/ids.h"
#include "service/base/log/record_batch.h"
#include "service/base/mutex.h"

namespace quorum::transport {

class StampSlots {
 public:
  static constexpr size_t kSlots = 64;

  struct Taken {
    size_t slot = 0;
    ProducerStamp stamp;
  };

  // Both functions run under a lock. `new_id` returns an unused producer id, if there is one.
  StampSlots(std::function<std::optional<int64_t>()> new_id, std::function<bool(TopicId)> exists,
             int32_t counter_max = INT32_MAX)
      : new_id_(std::move(new_id)), exists_(std::move(exists)), counter_max_(counter_max) {}

  // Returns nothing if all slots of the partition are busy, or if there is no id.
  std::optional<Taken> Take(PartitionId partition);
  // `spoiled` says that somebody else has used the id.
  void Release(PartitionId partition, const Taken& taken, bool spoiled);

 private:
  struct Topic {
    // The last stamp of each slot.
    std::vector<std::optional<ProducerStamp>> slots;
    // By partition. None is empty.
    std::map<uint32_t, std::bitset<kSlots>> busy;
  };

  void ForgetDeletedTopics() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::function<std::optional<int64_t>()> new_id_;
  const std::function<bool(TopicId)> exists_;
  const int32_t counter_max_;
  Mutex mutex_;
  std::map<TopicId, Topic> topics_ ABSL_GUARDED_BY(mutex_);
  // The size of `topics_` after the last search for deleted ones.
  size_t live_topics_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::transport
