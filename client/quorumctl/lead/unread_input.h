// Finds out whether the standard input of this process carries data, without reading any.
//
// An open pipe alone proves nothing, because cron, ssh and supervisors give one to each program.
//
// Thread: any.

#pragma once

namespace quorum::client::quorumctl {

// True if bytes wait in the pipe, socket or file.
bool HasUnreadInput();

// True if the input is the standard output of another process, as in a shell's pipeline. That
// process may write only much later. False if /proc does not show it.
bool IsInputOfPipeline();

}  // namespace quorum::client::quorumctl
