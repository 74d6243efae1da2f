// The error that a client gets for an append to this node's own replica. RoutedCall::ResultOf says
// what the same result proves, and so whether another attempt is allowed.
//
// Both must be exact about one point: an error promises "refused" only if the batch is not in the
// log and never will be. A client may append a refused batch again, so a wrong promise would put
// records into the log twice.
//
// Thread: any.

#pragma once

#include <google/rpc/status.pb.h>

#include "service/frontend/routing/client_parts.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

// `result` must not be kCommitted.
google::rpc::Status ErrorOf(const ClientParts& parts, const shard::AppendResult& result,
                            bool deadline_passed);

}  // namespace quorum::frontend
