// Asks a node whether it has ever joined its cluster. It scrapes the node's /metrics, which needs
// no credentials.
//
// Thread: any. ProbePeer blocks.

#pragma once

#include <string>

#include "base/net/address.h"
#include "service/server/founding/rule.h"

namespace quorum::server {

// A node of another cluster counts as no response (kSilent), because it says nothing about this
// one.
ProbeResult ParseProbeResult(const std::string& address, const std::string& metrics,
                             const std::string& cluster_id);

// Probes each IP address that the host name resolves to. Returns kJoined if any of them has joined.
ProbeResult ProbePeer(const Address& address, const std::string& cluster_id);

}  // namespace quorum::server
