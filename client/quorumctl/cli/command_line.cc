#include "client/quorumctl/cli/command_line.h"

#include <CLI/CLI.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/stamp/commit.h"
#include "base/text/shown.h"
#include "client/bootstrap.h"
#include "client/quorumctl/cli/completion.h"
#include "client/quorumctl/cli/contexts.h"
#include "client/quorumctl/cli/line_scan.h"
#include "client/quorumctl/cli/messages.h"
#include "client/version.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kProgramHelp[] =
    R"(Manage topics, append and read records, and inspect a Quorum cluster.

Examples:
  quorumctl topic create orders --partitions=3 --replicas=3
  quorumctl append orders --key=k1 v1
  seq 1000 | quorumctl append orders:0 --batch=100
  quorumctl put cfg web/color blue
  quorumctl tail orders:0 --from=earliest --max=10
  quorumctl tail orders:0 --until-end -o raw >values
  quorumctl quorum describe orders:0 -o json | jq .leaderId
  quorumctl status --watch

Connections and credentials:
  - Flags override variables, which override the context.
  - Three rules keep a bearer token from reaching the wrong cluster: --context ignores all
    variables, --bootstrap ignores QUORUM_CONTEXT, and --bootstrap or QUORUM_BOOTSTRAP disables
    the current context.
  - A bearer token has at most 16 KiB, and requires TLS.
  - No flag skips certificate verification or takes a bearer token inline.
  - Tunnels and the peer port require --direct.

Terminals:
  - Output to a terminal has control and bidirectional characters escaped, in every format. So
    read binary values without docker -t.)";

const VerbGroup kProgram("", kProgramHelp,
                         "topic append tail read consume lag seek table offsets snapshot "
                         "get put delete list watch import history undo "
                         "lock lead owners "
                         "backup verify restore rewrite "
                         "status doctor console bench "
                         "quorum node cluster replica elect recover "
                         "certs access token quota "
                         "context completion");

// The heading above each verb that begins a task.
constexpr std::pair<const char*, const char*> kTaskHeadings[] = {
    {"topic", "Topics and records"},
    {"get", "Keys (list asks a node for a prefix; table reads the whole log of any topic)"},
    {"lock", "Jobs (lock runs each caller in turn; lead elects one owner for each partition)"},
    {"backup", "Backups"},
    {"status", "Diagnosis"},
    {"quorum", "Nodes and replicas"},
    {"certs", "Security"},
    {"context", "Setup"}};

// Scripts read the verbs up to the first blank line, so CLI11's own groups do not fit.
std::string WithTaskHeadings(std::string help) {
  for (const auto& [verb, heading] : kTaskHeadings) {
    const size_t line = help.find(absl::StrCat("\n  ", verb, " "));
    if (line != std::string::npos) help.insert(line, absl::StrCat("\n ", heading, ":"));
  }
  return help;
}

constexpr char kExitCodesHelp[] =
    R"(Data goes to standard output, everything else to standard error.

Exit codes:
  0  done; for append: committed
  1  any other failure, such as output that could not be written
  2  usage error
  3  no such topic, partition, replica, node, key or snapshot; nothing was changed
  4  no node was reachable and nothing was sent, or a read timed out; for put and delete: any outage
     that left the key unchanged
  5  refused: the append or change did not take effect, and never will
  6  unknown: the append or change may have taken effect; check before you retry
  7  not authenticated, or denied by the ACL; the append or change did not take effect
     (for an input of several records, 3 to 7 refer to the first one that was not committed)
  8  for put and delete: the condition is false; nothing was changed
 10  for status: a partition has no leader; for doctor and lag: it found a problem
 11  for doctor: it found no problem, but could not run all checks)";

class Parser {
 public:
  explicit Parser(Streams& streams);

  std::expected<CommandLine, ExitCode> Parse(const std::vector<std::string>& words);
  CommandLine Complete(std::vector<std::string> words);

