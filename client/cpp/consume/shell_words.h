// Builds the commands that messages suggest, so that a user can paste them into bash.
//
// Thread: pure functions.

#pragma once

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorum::client {

// '...' if all bytes are printable ASCII, and otherwise $'...'. No shell word can hold a NUL.
std::string ShellQuoted(absl::string_view bytes);

// The bytes themselves if a shell takes them literally, and otherwise ShellQuoted.
std::string ShellWord(absl::string_view bytes);

// `quorumctl VERB NAMES OPTIONS`. If a name begins with a dash, the options and `--` come before
// the names. The caller quotes the values in `options`.
std::string QuorumctlCommand(absl::string_view verb, const std::vector<std::string>& names,
                             absl::string_view options = "");

}  // namespace quorum::client
