#include "client/quorumctl/cli/definitions.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/help.h"
#include "client/quorumctl/cli/marked_words.h"
#include "client/quorumctl/cli/topic_settings.h"
#include "client/version.h"
#include "service/base/check.h"
#include "service/base/stamp/commit.h"

namespace quorum::client::quorumctl {
namespace {

// Newer versions of CLI11 list the global options among those of each verb.
template <typename App>
auto OwnOptionsOf(App& app) {
  auto options = app.get_options();
  if (app.get_parent() == nullptr) return options;
  for (const CLI::Option* global : app.get_parent()->get_options()) {
    options.erase(std::remove(options.begin(), options.end(), global), options.end());
  }
  return options;
}

// A verb's description also holds examples. Lists of verbs show only its first line.
class Formatter : public CLI::Formatter {
 public:
  // CLI11 2.4 writes a default as " [30s] ", and CLI11 2.1 as "=30s". The help is "=30s" with both.
  std::string make_option_opts(const CLI::Option* option) const override {
    const std::string value = option->get_default_str();
    return absl::StrReplaceAll(CLI::Formatter::make_option_opts(option),
                               {{absl::StrCat(" [", value, "] "), absl::StrCat("=", value)}});
  }

  // From 2.5 on, CLI11 refills all texts, which destroys examples and tables. It also has other
  // headings and columns. The help has one layout with all versions.
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    const std::string usage(absl::StripAsciiWhitespace(make_usage(app, std::move(name))));
    const std::string lists =
        absl::StrCat(make_positionals(app), OptionLists(*app), make_subcommands(app, mode));
    const std::string footer = app->get_footer();
    return absl::StrCat(app->get_description(), "\nUsage: ", absl::StripPrefix(usage, "Usage: "),
                        "\n",
                        absl::StrReplaceAll(lists, {{"\nPOSITIONALS:\n", "\nPositionals:\n"},
                                                    {"\nOPTIONS:\n", "\nOptions:\n"},
                                                    {"\nSUBCOMMANDS:\n", "\nSubcommands:\n"}}),
                        "\n", footer, footer.empty() ? "" : "\n");
  }

  std::string make_option(const CLI::Option* option, bool is_positional) const override {
    const std::string left =
        absl::StrCat("  ", make_option_name(option, is_positional), make_option_opts(option));
    const std::string indent = "\n" + std::string(get_column_width(), ' ');
    const std::string gap =
        left.size() < get_column_width() ? indent.substr(left.size() + 1) : indent;
    return absl::StrCat(left, gap, absl::StrReplaceAll(make_option_desc(option), {{"\n", indent}}),
                        "\n");
  }

  std::string make_subcommand(const CLI::App* sub) const override {
    const std::string text = sub->get_description();
    return absl::StrCat("  ", sub->get_name(), std::string(14 - sub->get_name().size(), ' '),
                        text.substr(0, text.find('\n')), "\n");
  }

 private:
  std::string OptionLists(const CLI::App& app) const {
    std::string lists;
    for (const std::string& group : app.get_groups()) {
      std::vector<const CLI::Option*> listed;
      for (const CLI::Option* option : OwnOptionsOf(app)) {
        if (option->get_group() == group && option->nonpositional()) listed.push_back(option);
      }
      if (!group.empty() && !listed.empty()) lists += make_group(group, false, listed);
    }
    return lists;
  }
};

std::string FirstLine(const std::string& text) { return text.substr(0, text.find('\n')); }

// The values that the help of the option lists: "{table,json}".
std::vector<std::string> ChoicesOf(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  const size_t begin = type.find('{');
  if (begin == std::string::npos || type.back() != '}') return {};
  return CLI::detail::split(type.substr(begin + 1, type.size() - begin - 2), ',');
}

VerbHelp TreeOf(const CLI::App& app) {
  VerbHelp verb;
  verb.name = app.get_name();
  verb.help = FirstLine(app.get_description());
  for (const CLI::App* child : app.get_subcommands({})) verb.verbs.push_back(TreeOf(*child));
  for (const CLI::Option* option : OwnOptionsOf(app)) {
    if (option->get_positional()) {
      const std::vector<std::string>& names = option->get_lnames();
      verb.argument_options.push_back(names.empty() ? "" : absl::StrCat("--", names.front()));
    }
    if (option->get_lnames().empty()) {
      if (!verb.argument.empty()) continue;
      verb.argument = option->get_name(/*positional=*/true);
      verb.argument_choices = ChoicesOf(*option);
      continue;
    }
    OptionHelp help;
    help.name = absl::StrCat("--", option->get_lnames().front());
    if (!option->get_snames().empty()) {
      help.short_name = absl::StrCat("-", option->get_snames().front());
    }
    help.help = option->get_description();
    help.takes_value = option->get_expected_min() > 0;
    help.value_is_optional = !help.takes_value && option->get_expected_max() > 0;
    help.choices = ChoicesOf(*option);
    verb.options.push_back(std::move(help));
  }
  return verb;
}

// Before its checks, each option removes the mark of its value, and the case of a keyword.
void PrepareValues(CLI::App* app) {
  for (CLI::App* child : app->get_subcommands({})) PrepareValues(child);
  for (CLI::Option* option : OwnOptionsOf(*app)) {
    if (option->get_expected_max() == 0) continue;
    const bool keyword = !ChoicesOf(*option).empty();
    const auto prepare = [keyword](std::string& value) {
      value = Unmarked(value);
      if (keyword) absl::AsciiStrToLower(&value);
      return std::string();
    };
    option->transform(CLI::Validator(prepare, ""));
  }
}

}  // namespace

