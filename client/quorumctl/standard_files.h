// The standard files of the process: no output of quorumctl is lost without a message.
//
// Thread: the main thread.

#pragma once

#include "client/quorumctl/session.h"
#include "service/base/text/checked_output.h"

namespace quorum::client::quorumctl {

// Lets each read or write of a standard file that cannot work fail with an error. Call it before
// any file is opened.
void PrepareStandardFiles();

// Flushes the output, and returns the exit code of a command that has ended with `code`.
// Explains a failed write, except to a pipe whose reader has ended.
int FinishOutput(int code, text::CheckedOutput* output, const Streams& streams);

}  // namespace quorum::client::quorumctl
