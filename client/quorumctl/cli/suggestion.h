// Suggestions: the commands in messages, which a user may paste into a shell.
//
// A suggested command ends its message, and either follows ": " or is the whole message. The same
// form serves the messages of quorumctl, of the library and of a node.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorum::client::quorumctl {

// The bytes as one printable word of a shell: bare, in '...', or in $'...' if they need escapes.
// No program can receive a word with NUL.
std::string ShellQuote(absl::string_view bytes);

// The command line of quorumctl with these arguments and options, such as "--key=a b". It quotes
// them, and keeps an argument with a leading dash from becoming an option.
std::string Suggest(absl::string_view verb, const std::vector<std::string>& arguments,
                    const std::vector<std::string>& options = {});

// The position of the command that ends `message`, or the message's size. A command is printable,
// and has only words that a shell passes on unchanged.
size_t FindSuggestion(absl::string_view message);

// Inserts `connection`, such as " --context=prod", after the verb of the command that ends
// `message`, if that command calls a cluster.
std::string WithConnection(absl::string_view message, absl::string_view connection);

}  // namespace quorum::client::quorumctl
