// Marked words: keeps CLI11 from changing the values on a command line.
//
// CLI11 reads "[a,b]" as two values, "++" as the end of a verb, and the word after "--key=" as the
// value of --key. After "--" it may hand the rest of the line to the verb above. So each value gets
// a mark as its first byte, which makes it a plain word, and each option removes exactly one mark.
//
// Thread: pure functions.

#pragma once

#include <string>
#include <vector>

#include "client/quorumctl/cli/verb_tree.h"

namespace quorum::client::quorumctl {

// The words as CLI11 must get them.
std::vector<std::string> Marked(const VerbHelp& program, const std::vector<std::string>& words);

// One value as the user gave it.
std::string Unmarked(const std::string& value);

}  // namespace quorum::client::quorumctl
