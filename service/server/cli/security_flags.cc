#include "service/server/cli/security_flags.h"

#include <gflags/gflags.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "service/base/net/address.h"
#include "service/base/tls/peer_names.h"
#include "service/rpc/security_config.h"
#include "service/server/cli/flag_values.h"
#include "service/server/cli/flag_variables.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

using transport::AccessMode;
using transport::SecurityConfig;
using transport::TlsMode;

// Such a flag suggests a protection that the node would not have.
std::optional<FatalError> RefuseFlagsOfTls() {
  if (!gflags::GetCommandLineFlagInfoOrDie("tls_dir").is_default) {
    return ConfigError(kBadFlag, "--tls-dir is empty. Leave it out to serve without TLS.");
  }
  for (const char* flag :
       {"peer_listen_address", "peer_advertised_address", "peer_names", "client_tls_dir",
        "client_certificates", "jwt_keys_file", "jwt_kube_api", "jwt_issuer", "jwt_audience",
        "access", "tls_mode", "connection_age_ms", "handshakes_per_second"}) {
    if (gflags::GetCommandLineFlagInfoOrDie(flag).is_default) continue;
    return ConfigError(kBadFlag, absl::StrCat(DashedName(flag), " needs --tls-dir."));
  }
  return std::nullopt;
}

TlsMode TlsModeOfFlag() {
  for (const TlsMode mode : {TlsMode::kAccept, TlsMode::kDial, TlsMode::kPeers}) {
    if (FLAGS_tls_mode == Name(mode)) return mode;
  }
  return TlsMode::kAll;
}

std::optional<FatalError> ReadJwtFlags(ServeConfig* config, SecurityConfig* security) {
  const bool from_kube = !FLAGS_jwt_kube_api.empty();
  if (from_kube && !FLAGS_jwt_keys_file.empty()) {
    return ConfigError(kBadFlag, "--jwt-keys-file and --jwt-kube-api exclude each other.");
  }
  const bool has_keys = from_kube || !FLAGS_jwt_keys_file.empty();
  if (FLAGS_jwt_issuer.empty() == has_keys || FLAGS_jwt_audience.empty() == has_keys) {
    return ConfigError(kBadFlag,
                       absl::StrCat(from_kube ? "--jwt-kube-api" : "--jwt-keys-file",
                                    ", --jwt-issuer and --jwt-audience need each other."));
  }
  if (from_kube) {
    config->kube_keys = {*ParseHttpsUrl(FLAGS_jwt_kube_api), FLAGS_kube_account_dir,
                         FLAGS_jwt_issuer, FLAGS_jwt_audience};
    return std::nullopt;
  }
  security->jwt_keys_file = FLAGS_jwt_keys_file;
  security->jwt_issuer = FLAGS_jwt_issuer;
  security->jwt_audience = FLAGS_jwt_audience;
  return std::nullopt;
}

std::optional<FatalError> CheckSecurityModes(const SecurityConfig& security) {
  if (security.client_certificates_required && security.TakesPlaintextOfClients()) {
    return ConfigError(kBadConfig,
                       "--client-certificates=required needs --tls-mode=all, because a client "
                       "without a certificate could use plaintext instead.");
  }
  if (security.TakesPlaintextOfNodes() && security.access == AccessMode::kEnforce) {
    return ConfigError(kBadConfig,
                       absl::StrCat("--tls-mode=", Name(security.tls_mode),
                                    " needs --access=audit, because everybody may still act as a "
                                    "node in this mode."));
  }
  return std::nullopt;
}

bool SharePort(const std::string& first, const std::string& second) {
  const std::optional<Address> a = ParseAddress(first);
  const std::optional<Address> b = ParseAddress(second);
  return a.has_value() && b.has_value() && a->port == b->port &&
         (a->host == b->host || a->IsWildcard() || b->IsWildcard());
}

std::optional<FatalError> CheckPeerPort(const ServeConfig& config, const SecurityConfig& security) {
  const std::string& listen = security.peer_listen_address;
  if (listen.empty()) {
    return ConfigError(kBadFlag,
                       "--tls-dir needs --peer-listen-address, the port for other nodes.");
  }
  for (const auto& [flag, other] : {std::pair{"--listen-address", config.listen_address},
                                    std::pair{"--http-address", config.http_address}}) {
    if (!SharePort(listen, other)) continue;
    return ConfigError(kBadConfig, absl::StrCat("--peer-listen-address and ", flag,
                                                " have the same port. Give one of them another."));
  }
  const std::string& peer =
      security.peer_advertised_address.empty() ? listen : security.peer_advertised_address;
  if (SharePort(peer, config.advertised_address)) {
    return ConfigError(kBadConfig, absl::StrCat("Both ports are advertised as ", peer,
                                                ". Give --peer-advertised-address another port."));
  }
  return std::nullopt;
}

}  // namespace

std::optional<FatalError> ReadSecurityFlags(ServeConfig* config) {
  config->security.reset();
  config->kube_keys.reset();
  if (FLAGS_tls_dir.empty()) return RefuseFlagsOfTls();
  SecurityConfig security;
  security.tls_dir = FLAGS_tls_dir;
  security.client_tls_dir = FLAGS_client_tls_dir;
  security.peer_listen_address = FLAGS_peer_listen_address;
  const std::optional<Address> advertised = ParsePodAddress(FLAGS_peer_advertised_address);
  security.peer_advertised_address = advertised.has_value() ? advertised->ToString() : "";
  security.peer_names = FLAGS_peer_names.empty() ? tls::PeerNames::DefaultOf(config->cluster_id)
                                                 : *tls::PeerNames::Parse(FLAGS_peer_names);
  security.client_certificates_required = FLAGS_client_certificates == "required";
  security.access = FLAGS_access == "audit" ? AccessMode::kAudit : AccessMode::kEnforce;
  security.tls_mode = TlsModeOfFlag();
  security.connection_age = std::chrono::milliseconds(FLAGS_connection_age_ms);
  security.handshakes_per_second = static_cast<uint32_t>(FLAGS_handshakes_per_second);
  if (auto error = CheckPeerPort(*config, security)) return error;
  if (auto error = ReadJwtFlags(config, &security)) return error;
  if (auto error = CheckSecurityModes(security)) return error;
  config->security = std::move(security);
  return std::nullopt;
}

}  // namespace quorum::server
