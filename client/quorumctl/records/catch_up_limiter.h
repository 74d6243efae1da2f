// CatchUpLimiter: limits how many partitions of a topic read their old records at the same time.
//
// Each stream holds a message and the buffers of gRPC while the output is busy. A thousand streams
// with old records would need gigabytes, but a stream that only waits for new records needs little.
// So a partition holds a slot from its opening until it has caught up.
//
// Thread: one at a time.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>

#include "base/time.h"

namespace quorum::client::quorumctl {

class CatchUpLimiter {
 public:
  static constexpr size_t kConcurrentMax = 8;
  // A partition loses its slot after so long without an event, so that it cannot block the others.
  static constexpr Duration kIdleTimeout = std::chrono::seconds(1);

  bool HasRoom() const { return idle_times_.size() < kConcurrentMax; }
  void Begin(uint32_t partition) { idle_times_[partition] = Duration(0); }
  void End(uint32_t partition) { idle_times_.erase(partition); }

  void NoteEvent(uint32_t partition) {
    const auto found = idle_times_.find(partition);
    if (found != idle_times_.end()) found->second = Duration(0);
  }

  // Only the wait for events counts as idle. The time of a blocked output does not.
  void NoteWait(Duration waited) {
    for (auto slot = idle_times_.begin(); slot != idle_times_.end();) {
      slot->second += waited;
      slot = slot->second >= kIdleTimeout ? idle_times_.erase(slot) : std::next(slot);
    }
  }

 private:
  std::map<uint32_t, Duration> idle_times_;
};

}  // namespace quorum::client::quorumctl
