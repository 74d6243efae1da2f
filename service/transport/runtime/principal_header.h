// The header in which a node names the principal of a call to another node. Only the peer port
// trusts it. The client port refuses such a call with WRONG_PORT.
//
// Thread: any.

#pragma once

#include <grpcpp/client_context.h>

#include <string>

#include "absl/strings/string_view.h"
#include "base/access/principal.h"
#include "service/transport/runtime/peer_dialer.h"

namespace quorum::transport {

inline constexpr char kPrincipalHeader[] = "quorum-principal";

// `principal` is empty for the node's own call. Without TLS such a call gets no header, because a
// node in --tls-mode=accept still calls the client ports of the others.
inline void AddPrincipalHeader(absl::string_view principal, grpc::ClientContext* context) {
  if (!principal.empty()) return context->AddMetadata(kPrincipalHeader, std::string(principal));
  if (DialsPeersWithTls()) context->AddMetadata(kPrincipalHeader, access::kNode);
}

}  // namespace quorum::transport
