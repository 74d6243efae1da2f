// A batch is checked in two steps. CheckEntry looks at single fields, and runs first on each node
// that gets the batch. EncodeRecords encodes the records. The limits of sizes apply to the encoded
// bytes, so only this step can check them. It runs only where the batch is appended, because a node
// that forwards the batch would encode it in vain.

#include "service/frontend/write/append_request.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <expected>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log/record_codec.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/topic_ids.h"

namespace quorum::frontend {
namespace {

std::optional<CallError> CheckProducer(const v1::ProducerStamp& producer, size_t records) {
  if (!producer.has_producer_id() || producer.producer_id() < 0) {
    return InvalidField("producer.producer_id", "is required, and at least 0");
  }
  if (!producer.has_producer_epoch() || producer.producer_epoch() < 0) {
    return InvalidField("producer.producer_epoch", "is required, and at least 0");
  }
  if (!producer.has_base_sequence() || producer.base_sequence() < 0 ||
      producer.base_sequence() > kSequenceLimit - static_cast<int64_t>(records)) {
    return InvalidField("producer.base_sequence",
                        "is required; all sequence numbers must be in [0, 2^62)");
  }
  return std::nullopt;
}

}  // namespace

void AddTo(const AppendEntry& entry, v1::AppendBatchRequest::Topic* topic) {
  // Entries of one name differ in their ids only if the topic was replaced during the call. The
  // older id wins, so that no entry for the old topic reaches the new one.
  if (entry.topic_id.has_value()) {
    topic->set_topic_id(
        std::min(*entry.topic_id, TopicIdIn(*topic).value_or(*entry.topic_id)).value());
  }
  v1::AppendBatchRequest::Partition partition;
  partition.set_partition(*entry.partition);
  if (entry.leader_epoch.has_value()) partition.set_leader_epoch(*entry.leader_epoch);
  if (entry.expected_offset.has_value()) partition.set_expected_offset(*entry.expected_offset);
  partition.set_same_keys(entry.same_keys);
  if (entry.producer != nullptr) *partition.mutable_producer() = *entry.producer;
  // protobuf sends an unknown field as it is, so the records need not be parsed. The receiver sees
  // an element of `partitions`.
  std::string encoded = partition.SerializeAsString();
  entry.records.AppendTo(&encoded);
  topic->GetReflection()->MutableUnknownFields(topic)->AddLengthDelimited(
      v1::AppendBatchRequest::Topic::kPartitionsFieldNumber, std::move(encoded));
}

std::optional<CallError> CheckEntry(const AppendEntry& entry) {
  if (entry.topic.empty()) return InvalidField("topic", "is required");
  if (!entry.partition.has_value()) return MissingIndex("partition");
  if (entry.records.size() == 0) return InvalidField("records", "at least one is required");
  if (entry.records.has_both_kinds()) {
    return InvalidField("text_records", "records are given already: use one of the two");
  }
  if (entry.leader_epoch.has_value() &&
      (*entry.leader_epoch < 1 || Epoch(*entry.leader_epoch) >= kEpochLimit)) {
    return InvalidField("leader_epoch", "must be in [1, 2^62)");
  }
  if (entry.expected_offset.has_value() &&
      (*entry.expected_offset < 0 || Offset(*entry.expected_offset) > kOffsetLimit)) {
    return InvalidField("expected_offset", "must be in [0, 2^62]");
  }
  if (entry.same_keys && !entry.expected_offset.has_value()) {
    return InvalidField("same_keys", "needs expected_offset, such as the next_offset of a Get");
  }
  if (entry.producer != nullptr) return CheckProducer(*entry.producer, entry.records.size());
  return std::nullopt;
}

std::expected<BatchDraft, CallError> EncodeRecords(const AppendEntry& entry,
                                                   const FoundPartition& partition,
                                                   const ClientLimits& limits) {
  if (entry.records.size() > limits.batch_records_max) {
    return std::unexpected(
        InvalidField("records", absl::StrCat("at most ", limits.batch_records_max)));
  }
  if (partition.leases_keys) {
    return std::unexpected(
        InvalidField("topic", absl::StrCat(entry.topic,
                                           " has key.leases=true, so only KeyService "
                                           "may write to it: call Put, or run quorumctl put")));
  }
  const bool compacted = partition.policy == CleanupPolicy::Kind::kCompact;
  RecordsBuilder builder;
  const auto add = [&](const RecordFields& record) -> std::optional<CallError> {
    if (compacted && !record.key.has_value()) {
      return InvalidField("records.key", absl::StrCat("is required, because the topic ",
                                                      entry.topic, " has cleanup.policy=compact"));
    }
    if (entry.same_keys && !record.key.has_value()) {
      return InvalidField("records.key", "is required with same_keys");
    }
    if (auto error =
            compacted ? CheckKeyPlace(partition, "records.key", *record.key) : std::nullopt) {
      return error;
    }
    const size_t before = builder.size_bytes();
    builder.Add(record);
    const size_t size = builder.size_bytes() - before;
    // A Put counts only key and value, and its record must survive an export and an import.
    const bool is_like_put = compacted && record.headers.empty() && record.value.has_value();
    const size_t counted = is_like_put ? record.key->size() + record.value->size() : size;
    if (counted > limits.record_bytes_max) {
      return RecordsTooLarge("a record", limits.record_bytes_max, size);
    }
    if (builder.size_bytes() > limits.batch_bytes_max) {
      return RecordsTooLarge("the batch", limits.batch_bytes_max, builder.size_bytes());
    }
    return std::nullopt;
  };
  if (const auto error = entry.records.ForEach(limits, add)) return std::unexpected(*error);
  BatchDraft draft = builder.Finish(0);
  if (entry.producer != nullptr) {
    draft.producer = ProducerStamp{entry.producer->producer_id(), entry.producer->producer_epoch(),
                                   entry.producer->base_sequence()};
  }
  return draft;
}

}  // namespace quorum::frontend
