// Reads and writes the protobuf wire format by hand, for layers that must not depend on protobuf.
//
//   wire::Reader reader(bytes);
//   wire::Field field;
//   while (reader.Next(&field)) {
//     if (field.number == 4 && field.type == wire::Type::kVarint) count = field.value;
//   }
//   if (!reader.ok()) return absl::InvalidArgumentError("...");
//
// The reader accepts any bytes from anybody and never reads outside of them. It is stricter than
// protobuf where no correct writer is affected: a varint must have its shortest form, so that a
// message has only one encoding, and groups are refused.
//
// Thread: plain values. A Reader and its Fields point into the input, which must outlive them.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum::wire {

enum class Type : uint8_t {
  kVarint = 0,
  kFixed64 = 1,
  kLengthDelimited = 2,
  kFixed32 = 5,
};

// The highest field number that protobuf knows; the lowest is 1.
inline constexpr uint32_t kFieldNumberMax = (uint32_t{1} << 29) - 1;

struct Field {
  uint32_t number = 0;
  Type type = Type::kVarint;
  // The value of a varint, fixed64 or fixed32 field; 0 for a length-delimited one.
  uint64_t value = 0;
  // The bytes of a length-delimited field; empty for the others.
  absl::string_view content;
};

class Reader {
 public:
  explicit Reader(absl::string_view input) : rest_(input) {}

  // Reads the next field. Returns false at the end of the input, and from the first truncated or
  // malformed field on; ok() tells these two cases apart. `field` is only valid after true.
  [[nodiscard]] bool Next(Field* field);

  // False after Next has found a truncated or malformed field.
  bool ok() const { return ok_; }

 private:
  bool ReadTag(Field* field);
  bool ReadValue(Field* field);
  bool ReadVarint(uint64_t* value);
  bool ReadFixed(size_t size, uint64_t* value);

  absl::string_view rest_;
  bool ok_ = true;
};

// Converts a varint of the proto types int32 and int64 to its signed value.
inline constexpr int64_t ToSigned(uint64_t value) { return static_cast<int64_t>(value); }

// Each of these functions appends one field, tag included, to `out`. `number` is in [1,
// kFieldNumberMax]. Zeros are written too. A caller that follows proto3 must leave default values
// out itself.
void AddVarint(uint32_t number, uint64_t value, std::string* out);
void AddSignedVarint(uint32_t number, int64_t value, std::string* out);
void AddFixed32(uint32_t number, uint32_t value, std::string* out);
void AddFixed64(uint32_t number, uint64_t value, std::string* out);
void AddBytes(uint32_t number, absl::string_view content, std::string* out);
// Only the tag and the length. The caller appends `size` bytes next.
void AddBytesPrefix(uint32_t number, size_t size, std::string* out);

// Appends a varint unless it is 0, as protobuf does for a field that is not `optional`.
template <typename T>
void AddUnlessZero(uint32_t number, T value, std::string* out) {
  if (value != 0) AddVarint(number, static_cast<uint64_t>(value), out);
}

}  // namespace quorum::wire
