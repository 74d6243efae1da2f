#include "base/text/shown.h"

#include <cstdint>

#include "absl/strings/str_cat.h"

namespace quorum::text {
namespace {

constexpr uint32_t kArabicLetterMark = 0x61c;

// Special spaces, line separators and marks of direction. The joiners U+200C and U+200D are left
// out, because some scripts need them.
bool IsInvisible(uint32_t code) {
  return ChangesLayout(code) || code == 0xa0 || code == 0xad ||
         (code >= 0x2000 && code <= 0x200b) || code == 0x202f ||
         (code >= 0x205f && code <= 0x206f) || code == 0xfeff;
}

// Whether the bytes are UTF-8, and each character is `allowed`.
bool HasOnly(absl::string_view bytes, bool (*allowed)(uint32_t code)) {
  while (!bytes.empty()) {
    const Character first = FirstCharacter(bytes);
    if (first.size == 0 || !allowed(first.code)) return false;
    bytes.remove_prefix(first.size);
  }
  return true;
}

bool IsVisible(uint32_t code) { return !IsControl(code) && !IsInvisible(code); }

std::string EscapedByte(char byte) {
  switch (byte) {
    case '\\':
      return "\\\\";
    case '\n':
      return "\\n";
    case '\r':
      return "\\r";
    case '\t':
      return "\\t";
    default:
      return absl::StrCat("\\x", absl::Hex(static_cast<unsigned char>(byte), absl::kZeroPad2));
  }
}

// Moves the first character of `bytes` to `out`, or the first byte if that needs an escape.
void MoveEscaped(absl::string_view* bytes, std::string* out) {
  const Character first = FirstCharacter(*bytes);
  if (first.size == 0 || IsControl(first.code) || first.code == '\\') {
    out->append(EscapedByte(bytes->front()));
    bytes->remove_prefix(1);
  } else {
    out->append(bytes->data(), first.size);
    bytes->remove_prefix(first.size);
  }
}

}  // namespace

Character FirstCharacter(absl::string_view bytes) {
  const auto lead = static_cast<unsigned char>(bytes.front());
  if (lead < 0x80) return {lead, 1};
  if (lead < 0xc2 || lead > 0xf4) return {};
  const size_t size = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  if (size > bytes.size()) return {};
  uint32_t code = lead & (0x7fU >> size);
  for (size_t i = 1; i < size; ++i) {
    const auto byte = static_cast<unsigned char>(bytes[i]);
    if ((byte & 0xc0) != 0x80) return {};
    code = code << 6 | (byte & 0x3fU);
  }
  const bool overlong = (size == 3 && code < 0x800) || (size == 4 && code < 0x10000);
  const bool surrogate = code >= 0xd800 && code <= 0xdfff;
  if (overlong || surrogate || code > 0x10ffff) return {};
  return {code, size};
}

bool IsControl(uint32_t code) { return code < 0x20 || (code >= 0x7f && code < 0xa0); }

bool ChangesLayout(uint32_t code) {
  return code == kArabicLetterMark || code == 0x200e || code == 0x200f ||
         (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

std::string Escaped(absl::string_view bytes) {
  std::string out;
  while (!bytes.empty()) MoveEscaped(&bytes, &out);
  return out;
}

std::string Shown(absl::string_view bytes) {
  std::string out;
  while (!bytes.empty()) {
    if (out.size() >= kShownBytesMax) return out + "...";
    const Character first = FirstCharacter(bytes);
    if (IsInvisible(first.code)) {
      absl::StrAppend(&out, "\\u", absl::Hex(first.code, absl::kZeroPad4));
      bytes.remove_prefix(first.size);
    } else {
      MoveEscaped(&bytes, &out);
    }
  }
  return out;
}

bool IsUtf8(absl::string_view bytes) {
  while (!bytes.empty()) {
    const size_t size = FirstCharacter(bytes).size;
    if (size == 0) return false;
    bytes.remove_prefix(size);
  }
  return true;
}

std::string AsUtf8(absl::string_view bytes) {
  return IsUtf8(bytes) ? std::string(bytes) : Escaped(bytes);
}

bool IsPrintableUtf8(absl::string_view bytes) {
  return HasOnly(bytes, [](uint32_t code) { return IsVisible(code) || code == kArabicLetterMark; });
}

bool ShowsAsItIs(absl::string_view bytes) { return HasOnly(bytes, IsVisible); }

}  // namespace quorum::text
