// ConsumeContext is what the parts of one Consume stream share. They change their own state in
// their completions, and then call `wake`. The stream looks at all of them afterwards, and only
// then destroys any.
//
// Thread: the call's poller.

#pragma once

#include <grpcpp/support/status.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>

#include "base/time.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/consume/consume_tokens.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/inner_calls.h"

namespace quorum::frontend {

// The limit of one inner unary call.
inline constexpr Duration kConsumeAttemptMax = std::chrono::seconds(5);

struct ConsumeContext {
  MonoTime Now() const { return parts.clock.Now(); }
  // Only while the stream looks at its parts: asks for another look at that time.
  void WakeAt(MonoTime due) { alarm = std::min(alarm, due); }
  void End(const grpc::Status& status) {
    if (!end.has_value()) end = status;
    wake();
  }
  // The pause before an inner call is repeated.
  Duration RetryPause() const {
    return std::min<Duration>(timeout / 20, std::chrono::milliseconds(200));
  }

  ClientParts& parts;
  InnerCalls& calls;
  const std::function<void()> wake;
  const v1::ConsumeRequest first;
  const ConsumeTokens tokens{first.topic(), first.group()};
  // Without its claims, which the partitions know.
  Resume resume = {};
  // The client lacks the newest token.
  bool is_token_due = true;
  // The group's lead.timeout.ms.
  Duration timeout = {};
  // No further batch may be sent.
  bool is_leaving = false;
  // The bytes of the records that all feeds hold.
  size_t buffered_bytes = 0;
  // The next response, without its batches.
  v1::ConsumeResponse response = {};
  // The stream ends after that response.
  std::optional<grpc::Status> end = std::nullopt;
  MonoTime alarm = kNever;
};

// Why a part makes no progress, although it may at any moment.
struct Obstacle {
  void Note(const grpc::Status& why, MonoTime now) {
    since = std::min(since, now);
    status = why;
  }

  MonoTime since = kNever;
  grpc::Status status;
};

}  // namespace quorum::frontend
