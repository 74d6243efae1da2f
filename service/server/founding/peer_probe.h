// Asks a node whether it has ever joined its cluster. The answer stands on the page /metrics,
// because
// nodes of release 0.1.0 have it there too.
//
// Thread: any. ProbePeer blocks.

#pragma once

#include <string>

#include "service/base/net/address.h"
#include "service/server/founding/rule.h"

namespace quorum::server {

// A node of another cluster counts as silent, because it says nothing about this one.
ProbeResult ParseProbeResult(const std::string& address, const std::string& metrics,
                             const std::string& cluster_id);

// Asks each IP address of the name. One node that has joined the cluster outweighs all others.
ProbeResult ProbePeer(const Address& address, const std::string& cluster_id);

}  // namespace quorum::server
