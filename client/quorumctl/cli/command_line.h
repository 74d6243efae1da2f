// Parses the command line of quorumctl, and checks it as far as that is possible without a cluster.
//
// Thread: the main thread.

#pragma once

#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "client/credentials.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {

struct CommandLine {
  std::string verb;
  std::unique_ptr<Command> command;
  Globals globals;
  // That of --timeout, or the default.
  Duration timeout = {};
  std::vector<std::string> bootstrap;
  // Both are empty for a verb that needs no cluster.
  CredentialOptions credentials;
  bool direct = false;
  // True if a shell waits for completions.
  bool completes = false;
};

// Reads the words after the program's name. After it has printed help, the version or a usage
// error, the result is the exit code.
std::expected<CommandLine, ExitCode> ParseCommandLine(const std::vector<std::string>& words,
                                                      Streams& streams);

}  // namespace quorum::client::quorumctl
