// Completion: the words that a shell suggests while the user types. The scripts for the shells are
// small, because each press of the Tab key calls quorumctl itself. It knows its verbs and options,
// and asks the cluster for topics.
//
// Thread: pure functions.

#pragma once

#include <string>
#include <vector>

#include "client/quorumctl/cli/verb_tree.h"

namespace quorum::client::quorumctl {

struct Suggestion {
  // If the text ends with "=" or ":", the shell adds no blank after it.
  std::string text;
  std::string help = "";
};

struct Suggestions {
  // Names that only the cluster knows, or the file of contexts.
  enum class Names { kNone, kTopics, kPartitions, kTopicsAndPartitions, kContexts };

  std::vector<Suggestion> words;
  Names names = Names::kNone;
  // The beginning that the user has typed. Names must start with it.
  std::string typed;
};

// The words that can replace the last one in `words`. The user has begun to type that word; it may
// be empty.
Suggestions SuggestionsFor(const VerbHelp& program, std::vector<std::string> words);

// For `source <(quorumctl completion bash)`.
extern const char kBashCompletion[];

// For `source <(quorumctl completion zsh)`.
extern const char kZshCompletion[];

}  // namespace quorum::client::quorumctl
