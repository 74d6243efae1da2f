#include "client/quorumctl/cli/completion.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace quorum::client::quorumctl {
namespace {

void Offer(const std::string& text, const std::string& help, Suggestions* suggestions) {
  if (absl::StartsWith(text, suggestions->typed)) suggestions->words.push_back({text, help});
}

void OfferOptions(const VerbHelp& program, const VerbHelp& verb, Suggestions* suggestions) {
  for (const VerbHelp* owner : {&verb, &program}) {
    for (const OptionHelp& option : owner->options) {
      // Each verb has a --help of its own.
      if (FindOption(program, verb, option.name) != &option) continue;
      Offer(absl::StrCat(option.name, option.takes_value ? "=" : ""), option.help, suggestions);
    }
  }
}

Suggestions::Names NamesToSuggest(const std::string& argument) {
  if (argument == "TOPIC") return Suggestions::Names::kTopics;
  if (argument == "PARTITION") return Suggestions::Names::kPartitions;
  if (argument == "TOPIC|PARTITION") return Suggestions::Names::kTopicsAndPartitions;
  if (argument == "CONTEXT") return Suggestions::Names::kContexts;
  return Suggestions::Names::kNone;
}

}  // namespace

const char kBashCompletion[] = R"(# bash completion: source <(quorumctl completion bash)
_quorumctl() {
  local line="${COMP_LINE:0:COMP_POINT}" typed reply kept="" words=()
  read -ra words <<<"${line}"
  [[ "${line}" != *[[:space:]] ]] || words+=("")
  typed="${words[-1]}"
  # Bash splits words at "=" and ":", and replaces only the text after the last of them.
  local marks="${COMP_WORDBREAKS//[^=:]/}"
  [[ -z "${marks}" ]] || kept="${typed%"${typed##*["${marks}"]}"}"
  COMPREPLY=()
  while IFS=$'\t' read -r reply _; do
    COMPREPLY+=("${reply#"${kept}"}")
    [[ "${reply}" != *[=:] ]] || compopt -o nospace 2>/dev/null
  done < <("${words[0]/#\~/${HOME:-}}" __complete "${words[@]:1}" 2>/dev/null)
  return 0
}
complete -F _quorumctl quorumctl
)";

const char kZshCompletion[] = R"(#compdef quorumctl
# zsh completion: source <(quorumctl completion zsh)
_quorumctl() {
  local reply help
  local -a whole whole_help open open_help
  while IFS=$'\t' read -r reply help; do
    if [[ "${reply}" == *[=:] ]]; then
      open+=("${reply}")
      open_help+=("${reply}  ${help}")
    else
      whole+=("${reply}")
      whole_help+=("${reply}  ${help}")
    fi
  done < <("${(Q)words[1]/#\~/${HOME:-}}" __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)
  (( ${#open} == 0 )) || compadd -S '' -l -d open_help -a open
  (( ${#whole} == 0 )) || compadd -l -d whole_help -a whole
}
compdef _quorumctl quorumctl
)";

Suggestions SuggestionsFor(const VerbHelp& program, std::vector<std::string> words) {
  Suggestions suggestions;
  if (!words.empty()) {
    suggestions.typed = std::move(words.back());
    words.pop_back();
  }
  const std::string& typed = suggestions.typed;
  const WordsRead read = ReadWords(program, words);
  const size_t equals = typed.find('=');
  if (read.awaiting != nullptr) {
    for (const std::string& choice : read.awaiting->choices) Offer(choice, "", &suggestions);
  } else if (absl::StartsWith(typed, "--") && equals != std::string::npos) {
    const OptionHelp* option = FindOption(program, *read.verb, typed.substr(0, equals));
    if (option == nullptr) return suggestions;
    for (const std::string& choice : option->choices) {
      Offer(absl::StrCat(option->name, "=", choice), "", &suggestions);
    }
  } else if (absl::StartsWith(typed, "-")) {
    OfferOptions(program, *read.verb, &suggestions);
  } else if (read.arguments.empty()) {
    for (const VerbHelp& verb : read.verb->verbs) Offer(verb.name, verb.help, &suggestions);
    for (const std::string& choice : read.verb->argument_choices) Offer(choice, "", &suggestions);
    suggestions.names = NamesToSuggest(read.verb->argument);
  }
  return suggestions;
}

}  // namespace quorum::client::quorumctl