  // The macro CLI11_PARSE calls these two functions. It catches CLI11's exceptions.
  void parse(const LineScan& scan) {
    app_.parse(std::vector<std::string>(scan.marked.rbegin(), scan.marked.rend()));
  }
  std::string exit(const CLI::ParseError& error) const;

 private:
  void Add(const Options& options, CLI::App* app);
  // Adds the scanned verb, the groups above it and the verbs below it. Returns the verb.
  CLI::App* AddVerb(const LineScan& scan);
  // Without --help, this is only the list of verbs.
  std::string Help(const LineScan& scan);
  // These three return the usage error, or "".
  std::string StoreValues(const LineScan& scan);
  std::string TakeConnection();
  std::string CheckLine();
  ExitCode UnknownVerb(const LineScan& scan);
  ExitCode UsageError(const std::string& why, const std::string& verb);

  Streams& streams_;
  CommandLine line_;
  Options globals_;
  std::string output_;
  bool prints_help_ = false;
  CLI::App app_{"", "quorumctl"};
  // CLI11 needs variables, although Option::take stores the values.
  std::string unused_;
  std::vector<std::string> unused_list_;
};

Parser::Parser(Streams& streams) : streams_(streams) {
  globals_.Flag("-h,--help", nullptr, "Print this help");
  globals_.Flag("--version", nullptr, "Print the version");
  globals_
      .Time("--timeout", &line_.timeout,
            "How long to retry. At a prompt, the default is 1.5s while no node is reachable")
      .Default("30s");
  globals_
      .Choice("-o,--output", &output_, {"table", "json", "json-text", "raw", "prometheus"},
              "table for people, json for scripts, json-text for JSON with readable keys and "
              "values, raw for bare values or names, prometheus for the metrics of lag")
      .Default("table");
  DeclareConnection(globals_);
  app_.set_help_flag();
  app_.option_defaults()->group("Options");
}

void Parser::Add(const Options& options, CLI::App* app) {
  std::vector<CLI::Option*> added;
  for (const Option& option : options.all()) {
    std::string names;
    for (const std::string& name : {option.argument, option.short_name, option.name}) {
      absl::StrAppend(&names, names.empty() || name.empty() ? "" : ",", name);
    }
    CLI::Option* own = nullptr;
    if (option.flag != nullptr) {
      own = app->add_flag(names, *option.flag, option.help);
    } else if (!option.take) {
      own = app->add_flag(names)->description(option.help);
    } else {
      own = option.repeated ? app->add_option(names, unused_list_, option.help)
                                  ->allow_extra_args(!option.argument.empty())
                            : app->add_option(names, unused_, option.help);
      own->check([&option](const std::string& value) { return option.take(Unmarked(value)); });
      own->type_name(option.type)->default_str(option.default_value);
      if (!option.needs_value()) own->expected(0, 1)->default_str(option.implicit);
      // A placeholder such as <KEY> is no value that a user could give.
      if (prints_help_ && option.implicit.rfind('<', 0) == 0) own->default_str("");
    }
    added.push_back(own->required(option.required)->envname(option.variable));
  }
  for (size_t i = 0; i < added.size(); ++i) {
    for (const std::string& other : options.all()[i].excludes) added[i]->excludes(other);
    for (const std::string& other : options.all()[i].needs) added[i]->needs(other);
  }
}

CLI::App* Parser::AddVerb(const LineScan& scan) {
  CLI::App* app = &app_;
  for (const absl::string_view name : absl::StrSplit(scan.verb->path, ' ', absl::SkipEmpty())) {
    app = app->add_subcommand(std::string(name))->fallthrough();
  }
  for (const VerbNode* verb : scan.verb->Listed()) {
    app->require_subcommand(1)->add_subcommand(verb->name, verb->Summary())->group("Subcommands");
  }
  Add(scan.options, app);
  return app;
}

