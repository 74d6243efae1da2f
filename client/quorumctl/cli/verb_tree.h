// The tree of quorumctl's verbs and options, as plain values. Help texts, suggestions and shell
// completion are made from it.
//
// Thread: pure functions.

#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace quorum::client::quorumctl {

struct OptionHelp {
  // With the dashes: "--output".
  std::string name;
  // "-o"; empty if there is none.
  std::string short_name;
  std::string help;
  bool takes_value = false;
  // The possible values, if the option has a fixed set of them.
  std::vector<std::string> choices = {};
  // True if it may stand with or without a value. `takes_value` is false then.
  bool value_is_optional = false;
};

// A verb, or the program itself.
struct VerbHelp {
  std::string name;
  // One line.
  std::string help;
  std::vector<VerbHelp> verbs = {};
  std::vector<OptionHelp> options = {};
  // The name of its first argument, as the help shows it: "PARTITION". Empty if it takes none.
  std::string argument = "";
  // The possible values, if the argument has a fixed set of them.
  std::vector<std::string> argument_choices = {};
  // For each kind of argument, the option that can give it too: "--value". Empty if there is none.
  std::vector<std::string> argument_options = {};
};

// The meaning of the words of a command line, which may not be complete.
struct WordsRead {
  // The verb that the words name, or the program if they name none. Points into the tree.
  const VerbHelp* verb = nullptr;
  // "topic create"; empty for the program.
  std::string path;
  // The words after the verb that do not belong to an option.
  std::vector<std::string> arguments;
  // The values of the options by their long names; "" for an option without a value.
  std::map<std::string, std::string> options;
  // The option whose value is the next word; null if there is none.
  const OptionHelp* awaiting = nullptr;
  // For each word, the position at which an argument or the value of an option begins; npos if the
  // word has neither.
  std::vector<size_t> value_starts;
  // The index of the "--" that ends the options, if no argument stands before it.
  std::optional<size_t> end_before_arguments;
  // True if a "--" after the arguments was followed only by options of the program, which count.
  bool options_after_end = false;
};

WordsRead ReadWords(const VerbHelp& program, const std::vector<std::string>& words);

// The option with that long or short name, of the verb or of the program; null if there is none.
const OptionHelp* FindOption(const VerbHelp& program, const VerbHelp& verb,
                             const std::string& name);

// The verbs below the one that was read, each in a line. Shown to a user who has named none of
// them.
std::string Overview(const WordsRead& read);

// The verb that the user most likely meant by `word`, with the words before it: "topic create".
// Empty if no verb is similar.
std::optional<std::string> NearestVerb(const VerbHelp& program, const WordsRead& read,
                                       const std::string& word);

}  // namespace quorum::client::quorumctl
