#include "client/partitioner.h"

#include "service/base/check.h"
#include "service/base/key_hash.h"

namespace quorum::client {

uint32_t Murmur2(absl::string_view bytes) { return KeyHash(bytes); }

uint32_t PartitionOfKey(absl::string_view key, uint32_t partition_count) {
  CHECK_GT(partition_count, 0u);
  return PartitionOfHash(KeyHash(key), partition_count);
}

}  // namespace quorum::client
