// DrainNode and RemoveNode: the changes of the catalog that concern a whole node.
//
// Thread: any. `done` runs exactly once, perhaps before the function returns. Its response is valid
// only if the status is OK.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>

#include "quorum/v1/admin.pb.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

void DrainNode(ClientParts& parts, const v1::DrainNodeRequest& request, const CallOptions& options,
               std::function<void(const grpc::Status&, v1::DrainNodeResponse)> done);

void RemoveNode(ClientParts& parts, const v1::RemoveNodeRequest& request,
                const CallOptions& options,
                std::function<void(const grpc::Status&, v1::RemoveNodeResponse)> done);

}  // namespace quorum::transport