std::string Parser::Help(const LineScan& scan) {
  const std::string call =
      absl::StrCat("quorumctl", scan.verb->path.empty() ? "" : " ", scan.verb->path);
  prints_help_ = true;
  CLI::App* const app = AddVerb(scan);
  if (scan.given.count("--help") == 0) {
    app->description(scan.verb->Summary());
    app->footer(absl::StrCat(call, " VERB --help shows examples, ", call, " --help all options."));
  } else {
    // The details follow the options, so that the first screen shows how to call the verb.
    const std::string& whole = scan.verb->help;
    const size_t end = whole.find("\n\n", whole.find("\nExamples:\n"));
    const std::string details = end == std::string::npos ? "" : whole.substr(end + 2) + "\n\n";
    app->description(whole.substr(0, end));
    // CLI11 would repeat the global options in the help of every verb.
    if (app == &app_) {
      Add(globals_, app);
      app->footer(details + kExitCodesHelp);
    } else {
      app->set_help_flag("-h,--help", "Print this help");
      app->footer(details + "quorumctl --help lists the exit codes, and the options of all verbs.");
    }
  }
  CLI::Formatter formatter;
  // Refilled paragraphs would destroy the examples and tables.
  formatter.enable_description_formatting(false);
  formatter.enable_footer_formatting(false);
  formatter.column_width(24);
  formatter.long_option_alignment_ratio(0.25F);
  formatter.right_column_width(76);
  formatter.label("POSITIONALS", "Positionals");
  formatter.label("SUBCOMMAND", "VERB");
  const std::string help = formatter.make_help(app, "Usage: " + call, CLI::AppFormatMode::Normal);
  return absl::StrReplaceAll(app == &app_ ? WithTaskHeadings(help) : help, {{"\n\n\n", "\n\n"}});
}

std::string Parser::StoreValues(const LineScan& scan) {
  Add(globals_, &app_);
  AddVerb(scan);
  CLI11_PARSE(*this, scan);
  return "";
}

std::string Parser::exit(const CLI::ParseError& error) const {
  if (dynamic_cast<const CLI::ExtrasError*>(&error) == nullptr) return error.what();
  // CLI11's own message would show the markers.
  std::string why = "the command does not take";
  for (const std::string& word : app_.remaining(/*recurse=*/true)) {
    if (word != "--") absl::StrAppend(&why, " \"", text::Shown(Unmarked(word)), "\"");
  }
  return why;
}

std::string Parser::TakeConnection() {
  line_.bootstrap = *ParseBootstrap(kBootstrapDefault);
  const bool needs_cluster = line_.command->NeedsCluster();
  const absl::StatusOr<Connection> connection = needs_cluster
                                                    ? ChooseConnection(line_.globals.given)
                                                    : ConnectionOfFlags(line_.globals.given);
  if (!connection.ok()) return std::string(connection.status().message());
  if (!connection->bootstrap.empty()) line_.bootstrap = *ParseBootstrap(connection->bootstrap);
  if (needs_cluster) {
    line_.credentials = connection->credentials;
    line_.direct = connection->direct;
  }
  return Utf8Fault(connection->bootstrap);
}

std::string Parser::CheckLine() {
  Globals& globals = line_.globals;
  if (globals.given.count("--timeout") > 0) globals.timeout = line_.timeout;
  if (output_ == "json") globals.format = Format::kJson;
  if (output_ == "json-text") globals.format = Format::kJsonText;
  if (output_ == "raw") globals.format = Format::kRaw;
  if (output_ == "prometheus") globals.format = Format::kPrometheus;
  if (globals.format == Format::kPrometheus && !line_.command->HasPrometheusOutput()) {
    return "-o prometheus works only with lag";
  }
  if (std::string fault = line_.command->Check(globals); !fault.empty()) return fault;
  if (std::string fault = TakeConnection(); !fault.empty()) return fault;
  if (globals.format != Format::kRaw || line_.command->HasRawOutput()) return "";
  return "-o raw works only with tail, read, consume, table, get, put, list and topic list; use -o "
         "json";
}

