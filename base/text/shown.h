// Escapes bytes that came from a user, so that they cannot control a terminal or break a line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum::text {

struct Character {
  uint32_t code = 0;
  // 0 if the bytes are not UTF-8.
  size_t size = 0;
};

// Decodes the beginning of `bytes`, which must not be empty.
Character FirstCharacter(absl::string_view bytes);

bool IsControl(uint32_t code);

// Unicode's marks of direction (Bidi_Control), and its separators of lines and paragraphs.
bool ChangesLayout(uint32_t code);

// For data, such as a record's value. UTF-8 text stays as it is. Backslashes, control characters
// and bytes that are not UTF-8 become \\, \n, \r, \t or \xNN.
std::string Escaped(absl::string_view bytes);

inline constexpr size_t kShownBytesMax = 256;

// For a message. It is like Escaped, but also writes invisible characters as \uNNNN, because they
// are often the mistake. It ends with "..." after kShownBytesMax bytes, and adds no quotes.
std::string Shown(absl::string_view bytes);

// Whether the bytes are well-formed UTF-8, as protobuf demands of a string.
bool IsUtf8(absl::string_view bytes);

// Keeps UTF-8 as it is, and escapes any other text. For JSON, metrics and strings of protobuf.
std::string AsUtf8(absl::string_view bytes);

// Whether the bytes are UTF-8 without control characters and invisible characters, such as a byte
// order mark or a no-break space. A plain space is printable, and so is the mark of direction
// U+061C, which stored names may have.
bool IsPrintableUtf8(absl::string_view bytes);

// Like IsPrintableUtf8, but false for every mark of direction.
bool ShowsAsItIs(absl::string_view bytes);

}  // namespace quorum::text
