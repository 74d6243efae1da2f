// ReplicaPoll: polls the state of a set of local replicas (DescribeCall) round-robin, a limited
// number at a time.
//
// Thread: the controller's thread.

#pragma once

#include <algorithm>
#include <cstddef>
#include <set>

#include "service/controller/follower/loop.h"

namespace quorum::controller {

class ReplicaPoll {
 public:
  // Describes the next `count` replicas if that is due. `take` gets each result in a later
  // iteration of the event loop.
  template <typename Take>
  void Ask(ControllerLoop& loop, size_t count, const Take& take) {
    if (replicas.empty() || awaited_ > 0 || loop.now < ask_at_) return;
    ask_at_ = loop.now + loop.config.retry;
    auto next = replicas.upper_bound(cursor_);
    for (size_t left = std::min(replicas.size(), count); left > 0; --left, ++next) {
      if (next == replicas.end()) next = replicas.begin();
      cursor_ = *next;
      const auto described = [this, take, id = cursor_](shard::PartitionDescription found) {
        found.partition = id;
        --awaited_;
        take(found);
      };
      if (loop.Describe(cursor_, described)) ++awaited_;
    }
  }
  bool idle() const { return awaited_ == 0; }

  std::set<PartitionId> replicas;

 private:
  // The replica that was asked last.
  PartitionId cursor_;
  size_t awaited_ = 0;
  MonoTime ask_at_;
};

}  // namespace quorum::controller
