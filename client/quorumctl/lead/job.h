// Job: the options and messages that `lock` and `lead` share for the command that they run.
//
// Thread: one at a time.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "client/quorumctl/cli/options.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/lead/supervised_command.h"

namespace quorum::client::quorumctl {

// The advice if a process or thread has not started, with this errno, because of a limit. Null for
// any other errno.
const char* LimitAdvice(int error);

struct Job {
  // The program and its arguments.
  std::vector<std::string> words;
  Duration kill_after = Duration(0);
  // Zero means one attempt.
  std::optional<Duration> give_up_after;
  bool passes_input = false;

  // Must follow the verb's own arguments.
  void Declare(Options& options, const std::string& stdin_help);
  // Returns the usage error, or "".
  std::string Check() const { return words.front().empty() ? "the command is empty" : ""; }

  // The command's exit code, but never 0 if its descendants were killed before they had ended.
  static int CodeOf(const SupervisedCommand::End& end) {
    return end.code == 0 && end.killed_descendants ? static_cast<int>(ExitCode::kFailed) : end.code;
  }
  // Explains a failed start, and warns of killed descendants.
  void Report(const Session& session, const std::string& what,
              const SupervisedCommand::End& end) const;
};

}  // namespace quorum::client::quorumctl
