// The errors about the start of a log: for trims, uploads, and partitions that are being restored.
//
// Thread: pure functions.

#pragma once

#include <optional>

#include "service/rpc/call_error.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

CallError Restoring();

// Returns the error for `result.refusal`, or nothing if the leader has refused nothing.
std::optional<CallError> StartRefusalError(const shard::StartResult& result);

}  // namespace quorum::frontend