Definitions::Definitions() : app_(kHelp, "quorumctl") {
  app_.formatter(std::make_shared<Formatter>());
  app_.footer(kExitCodesHelp);
  app_.set_version_flag("--version",
                        absl::StrCat("quorumctl ", kVersion, " (commit ", BuildCommit(), ")"),
                        "Print the version");
  app_.require_subcommand(1);
  app_.add_option("--bootstrap", words_.bootstrap, "Some nodes of the cluster: HOST:PORT,...")
      ->envname("QUORUM_BOOTSTRAP")
      ->capture_default_str();
  app_.add_option("--timeout", words_.timeout,
                  "How long to try: 30s, 500ms, 1m. "
                  "If not given at a prompt, only 1.5s while no node can be reached")
      ->check(Checks(ParseTimeout, "a time of 1ms to 24h, such as 30s"))
      ->capture_default_str();
  app_.add_option("-o,--output", words_.output,
                  "table for people, json for scripts, json-text for JSON with readable keys and "
                  "values, raw for bare values or names")
      ->check(CLI::IsMember({"table", "json", "json-text", "raw"}))
      ->capture_default_str();
  DefineConnection();
  DefineTopicVerbs();
  DefineAppend();
  DefineReading();
  DefineLead();
  DefineSnapshots();
  DefineBackups();
  DefineRecovery();
  DefineClusterVerbs();
  DefineDiagnosis();
  DefineCerts();
  DefineAccess();
  DefineQuotas();
  DefineContexts();
  DefineHelpers();
  PrepareValues(&app_);
}

MadeCommand Definitions::Make() const {
  for (const auto& [verb, make] : verbs_) {
    if (verb->parsed()) return make(words_, *verb);
  }
  CHECK(false) << "CLI11 takes no line without a verb";
  return std::string();
}

VerbHelp Definitions::Tree() const { return TreeOf(app_); }

CLI::App* Definitions::AddVerb(CLI::App* parent, const std::string& name, const char* help,
                               MakeCommand make) {
  CLI::App* verb = parent->add_subcommand(name, help);
  verb->fallthrough();
  if (make != nullptr) {
    verbs_.emplace_back(verb, make);
  } else {
    verb->require_subcommand(1);
  }
  return verb;
}

CLI::Option* Definitions::AddName(CLI::App* verb, const std::string& help) {
  return verb->add_option("TOPIC", words_.target, help)->required();
}

CLI::Option* Definitions::AddPartition(CLI::App* verb) {
  // CLI11 2.4 throws when the name of an argument has a colon.
  return verb->add_option("PARTITION", words_.target, "The partition, such as orders:0")
      ->required()
      ->check(Checks(PartitionName::Parse, "TOPIC:PARTITION, such as orders:0"));
}

CLI::Option* Definitions::AddTarget(CLI::App* verb) {
  return verb->add_option("TOPIC|PARTITION", words_.target, "A partition, or all of a topic")
      ->check(Checks(ParseTarget, "TOPIC or TOPIC:PARTITION, such as orders:0"));
}

