// FieldSequence: reads a protobuf message whose fields come in the order of their numbers.
//
//   FieldSequence fields(bytes);
//   state.epoch = fields.Number<int32_t>(1);
//   while (const auto name = fields.Bytes(2)) names.push_back(*name);
//   if (!fields.Finished()) return std::nullopt;
//
// A field that is unknown, misplaced, of another type or out of range is never taken. So one check
// at the end finds all of these. Where a layer may use protobuf, prefer the generated classes
// (docs/adr/0060-generated-or-handwritten-codecs.md).
//
// Thread: a plain value, which points into its input.

#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/wire.h"

namespace quorum::wire {

class FieldSequence {
 public:
  explicit FieldSequence(absl::string_view bytes) : reader_(bytes) { Advance(); }

  // Takes the next field if it is a varint with this number and at most `max`.
  std::optional<uint64_t> Varint(uint32_t number, uint64_t max = UINT64_MAX) {
    if (!At(number, Type::kVarint) || field_.value > max) return std::nullopt;
    return Advance().value;
  }
  // The same for a number in [0, max], which is 0 if the field is absent.
  template <typename T>
  T Number(uint32_t number, T max = std::numeric_limits<T>::max()) {
    return static_cast<T>(Varint(number, static_cast<uint64_t>(max)).value_or(0));
  }
  Offset TakeOffset(uint32_t number) { return Offset(Number(number, kOffsetLimit.value() - 1)); }
  Epoch TakeEpoch(uint32_t number) { return Epoch(Number(number, kEpochLimit.value() - 1)); }
  std::optional<uint64_t> Fixed64(uint32_t number) {
    if (!At(number, Type::kFixed64)) return std::nullopt;
    return Advance().value;
  }
  std::optional<absl::string_view> Bytes(uint32_t number) {
    if (!At(number, Type::kLengthDelimited)) return std::nullopt;
    return Advance().content;
  }
  // Takes a nested message through `decode`, which returns a std::optional. A message that `decode`
  // refuses is not taken.
  template <typename Decode>
  auto Message(uint32_t number, Decode decode) -> decltype(decode(absl::string_view())) {
    if (!At(number, Type::kLengthDelimited)) return std::nullopt;
    auto message = decode(field_.content);
    if (message.has_value()) Advance();
    return message;
  }
  // The same for a repeated field. Takes at most `count_max` messages.
  template <typename Decode>
  auto Messages(uint32_t number, Decode decode, size_t count_max = SIZE_MAX) {
    std::vector<typename decltype(Message(number, decode))::value_type> all;
    while (all.size() < count_max) {
      auto message = Message(number, decode);
      if (!message.has_value()) break;
      all.push_back(*std::move(message));
    }
    return all;
  }
  // Skips the fields that a later version has added after the field `last`.
  void SkipAbove(uint32_t last) {
    while (more_ && field_.number > last) Advance();
  }

  // Whether the input was well formed and all its fields were taken.
  [[nodiscard]] bool Finished() const { return !more_ && reader_.ok(); }

 private:
  bool At(uint32_t number, Type type) const {
    return more_ && field_.number == number && field_.type == type;
  }
  Field Advance() {
    const Field taken = field_;
    more_ = reader_.Next(&field_);
    return taken;
  }

  Reader reader_;
  Field field_;
  bool more_ = false;
};

}  // namespace quorum::wire
