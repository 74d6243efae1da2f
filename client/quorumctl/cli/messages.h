// Messages: formatting of quorumctl's human-readable output.
//
// Thread: pure functions.

#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {

// Colour marks problems. It is used only on a terminal, and not if NO_COLOR is set (no-color.org).
enum class Colour { kNone, kYellow, kRed };

// The text in that colour; unchanged if `on` is false.
inline std::string Coloured(const std::string& text, Colour colour, bool on) {
  if (!on || colour == Colour::kNone || text.empty()) return text;
  return absl::StrCat(colour == Colour::kRed ? "\033[31m" : "\033[33m", text, "\033[0m");
}

// For a partition whose snapshot no replica has.
inline std::string LostSnapshotAdvice(const std::string& topic) {
  return "stop no node, because its memory may hold the last copy of the keys. A topic without "
         "keys needs a backup. Save the keys, create the topic again, and use quorumctl import. To "
         "save them, run: " +
         Suggest("list", {topic}, {"-o json"});
}

// Makes a sentence safe for one line of a terminal, whichever parts of it come from a user or a
// server. Each word is escaped and truncated by text::Shown. Backslashes stay, so that a part which
// is escaped already does not change. A suggested command (suggestion.h) stays whole.
std::string MessageLine(absl::string_view sentence);

// The three lines of a failure: what happened, why, and what to do.
std::string FailureText(const std::string& what, const std::string& why, const std::string& advice,
                        bool red);

// INVALID_ARGUMENT with the parts as its message.
template <typename... Parts>
absl::Status BadInput(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

// "512 B", "1.5 GiB".
std::string RoughSize(double bytes);

}  // namespace quorum::client::quorumctl
