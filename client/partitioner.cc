#include "client/partitioner.h"

#include <cstddef>

#include "service/base/check.h"

namespace quorum::client {
namespace {

constexpr uint32_t kMurmurSeed = 0x9747B28C;
constexpr uint32_t kMurmurFactor = 0x5BD1E995;

// At most four bytes as a little-endian number.
uint32_t MurmurWord(absl::string_view bytes) {
  uint32_t word = 0;
  for (size_t i = 0; i < bytes.size(); ++i) {
    word |= uint32_t{static_cast<unsigned char>(bytes[i])} << (8 * i);
  }
  return word;
}

}  // namespace

uint32_t Murmur2(absl::string_view bytes) {
  uint32_t hash = kMurmurSeed ^ static_cast<uint32_t>(bytes.size());
  for (; bytes.size() >= 4; bytes.remove_prefix(4)) {
    const uint32_t word = MurmurWord(bytes.substr(0, 4)) * kMurmurFactor;
    hash = (hash * kMurmurFactor) ^ ((word ^ (word >> 24)) * kMurmurFactor);
  }
  if (!bytes.empty()) hash = (hash ^ MurmurWord(bytes)) * kMurmurFactor;
  hash = (hash ^ (hash >> 13)) * kMurmurFactor;
  return hash ^ (hash >> 15);
}

uint32_t PartitionOfKey(absl::string_view key, uint32_t partition_count) {
  CHECK_GT(partition_count, 0u);
  // Kafka drops the sign bit. The absolute value would give other partitions.
  return (Murmur2(key) & 0x7FFFFFFF) % partition_count;
}

}  // namespace quorum::client
