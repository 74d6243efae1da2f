// RetryPolicy: decides whether a failed attempt is repeated, and after how long. Pure: the caller
// tells it how much time is left, and it reads no clock.
//
// The kind of a call tells what a repetition could do, and so when it is allowed:
//   kRead        changes nothing. Repeated also after lost connections and after time-outs of one
//                attempt.
//   kChange      an administrative change. Repeated only if certainly nothing was changed.
//   kIdempotent  an append with a producer id and a sequence number, which the log takes only once,
//                or the request for a producer id. Repeated also after unknown outcomes.
// In each kind, only errors are retried that may disappear later or at another node
// (docs/client-contract.md, "Retries").
//
// Thread: a plain value of one call.

#pragma once

#include <optional>

#include "base/prng.h"
#include "base/time.h"
#include "client/error.h"

namespace quorum::client {

enum class CallKind { kRead, kChange, kIdempotent };

struct RetrySettings {
  // The n-th wait in a row is a random time in the upper half of [0, min(first * 2^n, max)].
  Duration backoff_first = std::chrono::milliseconds(20);
  Duration backoff_max = std::chrono::seconds(1);
  // How many leader hints in a row are followed without a wait. Two nodes with old information may
  // name each other, so the next hint waits like any other failure.
  int hint_hops_max = 2;
  // An append or a change is not sent if less time than this is left until its deadline. The answer
  // would probably come too late, and the outcome would be unknown instead of a certain refusal.
  Duration write_time_min = std::chrono::milliseconds(200);
};

class RetryPolicy {
 public:
  RetryPolicy(CallKind kind, const RetrySettings& settings, Prng prng)
      : kind_(kind), settings_(settings), prng_(prng) {}

  // Returns the wait before the next attempt, given the time `left` until the call's deadline. The
  // wait is always less than `left`. Empty: give up.
  std::optional<Duration> AfterFailure(const Error& error, Duration left);

  // The same after UNAUTHENTICATED, if the token was read again. That is worth only one attempt.
  std::optional<Duration> AfterNewToken(Duration left);

  // Call this after an attempt that has worked for a while, such as a stream that delivered
  // records. The next failure then counts as the first one.
  void Reset();

  // True if another attempt is allowed and could help. Does not look at the time that is left.
  static bool MayRepeat(CallKind kind, const Error& error);

 private:
  Duration Backoff();
  // With less time left, no attempt is made.
  Duration TimeMin() const;

  const CallKind kind_;
  const RetrySettings settings_;
  Prng prng_;
  int failures_ = 0;
  int hint_hops_ = 0;
  bool tried_new_token_ = false;
};

}  // namespace quorum::client
