#include "base/log/record_image.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log/batch_fields.h"
#include "base/log/record_batch.h"
#include "base/log/record_check.h"
#include "base/wire.h"

namespace quorum {

namespace {

// Field numbers of quorum.v1.RecordImage.
constexpr uint32_t kBatchesField = 1;
constexpr uint32_t kApplicationField = 2;

constexpr size_t kApplicationPieceBytes = size_t{1} << 20;
// More than the header of a batch and the added fields of one record can take.
constexpr size_t kFramingBytesMax = 128;
// Some languages read a uint32 into a signed number.
constexpr int64_t kOffsetDeltaMax = INT32_MAX;
// An entry begins with a tag of one byte, and a size of at most four.
constexpr size_t kEntryHeadBytesMax = 5;

constexpr uint32_t Bit(uint32_t field) { return uint32_t{1} << field; }

// Readers get the batches of an image as they are. So an uploaded one must not claim a checksum, a
// producer or control records.
constexpr uint32_t kImageBatchFields = Bit(kBaseOffsetField) | Bit(kLeaderEpochField) |
                                       Bit(kRecordCountField) | Bit(kBaseTimestampField) |
                                       Bit(kMaxTimestampField) | Bit(kRecordsField);

struct BatchFields {
  // By field number.
  std::array<uint64_t, kControlField + 1> values = {};
  // One bit for each known field that occurs.
  uint32_t seen = 0;
};

wire::Type TypeOf(uint32_t field) {
  if (field == kCrcField) return wire::Type::kFixed32;
  if (field <= kLeaderEpochField) return wire::Type::kFixed64;
  return field <= kControlField ? wire::Type::kVarint : wire::Type::kLengthDelimited;
}

bool ReadBatchFields(absl::string_view bytes, BatchFields* batch) {
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number > kControlRecordsField) continue;
    if (field.type != TypeOf(field.number)) return false;
    if (field.number <= kControlField) {
      if ((batch->seen & Bit(field.number)) != 0) return false;
      batch->values[field.number] = field.value;
    }
    batch->seen |= Bit(field.number);
  }
  return reader.ok() && (batch->seen & Bit(kBaseOffsetField)) != 0 &&
         batch->values[kBaseOffsetField] < uint64_t{kOffsetLimit.value()} &&
         batch->values[kLeaderEpochField] < uint64_t{kEpochLimit.value()};
}

bool ViewRecord(absl::string_view bytes, const BatchFields& batch, RecordView* record) {
  record->bytes = bytes;
  record->epoch = Epoch(wire::ToSigned(batch.values[kLeaderEpochField]));
  record->timestamp_ms = wire::ToSigned(batch.values[kBaseTimestampField]);
  uint64_t delta = 0;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == record_fields::kKey) record->key = field.content;
    if (field.number == record_fields::kValue) record->value = field.content;
    if (field.number == record_fields::kOffsetDelta) delta = field.value;
    if (field.number == record_fields::kTimestamp) {
      record->timestamp_ms = wire::ToSigned(field.value);
    }
  }
  if (delta > UINT32_MAX || !IsRecord(bytes, delta)) return false;
  record->offset = Offset(wire::ToSigned(batch.values[kBaseOffsetField] + delta));
  return record->offset < kOffsetLimit;
}

absl::Status ViewBatch(absl::string_view bytes, BatchFields* batch,
                       std::vector<RecordView>* records) {
  records->clear();
  if (!ReadBatchFields(bytes, batch)) return absl::DataLossError("a batch is malformed");
  if (batch->values[kControlField] != 0) return absl::OkStatus();
  const uint64_t base = batch->values[kBaseOffsetField];
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number != kRecordsField) continue;
    RecordView record;
    if (!ViewRecord(field.content, *batch, &record) ||
        (!records->empty() && record.offset <= records->back().offset)) {
      return absl::DataLossError(absl::StrCat("record ", records->size(),
                                              " of the batch at offset ", base,
                                              " is malformed or misplaced"));
    }
    records->push_back(record);
  }
  if (records->size() == batch->values[kRecordCountField]) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("the batch at offset ", base, " has a wrong record count"));
}

// Calls `use` with the name and the value of each header.
template <typename Use>
void ForEachHeader(const RecordView& record, Use use) {
  wire::Reader reader(record.bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number != record_fields::kHeaders) continue;
    absl::string_view name;
    std::optional<absl::string_view> value;
    wire::Reader header(field.content);
    while (header.Next(&field)) {
      if (field.number == record_fields::kHeaderName) name = field.content;
      if (field.number == record_fields::kHeaderValue) value = field.content;
    }
    use(name, value);
  }
}

}  // namespace

absl::Status ViewRecords(absl::string_view batch, std::vector<RecordView>* records) {
  BatchFields fields;
  return ViewBatch(batch, &fields, records);
}

DecodedRecord CopyRecord(const RecordView& record) {
  DecodedRecord copy{record.offset, record.timestamp_ms, DecodeCheckedRecord(record.bytes)};
  copy.fields.timestamp_ms.reset();
  return copy;
}

void RecordImageBuilder::AddApplication(absl::string_view bytes) {
  CHECK_EQ(next_offset_, Offset(0));
  do {
    const absl::string_view piece = bytes.substr(0, kApplicationPieceBytes);
    wire::AddBytes(kApplicationField, piece, &ready_);
    bytes.remove_prefix(piece.size());
  } while (!bytes.empty());
}

