// Finds the faults of a JSON text that nlohmann::json::parse hides or does not limit.
//
// Thread: a pure function.

#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum {

struct JsonDefect {
  enum class Kind { kSyntax, kRepeatedMember, kTooDeep };

  Kind kind = Kind::kSyntax;
  // For kSyntax. It counts from 1, and lies behind the text if that ends too early.
  size_t position = 0;
  // For kRepeatedMember.
  std::string member = {};
};

// The caller must refuse NUL bytes, because the parser takes one for the end of the text.
std::optional<JsonDefect> CheckJson(absl::string_view text, size_t depth_max);

}  // namespace quorum
