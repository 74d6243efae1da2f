// Definitions: declares the verbs and options of quorumctl to CLI11, and turns each parsed verb
// into its command.
//
// Thread: one at a time.

#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "client/bootstrap.h"
#include "client/quorumctl/cli/command_line.h"
#include "client/quorumctl/cli/verb_tree.h"

namespace quorum::client::quorumctl {

// The variables that CLI11 fills in. Validators have checked the texts before they are converted.
struct Words {
  std::string bootstrap = kBootstrapDefault;
  std::string timeout = "30s";
  std::string output = "table";
  std::string target;
  std::string from = "earliest";
  std::string key;
  std::string key_separator;
  std::string input = "lines";
  std::string null_marker;
  std::string producer;
  std::string watch;
  std::string since;
  std::string until;
  std::string path;
  std::string base;
  std::string name;
  std::string assignment;
  std::string into;
  std::string http;
  std::string role;
  std::string write_rate;
  std::string read_rate;
  std::string duration;
  std::string size;
  std::string kill_after = "5s";
  std::string give_up_after;
  std::string hold;
  LeadCommand lead;
  // For options whose values are taken from WordsRead.
  std::string unread;
  std::vector<std::string> config;
  std::vector<std::string> nodes;
  std::vector<std::string> values;
  std::vector<std::string> headers;
  std::vector<std::string> directories;
  uint32_t partitions = 0;
  uint32_t replicas = 0;
  uint64_t topic_id = 0;
  uint32_t batch = 1;
  uint32_t keep = 0;
  uint32_t calls = 0;
  uint32_t writers = 0;
  uint32_t port = 0;
  int32_t days = 365;
  int64_t max_records = 0;
  int64_t last = 0;
  int64_t expected_offset = 0;
  int64_t before = 0;
  int64_t min_offset = 0;
  int64_t last_epoch = 0;
  int64_t producer_id = 0;
  int32_t producer_epoch = 0;
  int32_t node = 0;
  // Apart from `node`, because CLI11 stores a variable of the environment for every verb.
  int32_t own_node = 0;
  bool internal = false;
  bool tombstone = false;
  bool verbose = false;
  bool summary = false;
  bool until_end = false;
  bool follow = false;
  bool print_epoch = false;
  bool print_headers = false;
  bool stale_ok = false;
  bool preferred = false;
  bool all = false;
  bool linearizable = false;
  bool replace = false;
  bool wait = false;
  bool no_wait = false;
  bool dry_run = false;
  bool cancel = false;
  bool reduce = false;
  bool lost = false;
  bool if_running = false;
  bool renew = false;
  bool prune = false;
  bool prune_tokens = false;
};

// A command, or the reason why these words do not make one.
using MadeCommand = std::variant<Command, std::string>;

class Definitions {
 public:
  Definitions();

  CLI::App& app() { return app_; }
  Words& words() { return words_; }

  // The command of the verb that was parsed. CHECKs that there is one.
  MadeCommand Make() const;

  // The same definitions as plain values.
  VerbHelp Tree() const;

 private:
  using MakeCommand = MadeCommand (*)(const Words&, const CLI::App& verb);

  void DefineTopicVerbs();
  void DefineAppend();
  void AddLineOptions(CLI::App* append);
  void DefineReading();
  void DefineClusterVerbs();
  void DefineHelpers();
  void DefineCleanup(CLI::App* topic);
  void DefineUpkeep(CLI::App* cluster);
  void DefineVoterChanges(CLI::App* quorum);
  void DefineNodeVerbs();
  void DefineResize(CLI::App* cluster);
  void DefineLead();
  void DefineSnapshots();
  void DefineBackups();
  void DefineRecovery();
  void DefineConnection();
  void DefineDiagnosis();
  void DefineCerts();
  void DefineAccess();
  void DefineQuotas();
  void DefineContexts();
  // Adds a verb below `parent`. `make` turns it into a command.
  CLI::App* AddVerb(CLI::App* parent, const std::string& name, const char* help, MakeCommand make);
  CLI::Option* AddName(CLI::App* verb, const std::string& help);
  CLI::Option* AddPartition(CLI::App* verb);
  CLI::Option* AddTarget(CLI::App* verb);
  CLI::Option* AddConfig(CLI::App* verb);
  CLI::Option* AddTopicId(CLI::App* verb);
  CLI::Option* AddSince(CLI::App* verb, const std::string& help);
  CLI::Option* AddPath(CLI::App* verb, const std::string& name, const std::string& help);
  // Adds the options that `tail` and `read` share.
  void AddReadingOptions(CLI::App* verb);

  Words words_;
  CLI::App app_;
  std::vector<std::pair<CLI::App*, MakeCommand>> verbs_;
};

// Empty if the user did not give the value.
template <typename T>
std::optional<T> Given(T value) {
  if (value == T{}) return std::nullopt;
  return value;
}

}  // namespace quorum::client::quorumctl