void Definitions::DefineTopicVerbs() {
  CLI::App* topic = AddVerb(&app_, "topic", kTopicHelp, nullptr);
  CLI::App* create = AddVerb(
      topic, "create", kTopicCreateHelp, [](const Words& words, const CLI::App&) -> MadeCommand {
        return TopicCreate{words.target, Given(words.partitions), Given(words.replicas),
                           SettingsFrom(words.config)};
      });
  create->add_option("NAME", words_.target, "The new topic's name")->required();
  create->add_option("--partitions", words_.partitions, "Number of partitions; default 1")
      ->check(InRange(1, 10000));
  create
      ->add_option(
          "--replicas", words_.replicas,
          "Replicas of each partition; default 3, or the number of nodes if that is smaller")
      ->check(InRange(1, 1000));
  AddConfig(create);
  CLI::App* apply = AddVerb(topic, "apply", kTopicApplyHelp,
                            [](const Words& words, const CLI::App&) -> MadeCommand {
                              return TopicApply{words.path, words.dry_run, Given(words.replicas)};
                            });
  AddPath(apply, "FILE", "The topics as JSON; - is standard input");
  apply->add_option("--default-replicas", words_.replicas, "For new topics without \"replicas\"")
      ->check(InRange(1, 1000));
  apply->add_flag("--dry-run", words_.dry_run, "Show the changes, and do not make them");
  CLI::App* remove = AddVerb(topic, "delete", kTopicDeleteHelp,
                             [](const Words& words, const CLI::App&) -> MadeCommand {
                               return TopicDelete{words.target, Given(words.topic_id)};
                             });
  AddName(remove, "The topic's name");
  remove->add_option("--id", words_.topic_id, "Delete it only if it has this topic id")
      ->check(InRange(uint64_t{1}, std::numeric_limits<uint64_t>::max()));
  CLI::App* list = AddVerb(
      topic, "list", kTopicListHelp,
      [](const Words& words, const CLI::App&) -> MadeCommand { return TopicList{words.internal}; });
  list->add_flag("--internal", words_.internal, "List the topics of the system too");
  CLI::App* describe = AddVerb(topic, "describe", kTopicDescribeHelp,
                               [](const Words& words, const CLI::App&) -> MadeCommand {
                                 return TopicDescribe{words.target};
                               });
  AddName(describe, "The topic's name");
  DefineCleanup(topic);
}

void Definitions::DefineClusterVerbs() {
  CLI::App* quorum = AddVerb(&app_, "quorum", kQuorumHelp, nullptr);
  CLI::App* describe = AddVerb(quorum, "describe", kQuorumDescribeHelp,
                               [](const Words& words, const CLI::App&) -> MadeCommand {
                                 return QuorumDescribe{*ParseTarget(words.target), words.stale_ok};
                               });
  AddTarget(describe)->required();
  describe->add_flag("--stale-ok", words_.stale_ok,
                     "Accept the view of any node, which may be old");
  DefineVoterChanges(quorum);
  DefineNodeVerbs();
  CLI::App* cluster = AddVerb(&app_, "cluster", kClusterHelp, nullptr);
  AddVerb(cluster, "describe", kClusterDescribeHelp,
          [](const Words&, const CLI::App&) -> MadeCommand { return ClusterDescribe{}; });
  DefineResize(cluster);
  DefineUpkeep(cluster);
  CLI::App* elect =
      AddVerb(&app_, "elect", kElectHelp, [](const Words& words, const CLI::App&) -> MadeCommand {
        if (words.all) return ElectAll{};
        if (words.target.empty()) {
          return "elect needs a partition, a topic or --all";
        }
        const Target target = *ParseTarget(words.target);
        if (!target.partition.has_value()) {
          if (words.node != 0) return "--to needs a partition";
          return ElectAll{target.topic};
        }
        Elect command{{target.topic, *target.partition}, std::nullopt};
        if (words.node != 0) command.node = NodeId(words.node);
        return command;
      });
  CLI::Option* target = AddTarget(elect);
  CLI::Option* to = elect->add_option("--to", words_.node, "The voter that should lead")
                        ->check(InRange(1, std::numeric_limits<int32_t>::max()));
  elect
      ->add_flag("--preferred", words_.preferred,
                 "The first replica of the assignment should lead (default)")
      ->excludes(to);
  elect->add_flag("--all", words_.all, "All partitions of all topics")
      ->excludes(to)
      ->excludes(target);
}

void Definitions::DefineHelpers() {
  CLI::App* status =
      AddVerb(&app_, "status", kStatusHelp, [](const Words& words, const CLI::App&) -> MadeCommand {
        Status command;
        command.topic = Given(words.target);
        if (!words.watch.empty()) command.watch = ParseTimeout(words.watch);
        return command;
      });
  status->add_option("TOPIC", words_.target, "Only this topic");
  // An empty interval, as from an unset variable of a script, means no repetition.
  const auto interval = [](const std::string& text) {
    return text.empty() ? std::optional<Duration>(Duration::zero()) : ParseTimeout(text);
  };
  status
      ->add_option("--watch", words_.watch, "Repeat the output every 2s, or at the given interval")
      ->expected(0, 1)
      ->default_str("2s")
      ->check(Checks(interval, "a time of 1ms to 24h, such as 2s"));
  CLI::App* completion = AddVerb(
      &app_, "completion", kCompletionHelp,
      [](const Words& words, const CLI::App&) -> MadeCommand { return Completion{words.target}; });
  completion->add_option("SHELL", words_.target, "bash or zsh")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh"}));
}

}  // namespace quorum::client::quorumctl
