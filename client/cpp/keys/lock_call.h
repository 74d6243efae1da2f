// StartLockCall: one call of KeyService.Lock, with the client's retries.
//
// Thread: any. The result arrives on the event loop's.

#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "base/time.h"
#include "client/cpp/calls/call_flow.h"
#include "client/cpp/keys/key_calls.h"
#include "client/error.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client {

struct LockAnswer {
  // An answer with `lost` is an error that satisfies IsLockLost. Its `earlier_unproven` is true if
  // the call was sent more than once.
  Result<v1::LockResponse> result;
  // With `held`: the time until which the caller may act.
  MonoTime lease_end;
};

struct LockCallOptions {
  CallOptions call;
  // The time for one node.
  Duration attempt_time;
  // As in CallSettings.
  std::function<bool()> may_repeat = nullptr;
  // Set for a caller that waits for the lock: the time at which it began.
  std::optional<MonoTime> waits_since = {};
};

// Sets the topic and the partition of the request. The flow belongs to the event loop's thread.
std::shared_ptr<CallFlow> StartLockCall(const KeyCalls& calls, v1::LockRequest request,
                                        LockCallOptions options,
                                        std::function<void(LockAnswer)> done);

}  // namespace quorum::client
