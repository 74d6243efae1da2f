#include "service/rpc/dispatch/parsed_size.h"

#include <algorithm>
#include <string>

#include "service/rpc/dispatch/wire_reader.h"

namespace quorum {
namespace {

using google::protobuf::FieldDescriptor;

// The header and the rounding of one block of the allocator.
constexpr size_t kBlockBytes = 24;
// The members of a message that are no fields: virtual table, unknown fields and presence bits.
constexpr size_t kMessageBytes = 32;
// One place in a list. A list doubles, and its old array lives until the new one is filled.
constexpr size_t kSlotBytes = 3 * 8;
// An unknown field takes two places in a list, and the first one also makes that list.
constexpr size_t kUnknownBytes = 2 * kSlotBytes + 32 + kBlockBytes;
// As deep as protobuf's parser goes.
constexpr int kNestingMax = 100;

size_t StringBytes(size_t size) {
  constexpr size_t kInlineMax = 15;
  // A string that leaves its inline buffer takes at least twice that room.
  const size_t outside = size <= kInlineMax ? 0 : std::max(size, 2 * kInlineMax) + kBlockBytes;
  return sizeof(std::string) + kBlockBytes + outside;
}

size_t MemberBytes(const FieldDescriptor& field) {
  if (field.is_map()) return 192;
  return field.is_repeated() ? 32 : 8;
}

bool IsVarint(const FieldDescriptor& field) {
  const FieldDescriptor::Type type = field.type();
  return type != FieldDescriptor::TYPE_FIXED32 && type != FieldDescriptor::TYPE_SFIXED32 &&
         type != FieldDescriptor::TYPE_FIXED64 && type != FieldDescriptor::TYPE_SFIXED64 &&
         type != FieldDescriptor::TYPE_FLOAT && type != FieldDescriptor::TYPE_DOUBLE;
}

size_t PackedCount(absl::string_view content, bool varints) {
  if (!varints) return content.size() / 4;
  return static_cast<size_t>(std::count_if(content.begin(), content.end(), [](char byte) {
    return static_cast<unsigned char>(byte) < 0x80;
  }));
}

// The parser keeps the fields that it does not know, and those that have another wire type than
// the schema says.
size_t UnknownBytes(const WireField& field) {
  if (field.type == WireType::kGroup) return field.bytes.size() * kUnknownBytes;
  if (field.type != WireType::kDelimited) return kUnknownBytes;
  return kUnknownBytes + StringBytes(field.content.size());
}

}  // namespace

ParsedSize::ParsedSize(const google::protobuf::Descriptor& type) : root_(Learn(type)) {}

const ParsedSize::Shape* ParsedSize::Learn(const google::protobuf::Descriptor& type) {
  const auto added = shapes_.try_emplace(&type);
  Shape& shape = added.first->second;
  if (!added.second) return &shape;
  shape.object_bytes = kMessageBytes + kBlockBytes;
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& declared = *type.field(i);
    shape.object_bytes += MemberBytes(declared);
    Field field;
    field.repeated = declared.is_repeated();
    if (declared.type() == FieldDescriptor::TYPE_MESSAGE) {
      field.kind = Field::Kind::kMessage;
      field.message = Learn(*declared.message_type());
    } else if (declared.type() == FieldDescriptor::TYPE_STRING) {
      field.kind = Field::Kind::kString;
    } else if (declared.type() == FieldDescriptor::TYPE_BYTES) {
      field.kind = Field::Kind::kBytes;
    } else {
      field.kind = Field::Kind::kNumber;
      field.varint = IsVarint(declared);
    }
    const auto number = static_cast<size_t>(declared.number());
    shape.fields.resize(std::max(shape.fields.size(), number + 1));
    shape.fields[number] = field;
  }
  return &shape;
}

bool ParsedSize::Walk(const Shape& shape, absl::string_view wire, int depth, size_t bytes_max,
                      Estimate* sum) {
  if (depth > kNestingMax) return false;
  sum->bytes += shape.object_bytes;
  size_t entries = 0;
  size_t name_bytes = 0;
  WireReader reader(wire);
  for (WireField field; reader.Next(&field);) {
    const auto number = static_cast<size_t>(field.number);
    const Field known = number < shape.fields.size() ? shape.fields[number] : Field();
    const bool is_number = known.kind == Field::Kind::kNumber;
    const bool delimited = field.type == WireType::kDelimited;
    size_t added = known.repeated ? 1 : 0;
    if (delimited && known.kind == Field::Kind::kMessage) {
      if (!Walk(*known.message, field.content, depth + 1, bytes_max, sum)) return false;
    } else if (delimited && is_number && known.repeated) {
      added = PackedCount(field.content, known.varint);
    } else if (delimited && !is_number && known.kind != Field::Kind::kUnknown) {
      sum->bytes += StringBytes(field.content.size());
      if (known.kind == Field::Kind::kString && !known.repeated) {
        name_bytes += field.content.size();
      }
    } else if (!known.varint || field.type != WireType::kVarint) {
      // Numbers of a fixed size are rare, so they are counted like unknown fields.
      sum->bytes += UnknownBytes(field);
    }
    entries += added;
    sum->bytes += added * kSlotBytes;
    if (sum->bytes + entries * name_bytes > bytes_max) {
      sum->stopped_at = field.number;
      break;
    }
  }
  sum->bytes += entries * name_bytes;
  return !reader.malformed();
}

std::optional<ParsedSize::Estimate> ParsedSize::Of(absl::string_view wire, size_t bytes_max) const {
  Estimate sum;
  if (!Walk(*root_, wire, 0, bytes_max, &sum)) return std::nullopt;
  return sum;
}

}  // namespace quorum
