#include "base/log/record_codec.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/log/record_check.h"
#include "base/wire.h"

namespace quorum {
namespace {

void AppendHeader(const RecordHeader& header, std::string* out) {
  std::string encoded;
  if (!header.name.empty()) wire::AddBytes(record_fields::kHeaderName, header.name, &encoded);
  if (header.value.has_value())
    wire::AddBytes(record_fields::kHeaderValue, *header.value, &encoded);
  wire::AddBytes(record_fields::kHeaders, encoded, out);
}

// Reads the header of a record. IsRecord has checked the record already.
RecordHeader DecodeHeader(absl::string_view bytes) {
  RecordHeader header;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == record_fields::kHeaderName) header.name = std::string(field.content);
    if (field.number == record_fields::kHeaderValue) header.value = std::string(field.content);
  }
  return header;
}

}  // namespace

RecordFields DecodeCheckedRecord(absl::string_view bytes) {
  RecordFields record;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == record_fields::kKey) record.key = std::string(field.content);
    if (field.number == record_fields::kValue) record.value = std::string(field.content);
    if (field.number == record_fields::kHeaders)
      record.headers.push_back(DecodeHeader(field.content));
    if (field.number == record_fields::kTimestamp)
      record.timestamp_ms = wire::ToSigned(field.value);
  }
  return record;
}

void RecordsBuilder::Add(const RecordFields& record) {
  scratch_.clear();
  if (record.key.has_value()) wire::AddBytes(record_fields::kKey, *record.key, &scratch_);
  if (record.value.has_value()) wire::AddBytes(record_fields::kValue, *record.value, &scratch_);
  for (const RecordHeader& header : record.headers) AppendHeader(header, &scratch_);
  if (record.timestamp_ms.has_value()) {
    wire::AddSignedVarint(record_fields::kTimestamp, *record.timestamp_ms, &scratch_);
    timestamp_ms_max_ = std::max(timestamp_ms_max_.value_or(INT64_MIN), *record.timestamp_ms);
  }
  wire::AddVarint(record_fields::kOffsetDelta, draft_.record_count, &scratch_);
  wire::AddBytes(kRecordsField, scratch_, &draft_.records);
  ++draft_.record_count;
}

BatchDraft RecordsBuilder::Finish(int64_t now_ms) {
  CHECK_GT(draft_.record_count, 0u);
  BatchDraft draft = std::move(draft_);
  draft.base_timestamp_ms = now_ms;
  draft.max_timestamp_ms = std::max(now_ms, timestamp_ms_max_.value_or(now_ms));
  draft_ = BatchDraft{};
  timestamp_ms_max_.reset();
  return draft;
}

absl::StatusOr<std::vector<DecodedRecord>> DecodeRecords(const RecordBatch& batch) {
  std::vector<DecodedRecord> records;
  if (batch.control()) return records;
  records.reserve(batch.record_count());
  wire::Reader reader(batch.bytes());
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number != kRecordsField) continue;
    const Offset offset = batch.base_offset() + static_cast<int64_t>(records.size());
    if (!IsRecord(field.content, records.size())) {
      return absl::DataLossError(
          absl::StrCat("record at offset ", offset.value(), " is malformed or misplaced"));
    }
    RecordFields record = DecodeCheckedRecord(field.content);
    const int64_t timestamp_ms = record.timestamp_ms.value_or(batch.base_timestamp_ms());
    records.push_back(DecodedRecord{offset, timestamp_ms, std::move(record)});
  }
  CHECK(reader.ok());
  CHECK_EQ(records.size(), batch.record_count());
  return records;
}

}  // namespace quorum
