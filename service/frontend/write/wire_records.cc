#include "service/frontend/write/wire_records.h"

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "base/wire.h"
#include "service/rpc/dispatch/wire_reader.h"

namespace quorum::frontend {
namespace {

constexpr WireRecords::Numbers kInAppend{v1::AppendRequest::kRecordsFieldNumber,
                                         v1::AppendRequest::kTextRecordsFieldNumber};
constexpr WireRecords::Numbers kInPartition{
    v1::AppendBatchRequest::Partition::kRecordsFieldNumber,
    v1::AppendBatchRequest::Partition::kTextRecordsFieldNumber};

// The fields that lead from an AppendBatchRequest to the messages with records.
constexpr int kWayToPartitions[] = {v1::AppendBatchRequest::kTopicsFieldNumber,
                                    v1::AppendBatchRequest::Topic::kPartitionsFieldNumber, 0};
constexpr int kWayToItself[] = {0};

// The two fields in which a key or a value may come. No field has the number 0.
struct BytesOrText {
  int bytes;
  int text;
};

// The numbers of the fields of a record and of its headers.
struct RecordSchema {
  BytesOrText key;
  BytesOrText value;
  int headers;
  int timestamp_ms;
  int header_name;
  BytesOrText header_value;
};

constexpr RecordSchema kPlainSchema{
    {v1::Record::kKeyFieldNumber, 0}, {v1::Record::kValueFieldNumber, 0},
    v1::Record::kHeadersFieldNumber,  v1::Record::kTimestampMsFieldNumber,
    v1::Header::kNameFieldNumber,     {v1::Header::kValueFieldNumber, 0}};
constexpr RecordSchema kTextSchema{
    {v1::TextRecord::kBinaryKeyFieldNumber, v1::TextRecord::kKeyFieldNumber},
    {v1::TextRecord::kBinaryValueFieldNumber, v1::TextRecord::kValueFieldNumber},
    v1::TextRecord::kHeadersFieldNumber,
    v1::TextRecord::kTimestampMsFieldNumber,
    v1::TextHeader::kNameFieldNumber,
    {v1::TextHeader::kBinaryValueFieldNumber, v1::TextHeader::kValueFieldNumber}};

// The encoded size of a header with a name of one byte and no value.
constexpr size_t kHeaderBytesMin = 5;
constexpr size_t kTypedBytesMax = 4 << 10;

// Stores the field if it is one of `numbers`. Returns false for text that is not UTF-8.
bool TakeBytesOrText(const WireField& field, BytesOrText numbers,
                     std::optional<std::string>* into) {
  const bool text = field.IsDelimited(numbers.text);
  if (!text && !field.IsDelimited(numbers.bytes)) return true;
  into->emplace(field.content.data(), field.content.size());
  return !text || text::IsUtf8(field.content);
}

bool DecodeWireHeader(absl::string_view wire, const RecordSchema& schema, RecordHeader* header) {
  WireReader reader(wire);
  for (WireField field; reader.Next(&field);) {
    if (!TakeBytesOrText(field, schema.header_value, &header->value)) return false;
    if (!field.IsDelimited(schema.header_name)) continue;
    if (!text::IsUtf8(field.content)) return false;
    header->name.assign(field.content.data(), field.content.size());
  }
  return !reader.malformed();
}

// Returns an error if a record of `size` bytes may not have more than `count` headers.
std::optional<CallError> CheckHeaderCount(size_t count, size_t size, const ClientLimits& limits) {
  if (count * kHeaderBytesMin > limits.record_bytes_max) {
    return RecordsTooLarge("a record", limits.record_bytes_max, size);
  }
  // Only a record above the default --record-bytes-max can reach this limit.
  const size_t count_max = limits.memory_max / (kRequestCopies + 1) / sizeof(RecordHeader);
  if (count < count_max) return std::nullopt;
  return InvalidField(
             "records.headers",
             absl::StrCat("at most ", count_max, " in a record, unless --memory-max is raised"))
      .Refused();
}

std::optional<CallError> DecodeWireRecord(absl::string_view wire, const RecordSchema& schema,
                                          const ClientLimits& limits, RecordFields* record) {
  WireReader reader(wire);
  for (WireField field; reader.Next(&field);) {
    if (!TakeBytesOrText(field, schema.key, &record->key)) return Unparsable();
    if (!TakeBytesOrText(field, schema.value, &record->value)) return Unparsable();
    if (field.number == schema.timestamp_ms && field.type == WireType::kVarint) {
      record->timestamp_ms = static_cast<int64_t>(field.varint);
    }
    if (!field.IsDelimited(schema.headers)) continue;
    if (auto error = CheckHeaderCount(record->headers.size(), wire.size(), limits)) return error;
    RecordHeader& header = record->headers.emplace_back();
    if (!DecodeWireHeader(field.content, schema, &header)) return Unparsable();
    if (header.name.empty()) {
      return InvalidField("records.headers.name", "must not be empty").Refused();
    }
  }
  if (reader.malformed()) return Unparsable();
  return std::nullopt;
}

// Copies a message without the records of the messages at the end of `way`. A way is a list of
// field numbers that ends with 0. Returns false if the message is malformed.
bool CopyWithoutRecords(absl::string_view wire, const int* way, WireRecords::Numbers numbers,
                        std::string* out) {
  WireReader reader(wire);
  std::string inner;
  for (WireField field; reader.Next(&field);) {
    if (field.IsDelimited(*way)) {
      inner.clear();
      if (!CopyWithoutRecords(field.content, way + 1, numbers, &inner)) return false;
      wire::AddBytes(static_cast<uint32_t>(field.number), inner, out);
    } else if (*way != 0 ||
               !(field.IsDelimited(numbers.records) || field.IsDelimited(numbers.text_records))) {
      out->append(field.bytes.data(), field.bytes.size());
    }
  }
  return !reader.malformed();
}

void CollectRecords(absl::string_view wire, const int* way, WireRecords::Numbers numbers,
                    std::vector<WireRecords>* records) {
  if (*way == 0) {
    records->emplace_back(wire, numbers);
    return;
  }
  WireReader reader(wire);
  for (WireField field; reader.Next(&field);) {
    if (field.IsDelimited(*way)) CollectRecords(field.content, way + 1, numbers, records);
  }
}

}  // namespace

WireRecords::WireRecords(absl::string_view entry, Numbers numbers)
    : entry_(entry), numbers_(numbers) {
  WireReader reader(entry_);
  for (WireField field; reader.Next(&field);) {
    if (field.IsDelimited(numbers_.records)) ++plain_count_;
    if (field.IsDelimited(numbers_.text_records)) ++text_count_;
  }
}

std::optional<CallError> WireRecords::ForEach(const ClientLimits& limits,
                                              const Visit& visit) const {
  WireReader reader(entry_);
  for (WireField field; reader.Next(&field);) {
    const bool text = field.IsDelimited(numbers_.text_records);
    if (!text && !field.IsDelimited(numbers_.records)) continue;
    RecordFields record;
    const RecordSchema& schema = text ? kTextSchema : kPlainSchema;
    if (auto error = DecodeWireRecord(field.content, schema, limits, &record)) {
      return error;
    }
    if (auto error = visit(record)) return error;
  }
  return std::nullopt;
}

void WireRecords::AppendTo(std::string* partition) const {
  partition->reserve(partition->size() + entry_.size());
  WireReader reader(entry_);
  for (WireField field; reader.Next(&field);) {
    if (field.IsDelimited(numbers_.records)) {
      wire::AddBytes(kInPartition.records, field.content, partition);
    } else if (field.IsDelimited(numbers_.text_records)) {
      wire::AddBytes(kInPartition.text_records, field.content, partition);
    }
  }
}

google::protobuf::RepeatedPtrField<v1::Record> WireRecords::ParseIfShort() const {
  google::protobuf::RepeatedPtrField<v1::Record> records;
  if (entry_.size() > kTypedBytesMax) return records;
  WireReader reader(entry_);
  for (WireField field; reader.Next(&field);) {
    if (!field.IsDelimited(numbers_.records)) continue;
    const auto size = static_cast<int>(field.content.size());
    // ForEach refuses a malformed record.
    if (!records.Add()->ParseFromArray(field.content.data(), size)) records.RemoveLast();
  }
  return records;
}

std::optional<CallError> ParseAppend(const RequestReader& reader, absl::string_view wire,
                                     google::protobuf::Message* request,
                                     std::vector<WireRecords>* records, size_t* parsed_bytes) {
  const bool batch = request->GetDescriptor() == v1::AppendBatchRequest::descriptor();
  const int* const way = batch ? kWayToPartitions : kWayToItself;
  const WireRecords::Numbers numbers = batch ? kInPartition : kInAppend;
  std::string rest;
  if (!CopyWithoutRecords(wire, way, numbers, &rest)) return Unparsable();
  if (auto error = reader.Parse(rest, request, parsed_bytes)) return error;
  // The batches are collected last, because only the parser has limited their number.
  CollectRecords(wire, way, numbers, records);
  return std::nullopt;
}

CallError RecordsTooLarge(const std::string& what, size_t limit, size_t size) {
  return CallError(v1::ERROR_REASON_RECORD_TOO_LARGE,
                   absl::StrCat(what, " takes ", size, " bytes; the limit is ", limit))
      .With("limit", static_cast<int64_t>(limit))
      .With("size", static_cast<int64_t>(size))
      .WithField("records", absl::StrCat("more than ", limit, " bytes"))
      .Refused();
}

}  // namespace quorum::frontend
