// AppendFlow appends one batch to one partition. It ends with exactly one of three outcomes:
//
//   committed  the batch is in the log
//   refused    the batch is not in the log, and never will be
//   unknown    the batch may be in the log, or may still be written to it
//
// RoutedCall finds the leader. This class appends the batch if the leader is on this node, and
// forwards it otherwise.
//
// A batch with a producer stamp is sent again after an attempt whose outcome is unknown: the leader
// recognizes the batch, so the log never holds it twice. If that later attempt is refused, the
// first one may still have written the batch. So the client is told "unknown" then, and not
// "refused".
//
// Lifecycle: StartAppend makes one, which lives until `done` has run. Thread: as RoutedCall.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>
#include <memory>

#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/entry_forwarder.h"
#include "service/frontend/write/append_request.h"

namespace quorum::frontend {

// Has one of `committed`, `refused` and `unknown`, and no other field.
using AppendOutcome = v1::AppendBatchResponse::Partition;

using AppendForwarder = EntryForwarder<v1::AppendBatchRequest, v1::AppendBatchResponse>;
using AppendFlowDone = std::function<void(const AppendOutcome&)>;

// `parts`, and the request that `entry` points into, must live until `done` has run. `done` may
// run before this returns. The entries of one AppendBatch share the forwarder; it is null for a
// single append.
void StartAppend(ClientParts& parts, const AppendEntry& entry, const CallOptions& options,
                 std::shared_ptr<AppendForwarder> forwarder, AppendFlowDone done);

}  // namespace quorum::frontend
