#include "base/log/record_batch.h"

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/ids.h"
#include "base/little_endian.h"
#include "base/log/batch_fields.h"
#include "base/log/compressed_form.h"
#include "base/wire.h"

namespace quorum {
namespace {

constexpr size_t kCrcFieldSize = 1 + sizeof(uint32_t);
constexpr size_t kPrefixSize = kCrcFieldSize + 2 * (1 + sizeof(uint64_t));
// More than the fields 4 to 10 can take.
constexpr size_t kSmallFieldsSizeMax = 80;

// The values of the fields after the prefix.
struct Payload {
  uint64_t ValueOf(uint32_t field) const { return varints[field].value_or(0); }
  uint64_t record_count() const { return ValueOf(kRecordCountField); }
  bool control() const { return ValueOf(kControlField) == 1; }

  // The fields 4 to 10, by field number.
  std::array<std::optional<uint64_t>, kControlField + 1> varints;
  uint64_t records = 0;
  uint64_t control_records = 0;
};

absl::Status Malformed(absl::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("record batch: ", what));
}

uint32_t BatchCrc(PartitionId partition, absl::string_view behind_crc_field) {
  std::string place;
  for (int shift = 56; shift >= 0; shift -= 8) {
    place.push_back(static_cast<char>(partition.topic.value() >> shift));
  }
  for (int shift = 24; shift >= 0; shift -= 8) {
    place.push_back(static_cast<char>(partition.index >> shift));
  }
  return Crc32cExtend(Crc32c(place), behind_crc_field);
}

absl::StatusOr<Payload> ReadPayload(absl::string_view bytes) {
  Payload payload;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number <= kLeaderEpochField)
      return Malformed("crc, base_offset or leader_epoch occurs twice");
    if (field.number <= kControlField) {
      if (field.type != wire::Type::kVarint) return Malformed("a header field has the wrong type");
      std::optional<uint64_t>& value = payload.varints[field.number];
      if (value.has_value()) return Malformed("a header field occurs twice");
      if (field.number == kControlField && field.value > 1) {
        return Malformed("the field control is neither 0 nor 1");
      }
      value = field.value;
    } else if (field.number <= kControlRecordsField) {
      if (field.type != wire::Type::kLengthDelimited)
        return Malformed("a record has the wrong type");
      ++(field.number == kRecordsField ? payload.records : payload.control_records);
    }
  }
  if (!reader.ok()) return Malformed("truncated or malformed field");
  return payload;
}

absl::Status CheckRecords(const Payload& payload) {
  if (payload.record_count() < 1) return Malformed("no records");
  if (payload.record_count() > UINT32_MAX) return Malformed("record count out of range");
  if (payload.records > 0 && payload.control_records > 0) {
    return Malformed("both records and control records");
  }
  const uint64_t present = payload.control() ? payload.control_records : payload.records;
  if (payload.record_count() != present) {
    return Malformed(absl::StrCat("record count ", payload.record_count(), ", but ", present,
                                  payload.control() ? " control records" : " records"));
  }
  return absl::OkStatus();
}

// A batch has either all producer fields, in range, or none.
absl::Status CheckProducer(const Payload& payload) {
  const bool present = payload.varints[kProducerIdField].has_value();
  if (payload.varints[kProducerEpochField].has_value() != present ||
      payload.varints[kBaseSequenceField].has_value() != present) {
    return Malformed("producer_id, producer_epoch and base_sequence must come together");
  }
  if (!present) return absl::OkStatus();
  if (payload.control()) return Malformed("a control batch has a producer");
  const auto sequence_limit = static_cast<uint64_t>(kSequenceLimit);
  if (payload.ValueOf(kProducerIdField) > uint64_t{INT64_MAX} ||
      payload.ValueOf(kProducerEpochField) > uint64_t{INT32_MAX} ||
      payload.ValueOf(kBaseSequenceField) >= sequence_limit ||
      payload.record_count() > sequence_limit - payload.ValueOf(kBaseSequenceField)) {
    return Malformed("producer stamp out of range");
  }
  return absl::OkStatus();
}

// The records lie in [base, base + record_count) below the limit. No sum here can overflow.
absl::Status CheckPlace(uint64_t base, uint64_t epoch, uint64_t record_count) {
  const auto offset_limit = static_cast<uint64_t>(kOffsetLimit.value());
  if (base >= offset_limit || record_count > offset_limit - base) {
    return Malformed("offset out of range");
  }
  if (epoch < 1 || epoch >= static_cast<uint64_t>(kEpochLimit.value())) {
    return Malformed("epoch out of range");
  }
  return absl::OkStatus();
}

void AddProducer(const ProducerStamp& producer, std::string* bytes) {
  wire::AddSignedVarint(kProducerIdField, producer.id, bytes);
  wire::AddSignedVarint(kProducerEpochField, producer.epoch, bytes);
  wire::AddSignedVarint(kBaseSequenceField, producer.base_sequence, bytes);
}

}  // namespace

RecordBatch::RecordBatch(Header header, std::shared_ptr<const std::string> bytes)
    : header_(header), bytes_(std::move(bytes)) {}

