// Receiver: the identity of this node, against which it checks the requests that it gets.
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "service/rpc/founding.h"

namespace quorum {

// A sender may leave out what it does not know about the receiver. These fields are then filled
// from here.
struct Receiver {
  std::string cluster_id;
  ReplicaKey self;
  uint32_t lane_count = 0;
  // If null, senders are accepted no matter which voters founded their cluster.
  Founding* founding = nullptr;
};

}  // namespace quorum
