// WireReader steps through the fields of an encoded protobuf message. It needs no schema and
// allocates nothing.
//
//   WireReader reader(bytes);
//   for (WireField field; reader.Next(&field);) ...
//   if (reader.malformed()) ...
//
// Thread: one at a time.

#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorum {

// The values are those of the encoding.
enum class WireType : uint8_t {
  kVarint = 0,
  kFixed64 = 1,
  kDelimited = 2,
  kGroup = 3,
  kGroupEnd = 4,
  kFixed32 = 5,
};

// The views refer to the bytes of the reader.
struct WireField {
  bool IsDelimited(int wanted) const { return number == wanted && type == WireType::kDelimited; }

  int number = 0;
  WireType type = WireType::kVarint;
  // The value of a kVarint.
  uint64_t varint = 0;
  // The content of a kDelimited: a string, a message or a packed list.
  absl::string_view content;
  // The whole field, with its tag. A group is one field, up to its end.
  absl::string_view bytes;
};

class WireReader {
 public:
  explicit WireReader(absl::string_view message)
      : next_(message.data()), end_(message.data() + message.size()) {}

  // Returns false at the end of the message, and at bytes that are no field.
  bool Next(WireField* field) {
    if (next_ == end_ || malformed_) return false;
    const char* const begin = next_;
    malformed_ = !ReadField(field) || field->type == WireType::kGroupEnd ||
                 (field->type == WireType::kGroup && !SkipGroup(field->number, 1));
    field->bytes = absl::string_view(begin, static_cast<size_t>(next_ - begin));
    return !malformed_;
  }

  bool malformed() const { return malformed_; }

 private:
  // Protobuf takes at most five bytes for a tag or a length, and drops the bits that overflow a
  // tag.
  static constexpr int kShortBits = 35;
  // Below protobuf's limit of 100, which also counts the messages around a group.
  static constexpr int kGroupDepthMax = 64;

  bool ReadVarint(uint64_t* value, int bits_max = 64) {
    *value = 0;
    for (int shift = 0; shift < bits_max && next_ != end_; shift += 7) {
      const uint64_t byte = static_cast<unsigned char>(*next_++);
      *value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return true;
    }
    return false;
  }

  bool ReadContent(uint64_t size, WireField* field) {
    if (size > static_cast<uint64_t>(end_ - next_)) return false;
    field->content = absl::string_view(next_, size);
    next_ += size;
    return true;
  }

  [[gnu::always_inline]] bool ReadField(WireField* field) {
    uint64_t tag = 0;
    if (!ReadVarint(&tag, kShortBits)) return false;
    tag &= UINT32_MAX;
    if (tag < 8) return false;
    field->number = static_cast<int>(tag >> 3);
    field->type = static_cast<WireType>(tag & 7);
    switch (field->type) {
      case WireType::kVarint:
        return ReadVarint(&field->varint);
      case WireType::kFixed64:
        return ReadContent(8, field);
      case WireType::kFixed32:
        return ReadContent(4, field);
      case WireType::kDelimited:
        return ReadVarint(&field->varint, kShortBits) && ReadContent(field->varint, field);
      case WireType::kGroup:
      case WireType::kGroupEnd:
        return true;
    }
    return false;
  }

  bool SkipGroup(int number, int depth) {
    for (WireField inner; depth <= kGroupDepthMax && ReadField(&inner);) {
      if (inner.type == WireType::kGroupEnd) return inner.number == number;
      if (inner.type == WireType::kGroup && !SkipGroup(inner.number, depth + 1)) return false;
    }
    return false;
  }

  const char* next_;
  const char* const end_;
  bool malformed_ = false;
};

}  // namespace quorum
