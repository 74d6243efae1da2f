#include "service/server/node/node_gate.h"

#include <cstddef>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "service/access/jwt.h"
#include "service/access/key_set.h"
#include "service/server/process/log_output.h"

namespace quorum::server {

std::shared_ptr<transport::Gate> MakeGate(const Front::Parts& parts) {
  NodeSecurity* const security = parts.security;
  if (security == nullptr) return nullptr;
  const transport::SecurityConfig& config = security->config();
  auto gate = std::make_shared<transport::Gate>(
      transport::GateParts{config, parts.node.node, parts.catalog.Access(), parts.clock,
                           [security] { return security->Validities(); }, LogAuditLine});
  if (config.jwt_keys_file.empty()) return gate;
  const access::JwtClaims claims{config.jwt_issuer, config.jwt_audience};
  // A node whose file is faulty from the start refuses each JWT for its key.
  gate->state().SetJwts(std::make_shared<const access::JwtVerifier>(access::KeySet(), claims));
  security->WatchJwtKeys([weak = std::weak_ptr(gate), claims](const std::string& text) {
    absl::StatusOr<access::KeySet> keys = access::KeySet::Parse(text);
    if (!keys.ok()) return keys.status();
    if (const std::shared_ptr<transport::Gate> open = weak.lock()) {
      open->state().SetJwts(std::make_shared<const access::JwtVerifier>(*std::move(keys), claims));
    }
    return absl::OkStatus();
  });
  return gate;
}

void AddCounts(const transport::Gate& gate, CredentialStats* stats) {
  const transport::GateState& state = gate.state();
  for (size_t i = 0; i < state.decisions.size(); ++i) {
    stats->decisions[Name(static_cast<transport::Decision>(i))] = state.decisions.at(i).load();
  }
  stats->refusals = state.refused_credentials.Reasons(state.clock.Now());
  stats->plaintext_calls = {{"node", state.plaintext_of_nodes.load()},
                            {"client", state.plaintext_of_clients.load()}};
}

}  // namespace quorum::server
