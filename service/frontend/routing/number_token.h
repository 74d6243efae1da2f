// A token that a client only hands back: a kind, and then numbers. It is text, so that scripts can
// pass it on.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "base/key_hash.h"

namespace quorum::frontend {

// `subject` names what the token belongs to, so that no call takes the token of another.
inline std::string TokenKindOf(const char* letter, absl::string_view subject) {
  return absl::StrCat(letter, absl::Hex(KeyHash(subject)), ".");
}

// The last dot keeps a token that was cut short from passing for another.
inline std::string FormatNumbers(const std::string& kind, const std::vector<int64_t>& numbers) {
  return absl::StrCat(kind, absl::StrJoin(numbers, "."), ".");
}

// Accepts any text. Returns nothing unless it has the kind, and so many numbers of at least 0.
inline std::optional<std::vector<int64_t>> ParseNumbers(absl::string_view text,
                                                        const std::string& kind, size_t count_min) {
  if (!absl::ConsumePrefix(&text, kind) || !absl::ConsumeSuffix(&text, ".")) return std::nullopt;
  std::vector<int64_t> numbers;
  for (const absl::string_view field : absl::StrSplit(text, '.')) {
    int64_t& number = numbers.emplace_back();
    if (!absl::SimpleAtoi(field, &number) || number < 0) return std::nullopt;
  }
  if (numbers.size() < count_min) return std::nullopt;
  return numbers;
}

}  // namespace quorum::frontend
