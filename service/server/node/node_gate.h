// Connects the gate of a node with TLS to the node's catalog, keys, certificates and log.
//
// Thread: any. MakeGate may block on the JWKS file.

#pragma once

#include <memory>

#include "service/server/health/credential_stats.h"
#include "service/server/node/front.h"
#include "service/transport/gate/gate.h"

namespace quorum::server {

// Returns null for a node without TLS.
std::shared_ptr<transport::Gate> MakeGate(const Front::Parts& parts);

void AddCounts(const transport::Gate& gate, CredentialStats* stats);

}  // namespace quorum::server
