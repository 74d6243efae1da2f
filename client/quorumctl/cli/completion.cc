#include "client/quorumctl/cli/completion.h"

#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/contexts.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kBashCompletion[] = R"(# bash completion: source <(quorumctl completion bash)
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

constexpr char kZshCompletion[] = R"(#compdef quorumctl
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

struct Completion : Command {
  std::string shell;

  void Declare(Options& options) override {
    options.Choice("SHELL", &shell, {"bash", "zsh"}, "The shell").Required();
  }
  bool NeedsCluster() const override { return false; }
  ExitCode Run(Session& session) override {
    session.streams.out << (shell == "zsh" ? kZshCompletion : kBashCompletion);
    return ExitCode::kDone;
  }
};

const Verb<Completion> kCompletion("completion", R"(Print a shell completion script.

Examples:
  source <(quorumctl completion bash)
  source <(quorumctl completion zsh)

The script calls quorumctl, which asks the cluster for topics (--bootstrap or QUORUM_BOOTSTRAP).)");

class OfferCompletions : public Command {
 public:
  OfferCompletions(const LineScan& scan, std::string typed) : typed_(std::move(typed)) {
    const size_t equals = typed_.find('=');
    if (scan.awaiting != nullptr) {
      OfferChoices(*scan.awaiting, "");
    } else if (absl::StartsWith(typed_, "--") && equals != std::string::npos) {
      const Option* option = scan.Find(typed_.substr(0, equals));
      if (option != nullptr) OfferChoices(*option, option->name + "=");
    } else if (absl::StartsWith(typed_, "-")) {
      for (const Options* options : {&scan.options, &scan.globals}) {
        for (const Option& option : options->all()) {
          if (option.name.empty()) continue;
          Offer(option.name + (option.needs_value() ? "=" : ""), option.help);
        }
      }
    } else if (scan.arguments.empty()) {
      for (const VerbNode* verb : scan.verb->Listed()) Offer(verb->name, verb->Summary());
      for (const Option& option : scan.options.all()) {
        if (option.argument.empty() || !argument_.empty()) continue;
        argument_ = option.argument;
        OfferChoices(option, "");
      }
    }
  }

  bool RunsWithoutCredentials(const std::vector<std::string>&) const override { return true; }

  // A shell has no place to show an error, so a failed lookup offers nothing.
  ExitCode Run(Session& session) override {
    if (argument_ == "CONTEXT") {
      const Contexts contexts = ReadContexts().value_or(Contexts());
      for (const auto& [name, connection] : contexts.by_name) Offer(name);
    } else if (argument_ == "TOPIC" || absl::EndsWith(argument_, "PARTITION")) {
      const auto topics = session.admin.ListTopics(/*internal=*/false, session.Call());
      if (topics.ok()) {
        for (const Topic& topic : topics.value()) OfferTopic(topic);
      }
    }
    session.streams.out << lines_;
    return ExitCode::kDone;
  }

 private:
  // The shell adds no space after a word that ends with "=" or ":".
  void Offer(const std::string& word, const std::string& help = "") {
    if (absl::StartsWith(word, typed_)) absl::StrAppend(&lines_, word, "\t", help, "\n");
  }

  void OfferChoices(const Option& option, const std::string& prefix) {
    for (const std::string& choice : option.choices) Offer(prefix + choice);
  }

  // Partitions come only after the topic's whole name, so that thousands do not fill the screen.
  void OfferTopic(const Topic& topic) {
    const std::string with_colon = topic.name() + ":";
    if (argument_ != "TOPIC" && absl::StartsWith(typed_, with_colon)) {
      for (uint32_t i = 0; i < topic.partition_count(); ++i) Offer(absl::StrCat(with_colon, i));
    } else if (argument_ != "PARTITION") {
      Offer(topic.name());
    } else {
      Offer(topic.partition_count() == 1 ? with_colon + "0" : with_colon);
    }
  }

  const std::string typed_;
  // The name of the verb's first argument, if the user is typing that.
  std::string argument_;
  std::string lines_;
};

}  // namespace

std::unique_ptr<Command> MakeSuggestions(const LineScan& scan, const std::string& typed) {
  return std::make_unique<OfferCompletions>(scan, typed);
}

}  // namespace quorum::client::quorumctl
