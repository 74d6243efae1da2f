#include "base/log/record_check.h"

#include <cstdint>

#include "base/text/shown.h"
#include "base/wire.h"

namespace quorum {
namespace {

// Notes a field that may occur once. Returns false if it has another type or has occurred before.
bool Take(const wire::Field& field, wire::Type type, uint32_t* seen) {
  const uint32_t mark = uint32_t{1} << field.number;
  if (field.type != type || (*seen & mark) != 0) return false;
  *seen |= mark;
  return true;
}

bool IsHeader(absl::string_view bytes) {
  uint32_t seen = 0;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number > record_fields::kHeaderValue) continue;
    if (!Take(field, wire::Type::kLengthDelimited, &seen)) return false;
    if (field.number == record_fields::kHeaderName && !text::IsUtf8(field.content)) return false;
  }
  return reader.ok();
}

}  // namespace

bool IsRecord(absl::string_view bytes, uint64_t offset_delta) {
  uint32_t seen = 0;
  bool placed = false;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    switch (field.number) {
      case record_fields::kKey:
      case record_fields::kValue:
        if (!Take(field, wire::Type::kLengthDelimited, &seen)) return false;
        break;
      case record_fields::kHeaders:
        if (field.type != wire::Type::kLengthDelimited || !IsHeader(field.content)) return false;
        break;
      case record_fields::kTimestamp:
        if (!Take(field, wire::Type::kVarint, &seen)) return false;
        break;
      case record_fields::kOffsetDelta:
        if (!Take(field, wire::Type::kVarint, &seen) || field.value != offset_delta) return false;
        placed = true;
        break;
      default:
        break;
    }
  }
  return reader.ok() && placed;
}

bool IsReadable(const RecordBatch& batch) {
  uint64_t index = 0;
  wire::Reader reader(batch.bytes());
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == kRecordsField && !IsRecord(field.content, index++)) return false;
  }
  return reader.ok();
}

}  // namespace quorum
