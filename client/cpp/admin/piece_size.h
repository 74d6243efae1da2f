// PieceSize chooses the size of each call of a long upload or download. A piece that takes longer
// than its call's timeout would never arrive. So the size begins small, and then follows the link.
//
// Thread: a plain value.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/time.h"

namespace quorum::client {

class PieceSize {
 public:
  static constexpr uint64_t kBytesMin = uint64_t{64} << 10;
  static constexpr uint64_t kBytesMax = uint64_t{1} << 20;

  uint64_t bytes() const { return bytes_; }

  // A call has moved so many bytes in this time. A small one says little about the bandwidth.
  void Note(uint64_t moved, Duration time) {
    if (moved < bytes_ / 2) return;
    const auto fitting = static_cast<uint64_t>(kTime.count()) * moved /
                         static_cast<uint64_t>(std::max(time, Duration(1)).count());
    bytes_ = std::clamp(fitting, kBytesMin, kBytesMax);
  }

 private:
  static constexpr Duration kTime = std::chrono::seconds(1);

  uint64_t bytes_ = kBytesMin;
};

}  // namespace quorum::client
