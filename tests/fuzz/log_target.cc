// The bytes of a log: batches, their records, and control records.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/log/compressed_form.h"
#include "base/log/control_record.h"
#include "base/log/producer.h"
#include "base/log/record_batch.h"
#include "base/log/record_check.h"
#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "quorum/v1/record.pb.h"
#include "tests/fuzz/parser.h"
#include "tests/fuzz/samples.h"

namespace quorum::fuzz {
namespace {

constexpr PartitionId kLogPartition{TopicId(7), 3};

std::optional<std::string> Present(bool has, const std::string& bytes) {
  return has ? std::optional(bytes) : std::nullopt;
}

// Clients read the stored bytes with protobuf, and must see the same records.
void CompareWithProtobuf(const RecordBatch& batch, const std::vector<DecodedRecord>& records) {
  v1::RecordBatch message;
  CHECK(message.ParseFromArray(batch.bytes().data(), static_cast<int>(batch.size())));
  CHECK_EQ(message.base_offset(), static_cast<uint64_t>(batch.base_offset().value()));
  CHECK_EQ(message.leader_epoch(), static_cast<uint64_t>(batch.epoch().value()));
  CHECK_EQ(message.base_timestamp_ms(), batch.base_timestamp_ms());
  CHECK_EQ(static_cast<size_t>(message.records_size()), records.size());
  auto ours = records.begin();
  for (const v1::Record& record : message.records()) {
    RecordFields fields{Present(record.has_key(), record.key()),
                        Present(record.has_value(), record.value()),
                        {},
                        std::nullopt};
    for (const v1::Header& header : record.headers()) {
      fields.headers.push_back({header.name(), Present(header.has_value(), header.value())});
    }
    if (record.has_timestamp_ms()) fields.timestamp_ms = record.timestamp_ms();
    CHECK(fields == ours++->fields);
  }
}

// The fold and the backup read a batch with a second parser.
void CompareWithViews(const RecordBatch& batch, const std::vector<DecodedRecord>& records) {
  std::vector<RecordView> views;
  CHECK(ViewRecords(batch.bytes(), &views).ok());
  CHECK_EQ(views.size(), records.size());
  for (size_t i = 0; i < views.size(); ++i) {
    DecodedRecord copy = CopyRecord(views[i]);
    copy.fields.timestamp_ms = records[i].fields.timestamp_ms;
    CHECK_EQ(copy.offset, records[i].offset);
    CHECK_EQ(copy.timestamp_ms, records[i].timestamp_ms);
    CHECK(copy.fields == records[i].fields);
  }
}

RecordBatch SealLike(const RecordBatch& batch, BatchDraft draft) {
  draft.max_timestamp_ms = batch.max_timestamp_ms();
  draft.producer = batch.producer();
  return RecordBatch::Seal(kLogPartition, batch.base_offset(), batch.epoch(), draft);
}

std::optional<RecordBatch> RewriteRecords(const RecordBatch& batch) {
  const auto records = DecodeRecords(batch);
  CHECK_EQ(records.ok(), IsReadable(batch));
  if (!records.ok()) return std::nullopt;
  CompareWithProtobuf(batch, *records);
  CompareWithViews(batch, *records);
  RecordsBuilder builder;
  for (const DecodedRecord& record : *records) builder.Add(record.fields);
  const RecordBatch again = SealLike(batch, builder.Finish(batch.base_timestamp_ms()));
  CompareWithProtobuf(again, *records);
  return again;
}

std::optional<RecordBatch> RewriteControl(const RecordBatch& batch) {
  const auto records = DecodeControlBatch(batch);
  CHECK_EQ(records.ok(), HeaderOf(batch).ok());
  if (!records.ok()) return std::nullopt;
  const RecordBatch again =
      SealLike(batch, EncodeControlBatch(*records, batch.base_timestamp_ms()));
  CHECK(DecodeControlBatch(again) == records);
  return again;
}

Rewritten RewriteBatch(absl::string_view input) {
  const std::string bytes = WithCrc(kLogPartition, input);
  std::vector<RecordView> views;
  ViewRecords(bytes, &views).IgnoreError();
  const auto batch = RecordBatch::Parse(kLogPartition, bytes);
  if (!batch.ok()) return std::nullopt;
  CHECK(batch->bytes() == bytes);
  CHECK(!RecordBatch::Parse(PartitionId{kLogPartition.topic, 4}, bytes).ok());
  const auto again = batch->control() ? RewriteControl(*batch) : RewriteRecords(*batch);
  if (!again.has_value()) return std::nullopt;
  return std::string(again->bytes().substr(kCrcFieldBytes));
}

// A mutated frame rarely keeps the crc, so the frame alone decides whether the input is accepted.
Rewritten ReadCompressedForm(absl::string_view input) {
  const auto batch = RecordBatch::Parse(kLogPartition, input);
  const absl::StatusOr<std::string> plain = PlainFormOf(input);
  if (!plain.ok()) {
    CHECK(!batch.ok() || !batch->is_compressed());
    return std::nullopt;
  }
  CHECK_LE(plain->size(), kUncompressedBytesMax);
  CHECK_EQ(batch.ok(), !IsCompressedForm(*plain) && RecordBatch::Parse(kLogPartition, *plain).ok());
  CHECK(!batch.ok() || (batch->bytes() == *plain && batch->stored_bytes() == input));
  return std::string(input);
}

RecordBatch CompressibleBatch(size_t value_bytes) {
  RecordsBuilder builder;
  for (const char* key : {"ann", "bob", "eve"})
    builder.Add({key, std::string(value_bytes, key[0]), {}, std::nullopt});
  return RecordBatch::Seal(kLogPartition, Offset(5), Epoch(2), builder.Finish(1'000)).Compressed();
}

}  // namespace

std::vector<Parser> Parsers() {
  Parser records{"records", RewriteBatch, {}};
  Parser control{"control", RewriteBatch, {}};
  for (const RecordBatch& batch : SampleLog(kLogPartition)) {
    (batch.control() ? control : records).seeds.emplace_back(batch.bytes().substr(kCrcFieldBytes));
  }
  Parser compressed{"compressed", ReadCompressedForm, {}};
  for (const size_t bytes : {size_t{100}, size_t{100'000}}) {
    compressed.seeds.emplace_back(CompressibleBatch(bytes).stored_bytes());
  }
  return {records, control, compressed};
}

}  // namespace quorum::fuzz
