// The limits of the producer states that a replica keeps (producer_states.h).
//
// Thread: a plain value.

#pragma once

#include <chrono>
#include <cstddef>

#include "service/base/time.h"

namespace quorum::shard {

// All nodes of a cluster must use the same values. Otherwise two replicas could judge the same
// batch differently.
struct ProducerLimits {
  // At least 1.
  size_t producers_max = 10'000;
  // A producer is forgotten after this time without a batch. It must be longer than any client
  // repeats a batch, and at least 1 ms.
  Duration expiry = std::chrono::hours(24);
};

}  // namespace quorum::shard
