// The security flags of a node that has --tls-dir.
//
// Thread: plain values, which do not change while the process runs.

#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <string>

#include "base/time.h"
#include "base/tls/peer_names.h"

namespace quorum {

// The steps of a rolling migration from plaintext to TLS only, in their order.
enum class TlsMode {
  // The client port and the peer port accept TLS and plaintext. The node dials plaintext.
  kAccept,
  // The same, but the node dials TLS.
  kDial,
  // Only clients may still use plaintext.
  kPeers,
  kAll,
};

enum class AccessMode {
  kEnforce,
  // Serves the calls that kEnforce would refuse, and logs them.
  kAudit,
};

// The values of --tls-mode and --access.
inline const char* Name(TlsMode mode) {
  if (mode == TlsMode::kAccept) return "accept";
  if (mode == TlsMode::kDial) return "dial";
  return mode == TlsMode::kPeers ? "peers" : "all";
}
inline const char* Name(AccessMode mode) {
  return mode == AccessMode::kAudit ? "audit" : "enforce";
}

struct SecurityConfig {
  bool DialsTls() const { return tls_mode != TlsMode::kAccept; }
  // If true, a plaintext caller is trusted as a node: on the peer port, and for node-to-node
  // methods on both ports.
  bool AcceptsPlaintextFromNodes() const { return tls_mode < TlsMode::kPeers; }
  bool AcceptsPlaintextFromClients() const { return tls_mode != TlsMode::kAll; }

  std::string tls_dir;
  // Empty: the client port uses `tls_dir` too.
  std::string client_tls_dir;
  // HOST:PORT to which the peer port binds, and at which other nodes reach it.
  std::string peer_listen_address;
  std::string peer_advertised_address;
  tls::PeerNames peer_names;
  bool client_certificates_required = false;
  // All three are empty, or none.
  std::string jwt_keys_file;
  std::set<std::string> jwt_issuers;
  std::string jwt_audience;
  AccessMode access = AccessMode::kEnforce;
  TlsMode tls_mode = TlsMode::kAll;
  // Both only for the client port.
  Duration connection_age = std::chrono::hours(1);
  uint32_t handshakes_per_second = 200;
};

}  // namespace quorum
