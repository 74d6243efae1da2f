#include "client/quorumctl/cli/standard_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <string>

#include "absl/status/status.h"
#include "client/quorumctl/cli/messages.h"

namespace quorum::client::quorumctl {
namespace {

// putenv keeps the pointer, so the address tells this variable from one of the user.
char silent_grpc[] = "GRPC_VERBOSITY=NONE";

}  // namespace

void PrepareStandardFiles() {
  for (const int file : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    // A connection to a node would get the number of a closed file, and then the output. The file
    // that takes the number instead is open in the wrong direction, so each use of it fails.
    if (fcntl(file, F_GETFD) < 0) open("/dev/null", file == STDIN_FILENO ? O_WRONLY : O_RDONLY);
  }
  // At the limit of `ulimit -f`, the signal would end the process without a message.
  std::signal(SIGXFSZ, SIG_IGN);
}

void SilenceGrpc() {
  if (std::getenv("GRPC_VERBOSITY") == nullptr) putenv(silent_grpc);
}

std::vector<std::string> InheritedVariables() {
  std::vector<std::string> variables;
  for (char** one = environ; *one != nullptr; ++one) {
    if (*one != silent_grpc) variables.emplace_back(*one);
  }
  return variables;
}

int FinishOutput(int code, text::CheckedOutput* output, const Streams& streams) {
  const absl::Status status = output->Finish();
  if (status.ok()) return code;
  streams.err << FailureText(
      "the output is incomplete", std::string(status.message()),
      "free some space, or write elsewhere; an append or a change is not rolled back",
      streams.err_has_colour);
  // The other codes tell a script what has happened to its records, which matters more.
  const bool keeps_code = code != static_cast<int>(ExitCode::kDone) &&
                          code != static_cast<int>(ExitCode::kUnhealthy) &&
                          code != static_cast<int>(ExitCode::kIncomplete);
  return keeps_code ? code : static_cast<int>(ExitCode::kFailed);
}

}  // namespace quorum::client::quorumctl
