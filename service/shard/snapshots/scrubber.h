// Scrubber: reads every batch and image of a shard once in each period, so that damage is found
// while other replicas still have sound copies.
//
// Each pass lists what there is, and spreads its reads evenly over its time. A damaged batch
// quarantines its replica, which is then refilled. A damaged image is loaded again.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/ids.h"
#include "base/log_point.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Scrubber {
 public:
  Scrubber(const ShardContext& context, const ReplicaTable& replicas, ImageShelf* shelf)
      : context_(context), replicas_(replicas), shelf_(*shelf) {}

  // Call this in each round. It starts the next read if that is due.
  void Run();
  MonoTime next_deadline() const { return next_.value_or(kNever); }

 private:
  // The offsets [from, end) of a log, or these bytes of an image.
  struct Range {
    PartitionId partition;
    uint64_t life = 0;
    std::optional<ImageId> image;
    uint64_t from = 0;
    uint64_t end = 0;
    // The estimated bytes of one offset; 1 for an image.
    double weight = 1;
  };

  void BeginPass();
  // Returns false if nothing is left of the first range.
  bool ReadFirst();
  // Moves the beginning of the first range. Returns the share of the rest of the pass that is done
  // by that.
  double Advance(uint64_t to);
  void OnRead(uint64_t to, size_t bytes);
  // The next read repeats the last one.
  void Retry() { next_ = context_.now + context_.config.snapshots.retry; }

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  ImageShelf& shelf_;
  Prng prng_{context_.config.seed};
  std::deque<Range> pass_;
  // The estimated bytes of `pass_`.
  double left_ = 0;
  MonoTime pass_end_;
  // Absent before the first round; kNever while a read is out.
  std::optional<MonoTime> next_;
};

}  // namespace quorum::shard
