// The standard files of the process: no output of quorumctl is lost without a message.
//
// Thread: the main thread.

#pragma once

#include <string>
#include <vector>

#include "client/quorumctl/cli/session.h"
#include "service/base/text/checked_output.h"

namespace quorum::client::quorumctl {

// Lets each read or write of a standard file that cannot work fail with an error. Call it before
// any file is opened.
void PrepareStandardFiles();

// Turns gRPC's log off, unless the user has set GRPC_VERBOSITY. Its lines only repeat errors that
// quorumctl explains better. Call it before gRPC starts.
void SilenceGrpc();

// The environment as NAME=VALUE, without the variable that SilenceGrpc has added. On any thread.
std::vector<std::string> InheritedVariables();

// Flushes the output, and returns the exit code of a command that has ended with `code`.
// Explains a failed write, except to a pipe whose reader has ended.
int FinishOutput(int code, text::CheckedOutput* output, const Streams& streams);

}  // namespace quorum::client::quorumctl
