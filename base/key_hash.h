// The hash of a record's key, as in the default partitioner of Kafka's Java client. Nodes and the
// client library must agree on it.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorum {

// The values of the topic setting key.partitioner.
enum class KeyPartitioner : uint8_t { kNone, kMurmur2, kPrefix };

// The key up to, but without, the first '/' after its first byte, or else the whole key.
inline absl::string_view FirstComponent(absl::string_view key) {
  return key.substr(0, key.find('/', 1));
}

// The bytes whose hash places the key. Without a partitioner, writers hash the whole key.
inline absl::string_view HashedPart(KeyPartitioner partitioner, absl::string_view key) {
  return partitioner == KeyPartitioner::kPrefix ? FirstComponent(key) : key;
}

// MurmurHash2 of 32 bits with Kafka's seed.
inline uint32_t KeyHash(absl::string_view key) {
  constexpr uint32_t kSeed = 0x9747B28C;
  constexpr uint32_t kFactor = 0x5BD1E995;
  const auto little_endian = [](absl::string_view bytes) {
    uint32_t word = 0;
    for (size_t i = 0; i < bytes.size(); ++i) {
      word |= uint32_t{static_cast<unsigned char>(bytes[i])} << (8 * i);
    }
    return word;
  };
  uint32_t hash = kSeed ^ static_cast<uint32_t>(key.size());
  for (; key.size() >= 4; key.remove_prefix(4)) {
    const uint32_t word = little_endian(key.substr(0, 4)) * kFactor;
    hash = (hash * kFactor) ^ ((word ^ (word >> 24)) * kFactor);
  }
  if (!key.empty()) hash = (hash ^ little_endian(key)) * kFactor;
  hash = (hash ^ (hash >> 13)) * kFactor;
  return hash ^ (hash >> 15);
}

// Kafka drops the sign bit. The absolute value would give other partitions.
inline uint32_t PartitionOfHash(uint32_t hash, uint32_t partition_count) {
  return (hash & 0x7FFFFFFF) % partition_count;
}

inline uint32_t PartitionOfKey(KeyPartitioner partitioner, absl::string_view key,
                               uint32_t partition_count) {
  return PartitionOfHash(KeyHash(HashedPart(partitioner, key)), partition_count);
}

}  // namespace quorum
