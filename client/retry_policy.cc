#include "client/retry_policy.h"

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
      return true;
    case v1::ERROR_REASON_REQUEST_TIMED_OUT:
      // The time of one attempt was over before the append reached the log, so it may be sent
      // again. A change may have been made.
      return kind == CallKind::kIdempotent;
    case v1::ERROR_REASON_PARTITION_CREATING:
      // A new partition is created within moments, and nothing was changed.
      return kind == CallKind::kChange;
    case v1::ERROR_REASON_REPLICA_BEHIND:
    case v1::ERROR_REASON_STORAGE_FAILED:
      // This node cannot read the partition; another one can.
      return kind == CallKind::kRead;
    default:
      // Protobuf enums are open: a newer server may send a reason that this client does not know.
      // The caller has to judge it.
      return false;
  }
}

bool IsLostConnection(google::rpc::Code code) {
  return code == google::rpc::UNAVAILABLE || code == google::rpc::DEADLINE_EXCEEDED ||
         code == google::rpc::CANCELLED;
}

// True if the server does not know whether the append got into the log.
bool IsUnknownOutcome(v1::ErrorReason reason) {
  return reason == v1::ERROR_REASON_COMMIT_UNKNOWN || reason == v1::ERROR_REASON_INTERNAL;
}

bool PointsAtLeader(const Error& error) {
  if (error.reason != v1::ERROR_REASON_NOT_LEADER) return false;
  const LeaderHint hint = error.leader();
  return hint.node.has_value() || !hint.address.empty();
}

}  // namespace

bool RetryPolicy::MayRepeat(CallKind kind, const Error& error) {
  switch (error.origin) {
    case Error::Origin::kNotSent:
      return true;
    case Error::Origin::kTransport:
      return (kind == CallKind::kRead || kind == CallKind::kIdempotent) &&
             IsLostConnection(error.code);
    case Error::Origin::kServer:
      if (kind == CallKind::kIdempotent && IsUnknownOutcome(error.reason)) return true;
      return IsTransient(kind, error.reason);
  }
  return false;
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
