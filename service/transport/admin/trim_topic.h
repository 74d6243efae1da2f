// TrimTopic has the leaders of partitions delete their oldest records. Each partition is routed by
// itself. Asking twice is harmless, so an attempt with an unknown outcome is repeated.
//
// Thread: any. `done` runs exactly once.

#pragma once

#include <functional>

#include "quorum/v1/admin.pb.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// Fills `response`. `request` and `response` must live until `done` has run.
void TrimTopic(ClientParts& parts, const v1::TrimTopicRequest& request, const CallOptions& options,
               v1::TrimTopicResponse* response, std::function<void()> done);

}  // namespace quorum::transport
