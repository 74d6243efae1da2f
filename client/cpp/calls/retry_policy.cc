#include "client/cpp/calls/retry_policy.h"

#include <algorithm>
#include <utility>

namespace quorum::client {
namespace {

// With less time left, a read is not attempted again.
constexpr Duration kReadTimeMin = std::chrono::milliseconds(5);

bool IsTransient(CallKind kind, v1::ErrorReason reason) {
  switch (reason) {
    case v1::ERROR_REASON_NOT_LEADER:
    case v1::ERROR_REASON_LEADER_NOT_AVAILABLE:
    case v1::ERROR_REASON_THROTTLED:
    case v1::ERROR_REASON_STORAGE_FULL:
    case v1::ERROR_REASON_SHUTTING_DOWN:
    case v1::ERROR_REASON_CREDENTIAL_EXPIRED:
    case v1::ERROR_REASON_REPLICA_BEHIND:
    case v1::ERROR_REASON_STORAGE_FAILED:
    case v1::ERROR_REASON_WRONG_PORT:
    case v1::ERROR_REASON_MEMBER_EXPIRED:
    // The address leads to another cluster, but the next one may not.
    case v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID:
      return true;
    case v1::ERROR_REASON_COMMIT_UNKNOWN:
    case v1::ERROR_REASON_REQUEST_TIMED_OUT:
    case v1::ERROR_REASON_INTERNAL:
      // The call may have been executed.
      return kind != CallKind::kChange;
    case v1::ERROR_REASON_PARTITION_CREATING:
      // A new partition is created within moments, and nothing was changed.
      return kind == CallKind::kChange;
    default:
      // Protobuf enums are open: a newer server may send a reason that this client does not know.
      // The caller has to judge it.
      return false;
  }
}

// An HTTP/2 proxy resets a stream with INTERNAL, or ends it without a status, which is UNKNOWN.
bool IsLostConnection(google::rpc::Code code) {
  return code == google::rpc::UNAVAILABLE || code == google::rpc::DEADLINE_EXCEEDED ||
         code == google::rpc::CANCELLED || code == google::rpc::INTERNAL ||
         code == google::rpc::UNKNOWN;
}

bool PointsAtLeader(const Error& error) {
  if (error.reason != v1::ERROR_REASON_NOT_LEADER) return false;
  const LeaderHint hint = error.leader();
  return hint.node.has_value() || !hint.address.empty();
}

}  // namespace

bool RetryPolicy::MayRepeat(CallKind kind, const Error& error) {
  if (error.origin == Error::Origin::kNotSent) return true;
  // No retry can settle this outcome (commit.proto).
  if (error.Detail("final") == "true") return false;
  if (error.origin == Error::Origin::kServer) return IsTransient(kind, error.reason);
  return kind != CallKind::kChange && IsLostConnection(error.code);
}

std::optional<Duration> RetryPolicy::AfterFailure(const Error& error, Duration left) {
  if (!MayRepeat(kind_, error) || left <= TimeMin()) return std::nullopt;
  if (PointsAtLeader(error) && hint_hops_ < settings_.hint_hops_max) {
    ++hint_hops_;
    return Duration(0);
  }
  hint_hops_ = 0;
  // The wait takes at most half of the remaining time, so that there is time for the last attempt.
  const Duration backoff = std::min(Backoff(), left / 2);
  if (!error.retry_delay.has_value()) return backoff;
  if (*error.retry_delay >= left) return std::nullopt;
  return std::max(backoff, *error.retry_delay);
}

std::optional<Duration> RetryPolicy::AfterNewToken(Duration left) {
  if (std::exchange(tried_new_token_, true) || left <= TimeMin()) return std::nullopt;
  return std::min(Backoff(), left / 2);
}

Duration RetryPolicy::TimeMin() const {
  return kind_ == CallKind::kRead ? kReadTimeMin : settings_.write_time_min;
}

void RetryPolicy::Reset() {
  tried_new_token_ = false;
  failures_ = 0;
  hint_hops_ = 0;
}

Duration RetryPolicy::Backoff() {
  Duration step = settings_.backoff_first;
  for (int i = 0; i < failures_ && step < settings_.backoff_max; ++i) step *= 2;
  step = std::min(step, settings_.backoff_max);
  ++failures_;
  return prng_.Between(step / 2, step);
}

}  // namespace quorum::client
