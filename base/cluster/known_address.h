// KnownAddress: the address of a node's process, as this or another node has learned it.
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"

namespace quorum {

struct KnownAddress {
  ReplicaKey key;
  // The start of the process that had this address; 0 if it is not known.
  Incarnation incarnation;
  // `host:port`, usable as a gRPC target.
  std::string address;
  // Orders the addresses that one process has announced; the highest is the newest.
  uint64_t version = 0;

  bool operator==(const KnownAddress&) const = default;
};

}  // namespace quorum
