#include "client/quorumctl/cli/exit_code.h"

namespace quorum::client::quorumctl {

ExitCode ExitCodeOf(CallKind kind, const Error& error) {
  if (error.origin == Error::Origin::kNotSent) return ExitCode::kUnreachable;
  // A change is repeated only after a certain refusal, and a read has no effect.
  if (IsDenial(error)) {
    const bool open = kind == CallKind::kIdempotent && error.earlier_unproven;
    return open ? ExitCode::kUnknown : ExitCode::kDenied;
  }
  if (kind != CallKind::kRead) {
    if (MayHaveHappened(error)) return ExitCode::kUnknown;
    return error.code == google::rpc::NOT_FOUND ? ExitCode::kNotFound : ExitCode::kRefused;
  }
  const bool ours = error.origin == Error::Origin::kServer;
  if (ours && error.code == google::rpc::NOT_FOUND) return ExitCode::kNotFound;
  // These are retried, but if they last, the cause is a fault and not a missing node.
  if (error.code == google::rpc::INTERNAL || error.code == google::rpc::UNKNOWN ||
      error.reason == v1::ERROR_REASON_REQUEST_TIMED_OUT ||
      error.reason == v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID) {
    return ExitCode::kFailed;
  }
  return RetryPolicy::MayRepeat(kind, error) ? ExitCode::kUnreachable : ExitCode::kFailed;
}

ExitCode ExitCodeOf(const AppendOutcome& outcome) {
  if (std::holds_alternative<Committed>(outcome)) return ExitCode::kDone;
  if (std::holds_alternative<Unknown>(outcome)) return ExitCode::kUnknown;
  const Error& error = std::get<Refused>(outcome).error;
  if (IsDenial(error)) return ExitCode::kDenied;
  if (error.code == google::rpc::NOT_FOUND) return ExitCode::kNotFound;
  const bool unsent = error.origin == Error::Origin::kNotSent;
  return unsent && error.code == google::rpc::UNAVAILABLE ? ExitCode::kUnreachable
                                                          : ExitCode::kRefused;
}

}  // namespace quorum::client::quorumctl
