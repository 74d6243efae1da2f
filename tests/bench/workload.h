// The keys and values that the benchmark writes. They are the same for every system.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace quorum::bench {

// The size of a call.
struct Shape {
  // The number of records in a batch.
  size_t records = 1;
  size_t value_bytes = 256;
};

// A key of 8 bytes. There are only 10,000 different keys, so that the index of etcd does not grow
// endlessly. Any 10,000 consecutive numbers have different keys.
std::string KeyOf(uint64_t number);

// New random bytes at each call, so that a batch of values cannot be compressed. Any thread may
// call it.
std::string RandomValue(size_t bytes);

}  // namespace quorum::bench
