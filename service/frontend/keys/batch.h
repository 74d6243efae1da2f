// Serves KeyService.Batch. Each operation is a call of its own (service/rpc/carried_call.h), so
// this file knows no rule of a Get or a write.
//
// Guarantees:
//   1. All operations start at once, or none does. Only in the second case does the stream's status
//      say "refused".
//   2. Each operation gets one result. It waits for no other operation, except as in 3.
//   3. A client that does not read makes the node hold about 2 MiB of large values. A further large
//      value is dropped, and its Get runs once more when the earlier ones have made room.
//   4. Unread results take at most half of the readers' memory, so they cannot starve single calls.
//      Open batches have memory of their own, so slow readers cannot starve small operations.
//   5. When either memory runs out, each batch whose client has not taken its message within a
//      second is cancelled.
//
// Thread: the call's poller.

#pragma once

#include "service/frontend/routing/client_parts.h"
#include "service/rpc/dispatch/memory_budget.h"
#include "service/rpc/dispatch/request_reader.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {

// What the batches of a node share. It outlives their calls.
struct BatchParts {
  ClientParts& parts;
  // Each is half as large as the readers' share. `results` counts in the node's budget too.
  MemoryBudget requests{parts.limits.memory_max / 2};
  MemoryBudget results{parts.limits.memory_max / 2};
};

void ServeBatch(BatchParts& shared, ServerCall& call, const RequestReader& reader);

}  // namespace quorum::frontend
