// The command line: one verb, its positional arguments, and flags. The parser returns its
// errors, so that each one leads to exit code 2 and one line.
//
//   quorumd VERB [ARGUMENT...] [--name=value | --name value | --name | --noname]...
//
// A '-' in a flag's name is the same as '_'. `--flagfile=PATH` reads flags from a file
// (flag_file.h). If a flag is set several times, the last setting counts. For a flag that
// repeats, all settings of the last place count: a flag file, or the command line. Without a verb,
// `serve` is run.
//
// The parser looks into the data directory if a flag file has a doubtful value.
//
// Thread: main's, before any other is started.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/fatal_error.h"
#include "service/server/cli/flags.h"

namespace quorum::server {

struct CommandLine {
  std::string verb = "serve";
  bool verb_given = false;
  // The words after the verb that are not flags.
  std::vector<std::string> arguments;
  // If one of these is true, nothing after it was read.
  bool help = false;
  bool version = false;
  // Settings that were accepted, but are probably mistakes.
  std::vector<std::string> warnings;
};

// Sets the given flags in `flags`, up to the first error.
// Returns USAGE for a malformed command line, BAD_FLAG for a value that a flag does not accept.
FatalOr<CommandLine> ParseCommandLine(const std::vector<std::string>& arguments, Flags* flags);

}  // namespace quorum::server
