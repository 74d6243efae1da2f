// The exit codes of quorumctl. Scripts rely on them, so they never change. `quorumctl --help` lists
// them.
//
// Thread: any.

#pragma once

#include "client/append_outcome.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/error.h"

namespace quorum::client::quorumctl {

enum class ExitCode : int {
  // Done; for appends: committed.
  kDone = 0,
  // Any failure that has no code of its own.
  kFailed = 1,
  // The command line is wrong; nothing was sent.
  kUsage = 2,
  // The topic, partition or replica does not exist; nothing was changed.
  kNotFound = 3,
  // No node could be reached, so nothing was sent; or a read got no answer in time.
  kUnreachable = 4,
  // The append or the change was not done and never will be.
  kRefused = 5,
  // The append or the change may have been done.
  kUnknown = 6,
  // The caller is not authenticated, or the ACL denies the call. The append or the change was not
  // done.
  kDenied = 7,
  // A condition of put or delete was false; nothing was changed.
  kConditionFailed = 8,
  // For status: a partition has no leader. For doctor and lag: it has found a problem.
  kUnhealthy = 10,
  // For doctor: it has found no problem, but could not make all checks.
  kIncomplete = 11,
};

// The exit code for a failed call of this kind. Not for appends.
ExitCode ExitCodeOf(CallKind kind, const Error& error);

// The exit code of an append.
ExitCode ExitCodeOf(const AppendOutcome& outcome);

}  // namespace quorum::client::quorumctl
