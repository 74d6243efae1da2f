// TailTurns: limits how many partitions of a topic read their old records at the same time.
//
// Each stream holds a message and the buffers of gRPC while the output is busy. A thousand streams
// with old records would need gigabytes, but a stream that only waits for new records needs little.
// So a partition has a turn from its opening until it has caught up.
//
// Thread: one at a time.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>

#include "service/base/time.h"

namespace quorum::client::quorumctl {

class TailTurns {
 public:
  static constexpr size_t kTurnsMax = 8;
  // A partition loses its turn after this silence, so that it cannot block the others.
  static constexpr Duration kSilenceMax = std::chrono::seconds(1);

  bool HasRoom() const { return silences_.size() < kTurnsMax; }
  void Begin(uint32_t partition) { silences_[partition] = Duration(0); }
  void End(uint32_t partition) { silences_.erase(partition); }

  void NoteEvent(uint32_t partition) {
    const auto found = silences_.find(partition);
    if (found != silences_.end()) found->second = Duration(0);
  }

  // Only the wait for events counts as silence. The time of a blocked output does not.
  void NoteWait(Duration waited) {
    for (auto turn = silences_.begin(); turn != silences_.end();) {
      turn->second += waited;
      turn = turn->second >= kSilenceMax ? silences_.erase(turn) : std::next(turn);
    }
  }

 private:
  std::map<uint32_t, Duration> silences_;
};

}  // namespace quorum::client::quorumctl
