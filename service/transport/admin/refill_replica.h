// RefillReplica passes an operator's command to a quarantined replica. The call goes to the node
// that the request names, and not to the leader.
//
// Thread: any. `done` runs exactly once, perhaps before the function returns.

#pragma once

#include <functional>

#include "grpcpp/support/status.h"
#include "quorum/v1/admin.pb.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// `request` must live until `done` has run.
void RefillReplica(ClientParts& parts, const v1::RefillReplicaRequest& request,
                   const CallOptions& options, std::function<void(const grpc::Status&)> done);

}  // namespace quorum::transport
