// SystemClock: the clocks of the operating system. Servers and clients read them only here.
//
// Thread: any.

#pragma once

#include <cstdint>

#include "base/time.h"

namespace quorum {

class SystemClock : public Clock {
 public:
  MonoTime Now() const override;
  int64_t WallTimeMs() const override;
};

}  // namespace quorum
