// AppendEntry: one batch that a client wants to append, no matter whether it came with Append or as
// one entry of an AppendBatch. The functions check it and encode its records for the log.
//
// AppendFlow adds the promise "refused" to their errors, because nothing has been executed yet.
//
// Thread: any.

#pragma once

#include <expected>
#include <optional>
#include <string>

#include "base/log/record_batch.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/frontend/write/wire_records.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// Refers to the client's request, which lives as long as the call.
struct AppendEntry {
  const std::string& topic;
  std::optional<uint32_t> partition;
  const WireRecords& records;
  std::optional<int64_t> leader_epoch;
  std::optional<int64_t> expected_offset;
  // Null if the client sent none. Then the log cannot recognize a batch that is sent twice.
  const v1::ProducerStamp* producer = nullptr;
  std::optional<TopicId> topic_id = std::nullopt;
  bool same_keys = false;
};

// Takes a topic of an AppendBatchRequest and one of its partitions, or an AppendRequest as both.
template <typename Topic, typename Partition>
AppendEntry EntryOf(const Topic& topic, const Partition& partition, const WireRecords& records) {
  AppendEntry entry{topic.topic(), {}, records, {}, {}};
  if (partition.has_partition()) entry.partition = partition.partition();
  if (partition.has_leader_epoch()) entry.leader_epoch = partition.leader_epoch();
  if (partition.has_expected_offset()) entry.expected_offset = partition.expected_offset();
  if (partition.has_producer()) entry.producer = &partition.producer();
  entry.topic_id = TopicIdIn(topic);
  entry.same_keys = partition.same_keys();
  return entry;
}

// Writes the entry into a request to another node.
void AddTo(const AppendEntry& entry, v1::AppendBatchRequest::Topic* topic);

// Returns an error if a field is missing or out of range. EncodeRecords checks the sizes.
std::optional<CallError> CheckEntry(const AppendEntry& entry);

// Encodes the records as one batch with the producer's stamp. The shard gives it its time. Returns
// an error if a record is malformed, if a record or the batch is too large, or if the topic or
// `same_keys` does not allow its key.
std::expected<BatchDraft, CallError> EncodeRecords(const AppendEntry& entry,
                                                   const FoundPartition& partition,
                                                   const ClientLimits& limits);

}  // namespace quorum::frontend