absl::Status RecordImageBuilder::Add(const RecordView& record) {
  if (record.offset < next_offset_ || record.offset >= kOffsetLimit) {
    return absl::InvalidArgumentError(absl::StrCat("The record at offset ", record.offset.value(),
                                                   " is out of order or out of range."));
  }
  scratch_.clear();
  if (record.key.has_value()) wire::AddBytes(record_fields::kKey, *record.key, &scratch_);
  if (record.value.has_value()) wire::AddBytes(record_fields::kValue, *record.value, &scratch_);
  ForEachHeader(record, [this](absl::string_view name, std::optional<absl::string_view> value) {
    std::string header;
    if (!name.empty()) wire::AddBytes(record_fields::kHeaderName, name, &header);
    if (value.has_value()) wire::AddBytes(record_fields::kHeaderValue, *value, &header);
    wire::AddBytes(record_fields::kHeaders, header, &scratch_);
  });
  if (scratch_.size() > kImageEntryBytesMax - kFramingBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("The record at offset ", record.offset.value(),
                                                   " is too large for an image."));
  }
  if (records_.size() + scratch_.size() > kImageBatchBytes || record.epoch != epoch_ ||
      record.offset - base_offset_ > kOffsetDeltaMax) {
    CloseBatch();
  }
  if (record_count_++ == 0) {
    base_offset_ = record.offset;
    epoch_ = record.epoch;
    base_timestamp_ms_ = record.timestamp_ms;
    max_timestamp_ms_ = record.timestamp_ms;
  }
  if (record.timestamp_ms != base_timestamp_ms_) {
    wire::AddSignedVarint(record_fields::kTimestamp, record.timestamp_ms, &scratch_);
  }
  wire::AddSignedVarint(record_fields::kOffsetDelta, record.offset - base_offset_, &scratch_);
  wire::AddBytes(kRecordsField, scratch_, &records_);
  max_timestamp_ms_ = std::max(max_timestamp_ms_, record.timestamp_ms);
  next_offset_ = record.offset + 1;
  return absl::OkStatus();
}

void RecordImageBuilder::CloseBatch() {
  if (record_count_ == 0) return;
  std::string batch;
  wire::AddFixed64(kBaseOffsetField, static_cast<uint64_t>(base_offset_.value()), &batch);
  if (epoch_ != Epoch(0)) {
    wire::AddFixed64(kLeaderEpochField, static_cast<uint64_t>(epoch_.value()), &batch);
  }
  wire::AddVarint(kRecordCountField, record_count_, &batch);
  wire::AddUnlessZero(kBaseTimestampField, base_timestamp_ms_, &batch);
  wire::AddUnlessZero(kMaxTimestampField, max_timestamp_ms_, &batch);
  batch += records_;
  wire::AddBytes(kBatchesField, batch, &ready_);
  records_.clear();
  record_count_ = 0;
}

std::string RecordImageBuilder::Take() { return std::exchange(ready_, std::string()); }

std::string RecordImageBuilder::Finish() {
  CloseBatch();
  return Take();
}

void RecordImageParser::Feed(absl::string_view bytes) {
  if (!status_.ok()) return;
  buffer_.erase(0, std::exchange(used_, 0));
  buffer_.append(bytes.data(), bytes.size());
}

const ImageEntry* RecordImageParser::Next() {
  const absl::string_view rest = absl::string_view(buffer_).substr(used_);
  if (!status_.ok() || rest.empty()) return nullptr;
  // The size must be judged before the content has come. So the head is read as a varint field.
  std::string head(rest.substr(0, kEntryHeadBytesMax));
  head[0] = static_cast<char>(head[0] ^ static_cast<char>(wire::Type::kLengthDelimited));
  const bool application = head[0] == kApplicationField << 3;
  if (!application && head[0] != kBatchesField << 3) return Fail("the entry has an unknown kind");
  wire::Field field;
  if (!wire::Reader(head).Next(&field)) {
    return head.size() < kEntryHeadBytesMax ? nullptr : Fail("the entry has no valid size");
  }
  if (field.value > kImageEntryBytesMax) return Fail("the entry is larger than 16 MiB");
  if (!wire::Reader(rest).Next(&field)) return nullptr;

  if (application) {
    if (next_offset_ > Offset(0)) return Fail("bytes of an application follow a batch");
    entry_.records.clear();
  } else {
    BatchFields batch;
    const absl::Status status = ViewBatch(field.content, &batch, &entry_.records);
    if (!status.ok()) return Fail(status.message());
    if ((batch.seen & ~kImageBatchFields) != 0) {
      return Fail("the batch has a checksum, a producer or control records");
    }
    if (entry_.records.empty()) return Fail("the batch has no records");
    if (entry_.records.front().offset < next_offset_) return Fail("the offsets do not rise");
    next_offset_ = entry_.records.back().offset + 1;
    if (next_offset_ > end_) return Fail("a record is not below the end of the image");
  }
  const size_t size =
      static_cast<size_t>(field.content.data() - rest.data()) + field.content.size();
  entry_.application = application;
  entry_.bytes = field.content;
  entry_.position = position_;
  used_ += size;
  position_ += size;
  entry_.next_position = position_;
  return &entry_;
}

absl::Status RecordImageParser::Finish() const {
  if (!status_.ok() || used_ == buffer_.size()) return status_;
  return absl::DataLossError(
      absl::StrCat("The image ends inside the entry that begins at byte ", position_, "."));
}

const ImageEntry* RecordImageParser::Fail(absl::string_view why) {
  status_ = absl::DataLossError(
      absl::StrCat("The image is malformed at byte ", position_, ": ", why, "."));
  return nullptr;
}

}  // namespace quorum
