#include "service/server/cli/security_flags.h"

#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "service/base/net/address.h"
#include "service/base/tls/peer_names.h"
#include "service/rpc/security_config.h"
#include "service/server/cli/flag_values.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

using transport::AccessMode;
using transport::SecurityConfig;

// Such a flag suggests a protection that the node would not have.
std::optional<FatalError> RefuseFlagsOfTls(Flags flags) {
  if (flags.IsGiven("tls_dir")) {
    return ConfigError(kBadFlag, "--tls-dir is empty. Leave it out to serve without TLS.");
  }
  for (const Flag& flag : TlsFlags(&flags)) {
    if (!flags.IsGiven(flag.name)) continue;
    return ConfigError(kBadFlag, absl::StrCat(DashedName(flag.name), " needs --tls-dir."));
  }
  return std::nullopt;
}

std::optional<FatalError> ReadJwtFlags(const Flags& flags, ServeConfig* config,
                                       SecurityConfig* security) {
  const bool from_kube = flags.jwt_kube_api.has_value();
  if (from_kube && !security->jwt_keys_file.empty()) {
    return ConfigError(kBadFlag, "--jwt-keys-file and --jwt-kube-api exclude each other.");
  }
  const bool has_keys = from_kube || !security->jwt_keys_file.empty();
  if (security->jwt_issuer.empty() == has_keys || security->jwt_audience.empty() == has_keys) {
    return ConfigError(kBadFlag,
                       absl::StrCat(from_kube ? "--jwt-kube-api" : "--jwt-keys-file",
                                    ", --jwt-issuer and --jwt-audience need each other."));
  }
  if (from_kube) {
    config->kube_keys = {*flags.jwt_kube_api, flags.kube_account_dir,
                         std::exchange(security->jwt_issuer, ""),
                         std::exchange(security->jwt_audience, "")};
  }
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

std::optional<FatalError> ReadSecurityFlags(const Flags& flags, ServeConfig* config) {
  SecurityConfig security = flags.security;
  if (security.tls_dir.empty()) return RefuseFlagsOfTls(flags);
  security.peer_names = flags.peer_names.empty() ? tls::PeerNames::DefaultOf(config->cluster_id)
                                                 : *tls::PeerNames::Parse(flags.peer_names);
  if (auto error = CheckPeerPort(*config, security)) return error;
  if (auto error = ReadJwtFlags(flags, config, &security)) return error;
  if (auto error = CheckSecurityModes(security)) return error;
  config->security = std::move(security);
  return std::nullopt;
}

}  // namespace quorum::server
