#include "client/quorumctl/cli/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/bootstrap.h"
#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/contexts.h"
#include "client/quorumctl/cli/definitions.h"
#include "client/quorumctl/cli/marked_words.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/verb_tree.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

// The completion script puts this word before the words that the user has typed.
constexpr char kSuggestVerb[] = "__complete";

// The message of CLI11 for words that nothing takes would show their marks.
std::string ReasonOf(const CLI::App& app, const CLI::Error& mistake) {
  if (dynamic_cast<const CLI::ExtrasError*>(&mistake) == nullptr) return mistake.what();
  std::string reason = "the command has no place for";
  for (const std::string& word : app.remaining(/*recurse=*/true)) {
    if (word != "--") absl::StrAppend(&reason, " \"", text::Shown(Unmarked(word)), "\"");
  }
  return reason;
}

// The words that are sent as text, which protobuf takes only as UTF-8. Keys, values and paths are
// bytes.
std::vector<std::string> NamesIn(const Words& words, const Command& command) {
  std::vector<std::string> names = {words.bootstrap, words.target, words.producer, words.name};
  names.insert(names.end(), words.config.begin(), words.config.end());
  for (const std::string& header : words.headers) {
    names.push_back(header.substr(0, header.find('=')));
  }
  if (std::holds_alternative<Backup>(command) || std::holds_alternative<Restore>(command)) {
    names.insert(names.end(), words.values.begin(), words.values.end());
  }
  return names;
}

// A broken context or an expired certificate must not stop the verbs that mend them.
bool NeedsCluster(const Command& command) {
  return !std::holds_alternative<CertsIssue>(command) &&
         !std::holds_alternative<CertsCheck>(command) &&
         !std::holds_alternative<TokenNew>(command) &&
         !std::holds_alternative<ContextVerb>(command) &&
         !std::holds_alternative<Completion>(command) && !std::holds_alternative<Verify>(command) &&
         !std::holds_alternative<RecoverPlan>(command);
}

