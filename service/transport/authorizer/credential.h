// Credential is what identifies the caller of one RPC: its port, its certificate and its headers. A
// token is kept, because an open stream is authenticated again when the keys or tokens change.
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "base/access/jwt.h"
#include "base/access/principal.h"
#include "base/access/table.h"
#include "service/rpc/dispatch/rights.h"
#include "service/rpc/security_config.h"
#include "service/rpc/server_call.h"

namespace quorum::transport {

struct Credential {
  enum class Kind {
    // A node that names itself in the header `quorum-principal`, or that uses plaintext.
    kNode,
    // A holder of a node's key who has sent no header, such as `quorumctl --direct`.
    kNodeCertificate,
    // `text` is the principal on whose behalf a node forwards the call.
    kForwarded,
    // `text` is the header `authorization`.
    kBearer,
    // `text` is the principal of the certificate, or `anonymous`.
    kConnection,
    // `text` says what is wrong. kNotANode is a caller of the peer port who is no node.
    kFaulty,
    kNotANode,
    // A node has called the client port.
    kWrongPort,
  };

  // `right` is the one that the method needs.
  static Credential Of(const ServerCall& call, const SecurityConfig& config, Right right);

  bool is_node() const { return kind == Kind::kNode || kind == Kind::kNodeCertificate; }
  // The errors are those of access::IdentifyBearer, and so is the meaning of null.
  absl::StatusOr<access::Identity> Identify(const access::Table* table,
                                            const access::JwtVerifier* jwts, int64_t now_ms) const;

  Kind kind = Kind::kNotANode;
  std::string text = {};
};

}  // namespace quorum::transport
