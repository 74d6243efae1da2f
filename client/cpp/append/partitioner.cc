#include "client/partitioner.h"

#include "base/check.h"
#include "quorum/v1/admin.pb.h"

namespace quorum::client {

uint32_t Murmur2(absl::string_view bytes) { return KeyHash(bytes); }

uint32_t PartitionOfKey(absl::string_view key, uint32_t partition_count) {
  CHECK_GT(partition_count, 0u);
  return PartitionOfHash(KeyHash(key), partition_count);
}

KeyPartitioner PartitionerNamed(absl::string_view setting) {
  if (setting.empty() || setting == "none") return KeyPartitioner::kNone;
  return setting == "prefix" ? KeyPartitioner::kPrefix : KeyPartitioner::kMurmur2;
}

KeyPartitioner PartitionerOf(const v1::TopicDescription& topic) {
  const auto found = topic.config().find("key.partitioner");
  return found == topic.config().end() ? KeyPartitioner::kNone : PartitionerNamed(found->second);
}

uint32_t PartitionUnder(KeyPartitioner partitioner, absl::string_view key,
                        uint32_t partition_count) {
  return PartitionOfKey(HashedPart(partitioner, key), partition_count);
}

}  // namespace quorum::client
