// Colour marks problems. It is used only on a terminal, and not if NO_COLOR is set (no-color.org).
//
// Thread: pure functions.

#pragma once

#include <string>

#include "absl/strings/str_cat.h"

namespace quorum::client::quorumctl {

enum class Colour { kNone, kYellow, kRed };

// The text in that colour; unchanged if `on` is false.
inline std::string Coloured(const std::string& text, Colour colour, bool on) {
  if (!on || colour == Colour::kNone || text.empty()) return text;
  return absl::StrCat(colour == Colour::kRed ? "\033[31m" : "\033[33m", text, "\033[0m");
}

}  // namespace quorum::client::quorumctl
