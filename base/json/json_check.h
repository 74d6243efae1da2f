// Finds the errors in a JSON text that nlohmann::json::parse hides or does not limit: where the
// syntax is wrong, duplicate members, too deep nesting, and too many values.
//
// Thread: a pure function.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum {

struct JsonDefect {
  enum class Kind { kSyntax, kRepeatedMember, kTooDeep, kTooManyValues };

  Kind kind = Kind::kSyntax;
  // For kSyntax: the byte position, from 1. It is past the end if the text is truncated.
  size_t position = 0;
  // The repeated member, or the top-level member in which the values exceed their limit.
  std::string member = {};
};

// The caller must refuse NUL bytes, because the parser takes one for the end of the text.
std::optional<JsonDefect> CheckJson(absl::string_view text, size_t depth_max,
                                    size_t values_max = SIZE_MAX);

// Replaces tabs and line breaks outside of strings by spaces. That bounds memory: for a syntax
// error, the parser makes several copies of all text after the last string, with eight bytes for
// each control character.
std::string NormalizeJsonWhitespace(absl::string_view text);

}  // namespace quorum
