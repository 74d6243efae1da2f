// Serves KeyService.Lock, as a client of Get, Put, Delete and AwaitTurn (inner_calls.h). The node
// keeps nothing between two calls, because the ticket has it all.
//
// Guarantees:
//   1. Each acquire writes a new value. So a delayed one cannot revive a hold that has ended.
//   2. A value begins with the hash of its nonce, by which a repeated call finds it.
//   3. `valid_for` ends before the key can expire, even if the clock rates differ by 10 %.
//
// Thread: the call's poller.

#pragma once

#include "quorum/v1/key.pb.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

void ServeLock(const ClientCall<v1::LockRequest, v1::LockResponse>& call);

}  // namespace quorum::frontend