RecordBatch RecordBatch::Seal(PartitionId partition, Offset base_offset, Epoch epoch,
                              const BatchDraft& draft) {
  std::string bytes;
  bytes.reserve(kPrefixSize + kSmallFieldsSizeMax + draft.records.size());
  wire::AddFixed32(kCrcField, 0, &bytes);
  wire::AddFixed64(kBaseOffsetField, static_cast<uint64_t>(base_offset.value()), &bytes);
  wire::AddFixed64(kLeaderEpochField, static_cast<uint64_t>(epoch.value()), &bytes);
  CHECK_EQ(bytes.size(), kPrefixSize);
  wire::AddVarint(kRecordCountField, draft.record_count, &bytes);
  wire::AddUnlessZero(kBaseTimestampField, draft.base_timestamp_ms, &bytes);
  wire::AddUnlessZero(kMaxTimestampField, draft.max_timestamp_ms, &bytes);
  if (draft.producer.has_value()) AddProducer(*draft.producer, &bytes);
  if (draft.control) wire::AddVarint(kControlField, 1, &bytes);
  bytes += draft.records;

  std::string crc_field;
  wire::AddFixed32(kCrcField, BatchCrc(partition, absl::string_view(bytes).substr(kCrcFieldSize)),
                   &crc_field);
  bytes.replace(0, kCrcFieldSize, crc_field);

  // Reads the batch like a peer, because a batch that peers refuse must never enter a log.
  Header header;
  const absl::Status status = ParseHeader(bytes, &header);
  CHECK(status.ok()) << partition << " base_offset=" << base_offset << " epoch=" << epoch << ": "
                     << status;
  return RecordBatch(header, std::make_shared<const std::string>(std::move(bytes)));
}

RecordBatch RecordBatch::Compressed() const {
  RecordBatch batch = *this;
  if (std::optional<std::string> form = CompressedFormOf(bytes())) {
    batch.compressed_ = std::make_shared<const std::string>(*std::move(form));
  }
  return batch;
}

absl::StatusOr<RecordBatch> RecordBatch::Parse(PartitionId partition, absl::string_view bytes) {
  const bool is_compressed = IsCompressedForm(bytes);
  absl::StatusOr<std::string> plain = is_compressed ? PlainFormOf(bytes) : std::string(bytes);
  if (!plain.ok()) return plain.status();
  const absl::StatusOr<Header> header = Verify(partition, *plain);
  if (!header.ok()) return header.status();
  RecordBatch batch(*header, std::make_shared<const std::string>(*std::move(plain)));
  if (is_compressed) batch.compressed_ = std::make_shared<const std::string>(bytes);
  return batch;
}

absl::StatusOr<RecordBatch::Header> RecordBatch::Verify(PartitionId partition,
                                                        absl::string_view bytes) {
  wire::Reader reader(bytes);
  wire::Field crc;
  if (!reader.Next(&crc) || crc.number != kCrcField || crc.type != wire::Type::kFixed32) {
    return Malformed("does not start with a crc");
  }
  if (crc.value != BatchCrc(partition, bytes.substr(kCrcFieldSize))) {
    return absl::DataLossError("record batch: wrong crc");
  }
  Header header;
  absl::Status status = ParseHeader(bytes, &header);
  if (!status.ok()) return status;
  return header;
}

absl::Status RecordBatch::ParseHeader(absl::string_view bytes, Header* header) {
  wire::Reader reader(bytes);
  wire::Field crc;
  wire::Field base;
  wire::Field epoch;
  const bool prefix = reader.Next(&crc) && reader.Next(&base) && reader.Next(&epoch) &&
                      crc.number == kCrcField && crc.type == wire::Type::kFixed32 &&
                      base.number == kBaseOffsetField && base.type == wire::Type::kFixed64 &&
                      epoch.number == kLeaderEpochField && epoch.type == wire::Type::kFixed64;
  if (!prefix) return Malformed("does not start with crc, base offset and leader epoch");

  const absl::StatusOr<Payload> payload = ReadPayload(bytes.substr(kPrefixSize));
  if (!payload.ok()) return payload.status();
  absl::Status status = CheckRecords(*payload);
  if (status.ok()) status = CheckPlace(base.value, epoch.value, payload->record_count());
  if (status.ok()) status = CheckProducer(*payload);
  if (!status.ok()) return status;

  header->base_offset = Offset(static_cast<int64_t>(base.value));
  header->epoch = Epoch(static_cast<int64_t>(epoch.value));
  header->record_count = static_cast<uint32_t>(payload->record_count());
  header->base_timestamp_ms = wire::ToSigned(payload->ValueOf(kBaseTimestampField));
  header->max_timestamp_ms = wire::ToSigned(payload->ValueOf(kMaxTimestampField));
  header->control = payload->control();
  if (payload->varints[kProducerIdField].has_value()) {
    header->producer = ProducerStamp{static_cast<int64_t>(payload->ValueOf(kProducerIdField)),
                                     static_cast<int32_t>(payload->ValueOf(kProducerEpochField)),
                                     static_cast<int64_t>(payload->ValueOf(kBaseSequenceField))};
  }
  return absl::OkStatus();
}

// The checksum is the first field, after a tag of one byte.
uint32_t RecordBatch::crc() const {
  return static_cast<uint32_t>(ReadLittleEndian(bytes().substr(1, kCrcFieldSize - 1)));
}

}  // namespace quorum
