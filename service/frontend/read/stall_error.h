// How a Tail tells its client that a replica cannot vouch for being current (shard::Stall).
//
// Thread: pure functions.

#pragma once

#include <google/rpc/error_details.pb.h>
#include <google/rpc/status.pb.h>

#include "service/rpc/call_error.h"
#include "service/shard/api/client_calls.h"

namespace quorum::transport {

// The field `stalled` of a progress message.
google::rpc::ErrorInfo StallInfo(shard::Stall stall);

// The error that ends the stream. Its reason is LEADER_NOT_AVAILABLE for every cause, because the
// clients of all releases answer that reason by trying another node.
CallError StallError(shard::Stall stall);

// Whether StallError has made the status.
bool IsStallError(const google::rpc::Status& status);

}  // namespace quorum::transport
