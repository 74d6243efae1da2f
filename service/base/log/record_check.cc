#include "service/base/log/record_check.h"

#include <cstddef>

#include "service/base/wire.h"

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
    if (field.number == record_fields::kHeaderName && !IsUtf8(field.content)) return false;
  }
  return reader.ok();
}

// Returns the number of bytes of the character that begins with `lead`, or 0 if it is malformed.
// The range of the second byte excludes overlong forms, surrogates, and values above U+10FFFF.
size_t CharacterSize(unsigned char lead, unsigned char second) {
  if (lead < 0x80) return 1;
  if (lead >= 0xc2 && lead <= 0xdf) return 2;
  if (lead == 0xe0) return second >= 0xa0 ? 3 : 0;
  if (lead == 0xed) return second < 0xa0 ? 3 : 0;
  if (lead >= 0xe1 && lead <= 0xef) return 3;
  if (lead == 0xf0) return second >= 0x90 ? 4 : 0;
  if (lead == 0xf4) return second < 0x90 ? 4 : 0;
  return lead >= 0xf1 && lead <= 0xf3 ? 4 : 0;
}

}  // namespace

bool IsUtf8(absl::string_view text) {
  size_t at = 0;
  while (at < text.size()) {
    const auto byte = [&](size_t index) { return static_cast<unsigned char>(text[index]); };
    const size_t size = CharacterSize(byte(at), at + 1 < text.size() ? byte(at + 1) : 0);
    if (size == 0 || size > text.size() - at) return false;
    for (size_t i = 1; i < size; ++i) {
      if ((byte(at + i) & 0xc0) != 0x80) return false;
    }
    at += size;
  }
  return true;
}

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
