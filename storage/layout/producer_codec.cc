#include "storage/layout/producer_codec.h"

#include <cstdint>
#include <limits>

#include "service/base/log/snapshot_codec.h"
#include "service/base/wire.h"

namespace quorum::storage {
namespace {

// Reads a number in [0, max]. False if the field holds no such number.
template <typename T>
bool TakeNumber(const wire::Field& field, T max, T* number) {
  if (field.type != wire::Type::kVarint || field.value > static_cast<uint64_t>(max)) return false;
  *number = static_cast<T>(field.value);
  return true;
}

bool TakeOffset(const wire::Field& field, Offset* offset) {
  int64_t value = 0;
  if (!TakeNumber(field, kOffsetLimit.value(), &value)) return false;
  *offset = Offset(value);
  return true;
}

constexpr int32_t kEpochMax = std::numeric_limits<int32_t>::max();
constexpr int64_t kNumberMax = std::numeric_limits<int64_t>::max();

std::string EncodeBatch(const ProducerBatch& batch) {
  std::string out;
  wire::AddSignedVarint(1, batch.epoch, &out);
  wire::AddSignedVarint(2, batch.base_sequence, &out);
  wire::AddVarint(3, batch.record_count, &out);
  wire::AddSignedVarint(4, batch.base_offset.value(), &out);
  return out;
}

bool TakeBatchField(const wire::Field& field, ProducerBatch* batch) {
  switch (field.number) {
    case 1:
      return TakeNumber(field, kEpochMax, &batch->epoch);
    case 2:
      return TakeNumber(field, kSequenceLimit, &batch->base_sequence);
    case 3:
      return TakeNumber(field, std::numeric_limits<uint32_t>::max(), &batch->record_count);
    case 4:
      return TakeOffset(field, &batch->base_offset);
    default:
      return false;
  }
}

bool DecodeBatch(const wire::Field& batch_field, ProducerBatch* batch) {
  if (batch_field.type != wire::Type::kLengthDelimited) return false;
  wire::Reader reader(batch_field.content);
  wire::Field field;
  while (reader.Next(&field)) {
    if (!TakeBatchField(field, batch)) return false;
  }
  return reader.ok() && batch->record_count >= 1;
}

bool TakeProducerField(const wire::Field& field, ProducerState* producer) {
  switch (field.number) {
    case 1:
      return TakeNumber(field, kEpochMax, &producer->epoch);
    case 2:
      return TakeNumber(field, kSequenceLimit, &producer->next_sequence);
    case 3:
      producer->name = std::string(field.content);
      return field.type == wire::Type::kLengthDelimited && field.content.size() <= kProducerNameMax;
    case 4:
      return TakeOffset(field, &producer->last_offset);
    case 5:
      return TakeNumber(field, kNumberMax, &producer->last_timestamp_ms);
    case 6:
      return DecodeBatch(field, &producer->batches.emplace_back()) &&
             producer->batches.size() <= kProducerBatchesMax;
    case 7:
      producer->grant = DecodeGrant(field.content);
      return producer->grant.has_value() && !producer->name.empty();
    default:
      return false;
  }
}

bool TakeSummaryField(const wire::Field& field, ProducerSummary* summary) {
  switch (field.number) {
    case 1:
      return TakeOffset(field, &summary->offset);
    case 2:
      return TakeOffset(field, &summary->data_end);
    case 3:
      return TakeNumber(field, kNumberMax, &summary->timestamp_ms);
    case 4:
      summary->digest = field.value;
      return field.type == wire::Type::kFixed64;
    case 5:
      return summary->digest.has_value() &&
             TakeNumber(field, uint64_t{kNumberMax}, &summary->bytes);
    default:
      return false;
  }
}

}  // namespace

std::string EncodeProducer(ValuePlace place, const ProducerState& producer) {
  std::string payload;
  wire::AddSignedVarint(1, producer.epoch, &payload);
  wire::AddSignedVarint(2, producer.next_sequence, &payload);
  if (!producer.name.empty()) wire::AddBytes(3, producer.name, &payload);
  wire::AddSignedVarint(4, producer.last_offset.value(), &payload);
  wire::AddSignedVarint(5, producer.last_timestamp_ms, &payload);
  for (const ProducerBatch& batch : producer.batches) {
    wire::AddBytes(6, EncodeBatch(batch), &payload);
  }
  if (producer.grant.has_value()) wire::AddBytes(7, EncodeGrant(*producer.grant), &payload);
  return SealValue(place, payload);
}

absl::StatusOr<ProducerState> DecodeProducer(ValuePlace place, absl::string_view value) {
  return DecodeFields<ProducerState>(place, value, TakeProducerField);
}

std::string EncodeProducerSummary(ValuePlace place, const ProducerSummary& summary) {
  std::string payload;
  wire::AddSignedVarint(1, summary.offset.value(), &payload);
  wire::AddSignedVarint(2, summary.data_end.value(), &payload);
  wire::AddSignedVarint(3, summary.timestamp_ms, &payload);
  // A program of format level 0 refuses these fields. No log has a digest at that level.
  if (summary.digest.has_value()) {
    wire::AddFixed64(4, *summary.digest, &payload);
    wire::AddVarint(5, summary.bytes, &payload);
  }
  return SealValue(place, payload);
}

absl::StatusOr<ProducerSummary> DecodeProducerSummary(ValuePlace place, absl::string_view value) {
  return DecodeFields<ProducerSummary>(place, value, TakeSummaryField);
}

}  // namespace quorum::storage
