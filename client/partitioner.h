// Chooses the partition of a record by its key, as the default partitioner of Kafka's Java client
// does. So programs in any language can agree on a key's partition. In librdkafka, the same
// partitioner has the name murmur2_random.
//
//   const Topic topic = admin.DescribeTopic("orders").value();
//   const PartitionName partition{"orders", PartitionOfKey("k1", topic.partition_count())};
//   producer.Append({partition, {RecordOf("k1", "v1")}}, done);
//
// Thread: pure functions.

#pragma once

#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorum::client {

// MurmurHash2 of 32 bits with Kafka's seed. Java shows the same bits as a signed number.
uint32_t Murmur2(absl::string_view bytes);

// The index of the key's partition. An empty key is a key too. CHECKs that the count is positive.
uint32_t PartitionOfKey(absl::string_view key, uint32_t partition_count);

}  // namespace quorum::client