ExitCode Parser::UsageError(const std::string& why, const std::string& verb) {
  const std::string advice =
      absl::StrCat("quorumctl ", verb, verb.empty() ? "" : " ", "--help shows examples");
  streams_.err << FailureText("invalid command line", why, advice, streams_.err_has_colour);
  return ExitCode::kUsage;
}

ExitCode Parser::UnknownVerb(const LineScan& scan) {
  const VerbNode& group = *scan.verb;
  const std::string why = absl::StrCat("there is no verb \"", group.path,
                                       group.path.empty() ? "" : " ", scan.arguments[0], "\"; ");
  if (const VerbNode* nearest = NearestVerb(group, scan.arguments[0])) {
    return UsageError(absl::StrCat(why, "did you mean \"", nearest->path, "\"?"), nearest->path);
  }
  const auto name = [](std::string* out, const VerbNode* child) { out->append(child->name); };
  return UsageError(why + "there are " + absl::StrJoin(group.Listed(), ", ", name), group.path);
}

std::expected<CommandLine, ExitCode> Parser::Parse(const std::vector<std::string>& words) {
  LineScan scan(globals_, words);
  const bool no_verb = scan.command == nullptr && scan.awaiting == nullptr;
  if (scan.command == nullptr && !scan.arguments.empty()) return std::unexpected(UnknownVerb(scan));
  const std::string remedy =
      scan.option_in_command.empty()
          ? "if it is an argument, put \"--\" before the first argument"
          : "put \"--\" before the command, and quorumctl's options before that";
  if (!scan.false_help.empty()) {
    return std::unexpected(UsageError(
        absl::StrCat("\"", scan.false_help, "\" is ambiguous here; ", remedy), scan.verb->path));
  }
  if (scan.given.count("--version") > 0) {
    streams_.out << "quorumctl " << kVersion << " (commit " << BuildCommit() << ")\n";
    return std::unexpected(ExitCode::kDone);
  }
  if (no_verb || scan.given.count("--help") > 0) {
    streams_.out << Help(scan);
    return std::unexpected(ExitCode::kDone);
  }
  if (!scan.option_in_command.empty()) {
    streams_.err << "warning: \"" << text::Shown(scan.option_in_command)
                 << "\" is read as an option of quorumctl, not of the command; " << remedy << "\n";
  }
  // Without a verb this fails, because the last option lacks its value.
  std::string fault = StoreValues(scan);
  line_.verb = scan.verb->path;
  line_.command = std::move(scan.command);
  line_.globals.given = scan.given;
  for (const auto& [name, value] : scan.given) {
    const Option* option = scan.Find(name);
    const std::string warning = option != nullptr && option->warn ? option->warn(value) : "";
    if (!warning.empty()) streams_.err << "warning: " << MessageLine(warning) << "\n";
  }
  if (fault.empty()) fault = CheckLine();
  if (!fault.empty()) return std::unexpected(UsageError(fault, scan.verb->path));
  return std::move(line_);
}

// The user is still typing this line, so its errors do not matter.
CommandLine Parser::Complete(std::vector<std::string> words) {
  const std::string typed = words.empty() ? "" : words.back();
  if (!words.empty()) words.pop_back();
  const LineScan scan(globals_, words);
  line_.command = MakeSuggestions(scan, typed);
  line_.globals.given = scan.given;
  line_.completes = true;
  TakeConnection();
  return std::move(line_);
}

}  // namespace

std::expected<CommandLine, ExitCode> ParseCommandLine(const std::vector<std::string>& words,
                                                      Streams& streams) {
  Parser parser(streams);
  if (words.empty() || words.front() != kSuggestVerb) return parser.Parse(words);
  return parser.Complete({words.begin() + 1, words.end()});
}

}  // namespace quorum::client::quorumctl