// Completes `line`, whose command is set, from the connection flags.
absl::Status TakeConnection(const WordsRead& read, CommandLine* line) {
  line->bootstrap = *ParseBootstrap(kBootstrapDefault);
  const absl::StatusOr<Connection> connection = NeedsCluster(line->command)
                                                    ? ChooseConnection(read.options)
                                                    : ConnectionOfFlags(read.options);
  if (!connection.ok()) return connection.status();
  if (!connection->bootstrap.empty()) line->bootstrap = *ParseBootstrap(connection->bootstrap);
  if (NeedsCluster(line->command)) {
    line->credentials = connection->credentials;
    line->direct = connection->direct;
  }
  if (auto* console = std::get_if<Console>(&line->command)) console->options = read.options;
  ContextVerb* const context = std::get_if<ContextVerb>(&line->command);
  if (context == nullptr || context->action != ContextVerb::Action::kSet) return absl::OkStatus();
  context->connection = *connection;
  if (!connection->bootstrap.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("context set needs --bootstrap");
}

class Parser {
 public:
  Parser(std::ostream& out, std::ostream& err, bool red_mistakes)
      : out_(out), err_(err), red_mistakes_(red_mistakes), tree_(definitions_.Tree()) {}

  std::variant<CommandLine, ExitCode> Parse(std::vector<std::string> words);

  // The macro CLI11_PARSE calls these two functions. It catches CLI11's exceptions.
  void parse(const std::string* begin, const std::string* end) {
    definitions_.app().parse(std::vector<std::string>(std::make_reverse_iterator(end),
                                                      std::make_reverse_iterator(begin)));
  }
  std::optional<ExitCode> exit(const CLI::ParseError& error) {
    definitions_.app().failure_message([this](const CLI::App* app, const CLI::Error& mistake) {
      return MistakeText(ReasonOf(*app, mistake));
    });
    return definitions_.app().exit(error, out_, err_) == 0 ? ExitCode::kDone : ExitCode::kUsage;
  }

 private:
  // Handles a line without a verb or with an unknown one.
  std::optional<ExitCode> CheckVerb(const std::vector<std::string>& words);
  std::optional<ExitCode> Run(const std::vector<std::string>& words);
  std::variant<CommandLine, ExitCode> Finish(const WordsRead& read);
  CommandLine Complete(const std::vector<std::string>& words) const;

  std::string MistakeText(
      const std::string& why,
      const std::string& advice = "quorumctl --help, or quorumctl VERB --help, shows examples") {
    return FailureText("the command line is wrong", why, advice, red_mistakes_);
  }
  // Prints the fault of the command line.
  ExitCode Mistake(const std::string& why) {
    err_ << MistakeText(why);
    return ExitCode::kUsage;
  }

  std::ostream& out_;
  std::ostream& err_;
  const bool red_mistakes_;
  Definitions definitions_;
  const VerbHelp tree_;
};

// "help topic create" and "topic help create" are "topic create --help".
std::vector<std::string> WithoutHelpVerb(const VerbHelp& tree, std::vector<std::string> words) {
  for (size_t i = 0; i < words.size(); ++i) {
    if (words[i] != "help") continue;
    const WordsRead before = ReadWords(tree, {words.begin(), words.begin() + static_cast<long>(i)});
    if (before.verb->verbs.empty() || before.awaiting != nullptr) break;
    words.erase(words.begin() + static_cast<long>(i));
    words.emplace_back("--help");
    break;
  }
  return words;
}

// "create, delete, list": the verbs below this one.
std::string NamesOf(const VerbHelp& verb) {
  std::string names;
  for (const VerbHelp& child : verb.verbs) {
    absl::StrAppend(&names, names.empty() ? "" : ", ", child.name);
  }
  return names;
}

std::optional<ExitCode> Parser::CheckVerb(const std::vector<std::string>& words) {
  const WordsRead read = ReadWords(tree_, words);
  if (read.verb->verbs.empty() || read.awaiting != nullptr) return std::nullopt;
  if (!read.arguments.empty()) {
    const std::string& unknown = read.arguments.front();
    const std::optional<std::string> nearest = NearestVerb(tree_, read, unknown);
    std::string why =
        absl::StrCat("there is no verb \"", read.path, read.path.empty() ? "" : " ", unknown, "\"");
    if (nearest.has_value()) {
      absl::StrAppend(&why, "; did you mean \"", *nearest, "\"?");
      err_ << MistakeText(why, absl::StrCat("quorumctl ", *nearest, " --help shows examples"));
    } else {
      absl::StrAppend(&why, "; there are ", NamesOf(*read.verb));
      err_ << MistakeText(why);
    }
    return ExitCode::kUsage;
  }
  if (read.options.count("--help") > 0 || read.options.count("--version") > 0) return std::nullopt;
  out_ << Overview(read);
  return ExitCode::kDone;
}

std::optional<ExitCode> Parser::Run(const std::vector<std::string>& words) {
  const std::vector<std::string> marked = Marked(tree_, words);
  CLI11_PARSE(*this, marked.data(), marked.data() + marked.size());
  return std::nullopt;
}

std::variant<CommandLine, ExitCode> Parser::Finish(const WordsRead& read) {
  const Words& words = definitions_.words();
  CommandLine line;
  line.timeout = *ParseTimeout(words.timeout);
  line.timeout_given = definitions_.app().count("--timeout") > 0;
  if (words.output == "json") line.format = Format::kJson;
  if (words.output == "json-text") line.format = Format::kJsonText;
  if (words.output == "raw") line.format = Format::kRaw;
  MadeCommand made = definitions_.Make();
  if (const std::string* why = std::get_if<std::string>(&made)) return Mistake(*why);
  line.command = std::move(*std::get_if<Command>(&made));
  // These options have no checks of their own, because CLI11 2.4 ignores a variable whose value
  // fails one. The user would reach another cluster than the one that QUORUM_BOOTSTRAP should name.
  if (const absl::Status status = TakeConnection(read, &line); !status.ok()) {
    return Mistake(std::string(status.message()));
  }
  for (const std::string& name : NamesIn(words, line.command)) {
    if (text::IsUtf8(name)) continue;
    return Mistake(absl::StrCat("a name must be UTF-8, and \"", text::Shown(name), "\" is not"));
  }
  Tail* tail = std::get_if<Tail>(&line.command);
  if (tail != nullptr && line.timeout_given) tail->silence_max = line.timeout;
  const bool has_raw = tail != nullptr || std::holds_alternative<TopicList>(line.command) ||
                       std::holds_alternative<ReadRange>(line.command) ||
                       std::holds_alternative<ShowTable>(line.command);
  if (line.format == Format::kRaw && !has_raw) {
    return Mistake("-o raw is for tail, read, table and topic list; use -o json");
  }
  if (read.options_after_end) {
    err_ << "warning: the words after \"--\" are read as options; if they are arguments, put "
            "\"--\" before the first argument\n";
  }
  return line;
}

// The user is still typing this line, so its faults do not matter.
CommandLine Parser::Complete(const std::vector<std::string>& words) const {
  CommandLine line;
  line.command = Suggest{SuggestionsFor(tree_, words)};
  TakeConnection(ReadWords(tree_, words), &line).IgnoreError();
  return line;
}

std::variant<CommandLine, ExitCode> Parser::Parse(std::vector<std::string> words) {
  if (!words.empty() && words.front() == kSuggestVerb) {
    words.erase(words.begin());
    return Complete(words);
  }
  words = WithoutHelpVerb(tree_, std::move(words));
  std::optional<ExitCode> ended = CheckVerb(words);
  if (!ended.has_value()) ended = Run(words);
  if (ended.has_value()) return *ended;
  return Finish(ReadWords(tree_, words));
}

}  // namespace

std::string Target::ToString() const {
  return partition.has_value() ? absl::StrCat(topic, ":", *partition) : topic;
}

std::variant<CommandLine, ExitCode> ParseCommandLine(const std::vector<std::string>& words,
                                                     std::ostream& out, std::ostream& err,
                                                     bool red_mistakes) {
  return Parser(out, err, red_mistakes).Parse(words);
}

}  // namespace quorum::client::quorumctl
