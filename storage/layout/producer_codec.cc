#include "storage/layout/producer_codec.h"

#include <cstdint>
#include <optional>

#include "base/log/snapshot_codec.h"
#include "quorum/storage/v1/storage.pb.h"

namespace quorum::storage {
namespace {

bool IsOffset(int64_t offset) { return offset >= 0 && offset <= kOffsetLimit.value(); }

bool IsSequence(int64_t sequence) { return sequence >= 0 && sequence <= kSequenceLimit; }

std::optional<ProducerState> ProducerOf(const v1::ProducerState& message) {
  if (message.epoch() < 0 || !IsSequence(message.next_sequence()) ||
      message.name().size() > kProducerNameMax || !IsOffset(message.last_offset()) ||
      message.last_timestamp_ms() < 0) {
    return std::nullopt;
  }
  ProducerState producer;
  producer.epoch = message.epoch();
  producer.next_sequence = message.next_sequence();
  producer.name = message.name();
  producer.last_offset = Offset(message.last_offset());
  producer.last_timestamp_ms = message.last_timestamp_ms();
  for (const v1::ProducerBatch& batch : message.batches()) {
    if (batch.epoch() < 0 || !IsSequence(batch.base_sequence()) || batch.record_count() == 0 ||
        !IsOffset(batch.base_offset()) || producer.batches.size() == kProducerBatchesMax) {
      return std::nullopt;
    }
    producer.batches.push_back(
        {batch.epoch(), batch.base_sequence(), batch.record_count(), Offset(batch.base_offset())});
  }
  if (message.has_grant()) {
    producer.grant = DecodeGrant(message.grant());
    if (!producer.grant.has_value() || producer.name.empty()) return std::nullopt;
  }
  return producer;
}

std::optional<ProducerSummary> SummaryOf(const v1::ProducerSummary& message) {
  if (!IsOffset(message.offset()) || !IsOffset(message.data_end()) || message.timestamp_ms() < 0 ||
      message.log_bytes() > uint64_t{INT64_MAX}) {
    return std::nullopt;
  }
  ProducerSummary summary{Offset(message.offset()), Offset(message.data_end()),
                          message.timestamp_ms(), std::nullopt, message.log_bytes()};
  if (message.has_digest()) summary.digest = message.digest();
  summary.bytes_estimated = message.log_bytes_estimated();
  return summary;
}

}  // namespace

std::string EncodeProducer(ValuePlace place, const ProducerState& producer) {
  v1::ProducerState message;
  message.set_epoch(producer.epoch);
  message.set_next_sequence(producer.next_sequence);
  message.set_name(producer.name);
  message.set_last_offset(producer.last_offset.value());
  message.set_last_timestamp_ms(producer.last_timestamp_ms);
  for (const ProducerBatch& batch : producer.batches) {
    v1::ProducerBatch* stored = message.add_batches();
    stored->set_epoch(batch.epoch);
    stored->set_base_sequence(batch.base_sequence);
    stored->set_record_count(batch.record_count);
    stored->set_base_offset(batch.base_offset.value());
  }
  if (producer.grant.has_value()) message.set_grant(EncodeGrant(*producer.grant));
  return SealValue(place, message.SerializeAsString());
}

absl::StatusOr<ProducerState> DecodeProducer(ValuePlace place, absl::string_view value) {
  return DecodeMessage(place, value, ProducerOf);
}

std::string EncodeProducerSummary(ValuePlace place, const ProducerSummary& summary) {
  v1::ProducerSummary message;
  message.set_offset(summary.offset.value());
  message.set_data_end(summary.data_end.value());
  message.set_timestamp_ms(summary.timestamp_ms);
  if (summary.digest.has_value()) message.set_digest(*summary.digest);
  if (summary.digest.has_value() || summary.bytes > 0) message.set_log_bytes(summary.bytes);
  message.set_log_bytes_estimated(summary.bytes_estimated);
  return SealValue(place, message.SerializeAsString());
}

absl::StatusOr<ProducerSummary> DecodeProducerSummary(ValuePlace place, absl::string_view value) {
  return DecodeMessage(place, value, SummaryOf);
}

}  // namespace quorum::storage
