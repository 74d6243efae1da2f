// Chooses the partition of an Append that names none: the topic's only one, or the one to which
// the keys hash. The append then goes on as if the client had named it, also when it is forwarded.
//
// Thread: any. A completion runs before the function returns, or on a poller.

#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/write/append_request.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// Calls `placed` with `entry` and its partition, or else `failed`. `count` is the request's
// `partition_count`. The request that `entry` points into must live until then.
void PlaceAppend(ClientParts& parts, const CallOptions& options, AppendEntry entry,
                 std::optional<uint32_t> count,
                 std::function<void(const AppendEntry&, const CallOptions&)> placed,
                 std::function<void(CallError)> failed);

}  // namespace quorum::frontend
