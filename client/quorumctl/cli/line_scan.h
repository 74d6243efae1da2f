// LineScan: finds the verb (subcommand) of a command line, and which of its words are values. The
// line may be incomplete, because shell completion uses the same scan.
//
// CLI11 cannot do this part, because it alters values: it splits "[a,b]" in two, ends a verb at
// "++", and takes the word after "--key=" as the key. Records are arbitrary bytes. So the scan puts
// a marker byte before each value, which makes it a plain word, and each option removes one marker.
//
// Thread: the main thread.

#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/quorumctl/cli/options.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {

class LineScan {
 public:
  // `global_options` must outlive the scan.
  LineScan(const Options& global_options, const std::vector<std::string>& words);

  // The option of the verb or of the program with this long or short name, or null.
  const Option* Find(const std::string& name) const;

  const Options& globals;
  // The deepest node of the subcommand tree that the words name.
  const VerbNode* verb = &VerbAt("");
  // Null and empty if `verb` is a group.
  std::unique_ptr<Command> command;
  Options options;
  // The words after the verb that belong to no option.
  std::vector<std::string> arguments;
  // See Globals::given.
  std::map<std::string, std::string> given;
  // The option whose value would be the next word, or null.
  const Option* awaiting = nullptr;
  // The first option after the argument COMMAND has begun. It may be meant for that command.
  std::string option_in_command;
  // A word that looks like a request for help or the version, but is probably data. Exit code 0
  // would tell a script that its work is done.
  std::string false_help;
  // The words for CLI11, with a marker byte before each value.
  std::vector<std::string> marked;

 private:
  // These three return the position of the value in the word, or npos.
  size_t ReadLongOption(const std::string& word);
  size_t ReadShortOptions(const std::string& word);
  size_t ReadVerbOrArgument(const std::string& word);
  bool HasEveryArgument() const;
  bool IsInCommand() const;
};

// A value of LineScan::marked as the user typed it.
std::string Unmarked(const std::string& value);

}  // namespace quorum::client::quorumctl
