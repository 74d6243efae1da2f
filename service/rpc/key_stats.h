// KeyStats: what a node reports about its tables of keys and their leases.
//
// Thread: a plain value.

#pragma once

#include <cstdint>

#include "service/base/time.h"

namespace quorum::transport {

struct KeyStats {
  uint64_t tables = 0;
  uint64_t table_bytes = 0;
  uint64_t table_bytes_max = 0;
  // The partitions whose table did not fit within the last minute.
  uint32_t too_large = 0;
  // These three cover the partitions that this node leads, or has led.
  uint64_t leased_keys = 0;
  uint64_t expiries = 0;
  // Since when the oldest key that still exists should be gone.
  Duration overdue = Duration::zero();
};

}  // namespace quorum::transport
