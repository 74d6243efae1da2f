// DescribeCluster describes the cluster as the controller sees it, because only the controller
// knows which nodes are alive. If the call may not be forwarded, or if the controller does not
// answer soon, it describes the cluster from this node's own catalog.
//
// Thread: any. `done` runs exactly once, perhaps before the function returns.

#pragma once

#include <functional>

#include "quorum/v1/admin.pb.h"
#include "service/base/time.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// Fills `response`, which must live until `done` has run.
void DescribeCluster(ClientParts& parts, bool may_forward, MonoTime deadline,
                     v1::DescribeClusterResponse* response, std::function<void()> done);

}  // namespace quorum::transport
