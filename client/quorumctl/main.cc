// The program quorumctl.

#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "client/quorumctl/cli/quorumctl.h"
#include "client/quorumctl/cli/standard_files.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "service/base/text/byte_source.h"
#include "service/base/text/checked_output.h"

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

}  // namespace

int main(int argc, char** argv) {
  quorum::client::quorumctl::PrepareStandardFiles();
  quorum::client::quorumctl::EndOnSignalsAsFirstProcess();
  quorum::client::quorumctl::SilenceGrpc();
  std::ios::sync_with_stdio(false);
  quorum::text::CheckedOutput output(STDOUT_FILENO);
  std::ostream out(&output);
  quorum::client::quorumctl::Streams streams{std::cin, out, std::cerr};
  quorum::text::DescriptorSource input(STDIN_FILENO);
  streams.in_source = &input;
  streams.err_is_terminal = isatty(STDERR_FILENO) == 1;
  streams.in_is_terminal = isatty(STDIN_FILENO) == 1;
  streams.out_is_terminal = isatty(STDOUT_FILENO) == 1;
  streams.out_has_colour = HasColour(STDOUT_FILENO);
  streams.err_has_colour = HasColour(STDERR_FILENO);
  streams.typed = IsTyped();
  winsize size = {};
  if (streams.out_is_terminal && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0) {
    streams.out_rows = size.ws_row;
  }
  const int code = RunQuorumctl(std::vector<std::string>(argv + 1, argv + argc), streams);
  return FinishOutput(code, &output, streams);
}
