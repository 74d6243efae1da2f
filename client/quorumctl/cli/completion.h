// Shell completion. The scripts are small, because each press of Tab calls quorumctl, which knows
// its verbs and options and asks the cluster for topics.
//
// Thread: the main thread.

#pragma once

#include <memory>
#include <string>

#include "client/quorumctl/cli/line_scan.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {

// The scripts put this word before the words that the user has typed.
inline constexpr char kSuggestVerb[] = "__complete";

// A command that prints the words that can follow the scanned ones and begin with `typed`, each in
// a line with a tab and its help.
std::unique_ptr<Command> MakeSuggestions(const LineScan& scan, const std::string& typed);

}  // namespace quorum::client::quorumctl
