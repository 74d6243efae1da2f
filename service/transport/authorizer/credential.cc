#include "service/transport/authorizer/credential.h"

#include <optional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/access/bearer.h"
#include "service/transport/runtime/principal_header.h"

namespace quorum::transport {
namespace {

using Kind = Credential::Kind;

constexpr char kAuthorizationHeader[] = "authorization";

Credential OnPeerPort(const ServerCall& call, const SecurityConfig& config) {
  const CallOrigin& origin = call.origin();
  if (origin.tls ? !origin.node.has_value() : !config.AcceptsPlaintextFromNodes()) {
    return {Kind::kNotANode,
            "this is the port for nodes, and the caller has no certificate with a name of "
            "--peer-names: clients must call the port of --listen-address"};
  }
  const std::optional<absl::string_view> named = call.Header(kPrincipalHeader);
  if (!named.has_value()) return {origin.tls ? Kind::kNodeCertificate : Kind::kNode};
  if (call.HeaderCount(kPrincipalHeader) > 1 || !access::IsPrincipal(*named)) {
    return {Kind::kNotANode, "the header quorum-principal must name exactly one principal"};
  }
  if (*named == access::kNode) return {Kind::kNode};
  return {Kind::kForwarded, std::string(*named)};
}

Credential OnClientPort(const ServerCall& call, const SecurityConfig& config, Right right) {
  const CallOrigin& origin = call.origin();
  if (call.Header(kPrincipalHeader).has_value()) return {Kind::kWrongPort};
  if (!origin.tls && right == Right::kNode && config.AcceptsPlaintextFromNodes())
    return {Kind::kNode};
  if (const std::optional<absl::string_view> bearer = call.Header(kAuthorizationHeader)) {
    if (!origin.tls) {
      return {
          Kind::kFaulty,
          "the token was sent without TLS, so others may have read it: use TLS and a new token"};
    }
    if (call.HeaderCount(kAuthorizationHeader) > 1) {
      return {Kind::kFaulty, "the call has the header authorization more than once: send one"};
    }
    return {Kind::kBearer, std::string(*bearer)};
  }
  if (!origin.certificate.has_value()) return {Kind::kConnection, access::kAnonymous};
  const tls::Names& names = *origin.certificate;
  const absl::StatusOr<std::string> principal =
      access::PrincipalOfCertificate(names.uris, names.common_names, names.dns_names);
  if (!principal.ok()) return {Kind::kFaulty, std::string(principal.status().message())};
  return {Kind::kConnection, *principal};
}

}  // namespace

Credential Credential::Of(const ServerCall& call, const SecurityConfig& config, Right right) {
  if (call.origin().port == Port::kPeer) return OnPeerPort(call, config);
  return OnClientPort(call, config, right);
}

absl::StatusOr<access::Identity> Credential::Identify(const access::Table* table,
                                                      const access::JwtVerifier* jwts,
                                                      int64_t now_ms) const {
  switch (kind) {
    case Kind::kNode:
    case Kind::kNodeCertificate:
      return access::Identity{access::kNode, std::nullopt};
    case Kind::kForwarded:
      if (table != nullptr) return table->IdentifyForwarded(text, now_ms);
      return access::Identity{text, std::nullopt};
    case Kind::kBearer:
      return access::IdentifyBearer(text, table, jwts, now_ms);
    case Kind::kConnection:
      return access::Identity{text, std::nullopt};
    case Kind::kFaulty:
    case Kind::kNotANode:
    case Kind::kWrongPort:
      break;
  }
  return absl::UnauthenticatedError(text);
}

}  // namespace quorum::transport
