#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/contexts.h"
#include "client/quorumctl/cli/verbs.h"

namespace quorum::client::quorumctl {
namespace {

using Names = Suggestions::Names;

// Suggests the names in a topic that begin as typed. Partitions are suggested only after the
// topic's whole name, so that thousands of them do not fill the screen.
void OfferNames(const Topic& topic, const Suggestions& asked, std::vector<Suggestion>* words) {
  const std::string& name = topic.name();
  const std::string with_colon = absl::StrCat(name, ":");
  if (asked.names != Names::kTopics && absl::StartsWith(asked.typed, with_colon)) {
    for (uint32_t index = 0; index < topic.partition_count(); ++index) {
      const std::string partition = absl::StrCat(with_colon, index);
      if (absl::StartsWith(partition, asked.typed)) words->push_back({partition});
    }
  } else if (absl::StartsWith(name, asked.typed)) {
    if (asked.names != Names::kPartitions) words->push_back({name});
    if (asked.names == Names::kPartitions) {
      words->push_back({topic.partition_count() == 1 ? absl::StrCat(with_colon, 0) : with_colon});
    }
  }
}

}  // namespace

ExitCode RunVerb(const Completion& command, Session& session) {
  session.streams.out << (command.shell == "zsh" ? kZshCompletion : kBashCompletion);
  return ExitCode::kDone;
}

ExitCode RunVerb(const Suggest& command, Session& session) {
  std::vector<Suggestion> words = command.suggestions.words;
  if (command.suggestions.names == Names::kContexts) {
    const Contexts contexts = ReadContexts().value_or(Contexts());
    for (const auto& [name, connection] : contexts.by_name) {
      if (absl::StartsWith(name, command.suggestions.typed)) words.push_back({name});
    }
  } else if (command.suggestions.names != Names::kNone) {
    // Without a cluster there are no names to suggest, and a shell has no place to show an error.
    const auto topics = session.admin.ListTopics(/*internal=*/false, session.Call());
    if (topics.ok()) {
      for (const Topic& topic : topics.value()) OfferNames(topic, command.suggestions, &words);
    }
  }
  for (const Suggestion& word : words) {
    session.streams.out << word.text << "\t" << word.help << "\n";
  }
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
