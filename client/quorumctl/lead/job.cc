#include "client/quorumctl/lead/job.h"

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/arguments.h"

namespace quorum::client::quorumctl {

const char* LimitAdvice(int error) {
  switch (error) {
    case EAGAIN:
      return "raise the limit of processes and threads: ulimit -u, a unit's TasksMax, or a pod's "
             "pids limit";
    case ENOMEM:
      return "free memory, or raise the limit of memory";
    case EMFILE:
      return "raise the limit of open files: ulimit -n, or a unit's LimitNOFILE";
    case ENFILE:
      return "raise the machine's limit of open files: sysctl fs.file-max";
    default:
      return nullptr;
  }
}

void Job::Declare(Options& options, const std::string& stdin_help) {
  options.Text("COMMAND", &words, "The program and its arguments, after --").Required();
  options.Flag("--stdin", &passes_input, stdin_help);
  options
      .Time("--kill-after", &kill_after,
            "The time from SIGTERM, or from the command's exit, to SIGKILL")
      .Default("5s");
  Option& give_up =
      options.Value("--give-up-after", &give_up_after, ParseTimeoutOrZero,
                    "0 or a time of 1ms to 24h, such as 30s",
                    "Exit after waiting this long for others; 0 tries once; default: wait");
  give_up.type = "DURATION";
}

void Job::Report(const Session& session, const std::string& what,
                 const SupervisedCommand::End& end) const {
  if (end.start_error != 0) {
    const char* const advice = LimitAdvice(end.start_error);
    session.Explain(
        what + ": the command did not start",
        absl::StrCat(words.front(), ": ", std::strerror(end.start_error)),
        advice != nullptr ? advice : "pass an executable; for a shell command, use sh -c '...'");
  } else if (end.killed_descendants) {
    session.Warn(what +
                 ": processes that outlived the command were killed, so their work may be "
                 "incomplete; let the command wait for them, or raise --kill-after");
  }
}

}  // namespace quorum::client::quorumctl
