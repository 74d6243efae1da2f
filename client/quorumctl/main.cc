// The program quorumctl, and its standard files: no output is lost without a message.

#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "base/grpc_version/grpc_log.h"
#include "base/grpc_version/grpc_options.h"
#include "base/text/byte_source.h"
#include "base/text/checked_output.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/quorumctl.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/lead/keeper_spawner.h"

namespace quorum::client::quorumctl {
namespace {

// Follows no-color.org, and TERM for terminals without colour.
bool HasColour(int file) {
  const char* const no_colour = std::getenv("NO_COLOR");
  const char* const terminal = std::getenv("TERM");
  return isatty(file) == 1 && (no_colour == nullptr || *no_colour == '\0') && terminal != nullptr &&
         std::string(terminal) != "dumb";
}

// A script that runs in a terminal passes the terminal on to its commands. But only an interactive
// shell makes a command the foreground of its own session, in another process group than its own.
bool IsTyped() {
  const pid_t parent = getppid();
  return tcgetpgrp(STDERR_FILENO) == getpgrp() && getsid(parent) == getsid(0) &&
         getpgid(parent) != getpgrp();
}

// Lets each read or write of a standard file that cannot work fail with an error. It must run
// before any file is opened.
void PrepareStandardFiles() {
  for (const int file : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    // A connection to a node would get the number of a closed file, and then the output. The file
    // that takes the number instead is open in the wrong direction, so each use of it fails.
    if (fcntl(file, F_GETFD) < 0) open("/dev/null", file == STDIN_FILENO ? O_WRONLY : O_RDONLY);
  }
  // At the limit of `ulimit -f`, the signal would end the process without a message.
  std::signal(SIGXFSZ, SIG_IGN);
}

// Flushes the output, and returns the exit code of a command that has ended with `code`.
// Explains a failed write, except to a pipe whose reader has ended.
int FinishOutput(int code, text::CheckedOutput* output, const Streams& streams) {
  const absl::Status status = output->Finish();
  if (status.ok()) return code;
  streams.err << FailureText(
      "the output is incomplete", std::string(status.message()),
      "free disk space, or write elsewhere; appends and changes are not rolled back",
      streams.err_has_colour);
  // The other codes tell a script what has happened to its records, which matters more.
  const bool keeps_code = code != static_cast<int>(ExitCode::kDone) &&
                          code != static_cast<int>(ExitCode::kUnhealthy) &&
                          code != static_cast<int>(ExitCode::kIncomplete);
  return keeps_code ? code : static_cast<int>(ExitCode::kFailed);
}

// The parser may start threads, so this guess precedes it. A wrong guess costs one idle process.
bool MayBeConsume(const std::vector<std::string>& words) {
  const auto command = std::find(words.begin(), words.end(), "--");
  return std::find(words.begin(), command, "consume") != command;
}

int Main(const std::vector<std::string>& words) {
  PrepareStandardFiles();
  ExitOnSignalsAsPid1();
  std::optional<KeeperSpawner> spawner;
  if (MayBeConsume(words)) spawner.emplace();
  grpc_version::UseSystemResolver();
  // gRPC's log only repeats errors that quorumctl explains better.
  if (std::getenv("GRPC_VERBOSITY") == nullptr) grpc_version::RouteGrpcLog([](const auto&) {});
  std::ios::sync_with_stdio(false);
  text::CheckedOutput output(STDOUT_FILENO);
  std::ostream out(&output);
  Streams streams{std::cin, out, std::cerr};
  text::DescriptorSource input(STDIN_FILENO);
  streams.in_source = &input;
  streams.err_is_terminal = isatty(STDERR_FILENO) == 1;
  streams.in_is_terminal = isatty(STDIN_FILENO) == 1;
  streams.out_is_terminal = isatty(STDOUT_FILENO) == 1;
  streams.out_descriptor = STDOUT_FILENO;
  streams.out_has_colour = HasColour(STDOUT_FILENO);
  streams.err_has_colour = HasColour(STDERR_FILENO);
  streams.typed = IsTyped();
  winsize size = {};
  if (streams.out_is_terminal && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0) {
    streams.out_rows = size.ws_row;
  }
  return FinishOutput(RunQuorumctl(words, streams), &output, streams);
}

}  // namespace
}  // namespace quorum::client::quorumctl

int main(int argc, char** argv) { return quorum::client::quorumctl::Main({argv + 1, argv + argc}); }
