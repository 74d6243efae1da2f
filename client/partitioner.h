// Chooses the partition of a record by its key, as the default partitioner of Kafka's Java client
// does. So programs in any language can agree on a key's partition. In librdkafka, the same
// partitioner has the name murmur2_random.
//
//   const Result<Topic> topic = admin.DescribeTopic("orders");
//   if (!topic.ok()) return topic.error();
//   const uint32_t index = PartitionOfKey("k1", topic.value().partition_count());
//   producer.Append({{"orders", index}, {RecordOf("k1", "v1")}}, done);
//
// Thread: pure functions.

#pragma once

#include <cstdint>

#include "absl/strings/string_view.h"
#include "base/key_hash.h"

namespace quorum::v1 {
class TopicDescription;
}  // namespace quorum::v1

namespace quorum::client {

// MurmurHash2 of 32 bits with Kafka's seed. Java shows the same bits as a signed number.
uint32_t Murmur2(absl::string_view bytes);

// The index of the key's partition. An empty key is a key too. CHECKs that the count is positive.
uint32_t PartitionOfKey(absl::string_view key, uint32_t partition_count);

// The partitioner that a value of the setting key.partitioner names. An empty value means kNone. An
// unknown one means kMurmur2, because such a topic still refuses keys in the wrong partition.
KeyPartitioner PartitionerNamed(absl::string_view setting);
// The same for a result of Admin::DescribeTopic.
KeyPartitioner PartitionerOf(const v1::TopicDescription& topic);

// As PartitionOfKey, but kPrefix hashes only the key's first component.
uint32_t PartitionUnder(KeyPartitioner partitioner, absl::string_view key,
                        uint32_t partition_count);

}  // namespace quorum::client
