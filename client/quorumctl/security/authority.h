// Authority: the CA of `quorumctl certs`, in memory. All keys are P-256.
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/tls/openssl.h"

namespace quorum::client::quorumctl {

// The lifetime of a certificate that all nodes share, which nothing renews on Kubernetes.
inline constexpr int32_t kSharedCertificateDays = 3650;

// PEM text. The key is PKCS#8, which the clients in all five languages can read.
struct KeyPair {
  std::string certificate;
  std::string key;
};

// The subject of a certificate.
struct Holder {
  // The name of a client. Empty: a node.
  std::string client = {};
  // The node id; 0 for a certificate that all nodes share.
  int32_t node = 0;
  // The DNS names and IP addresses of a node. Empty: those of the certificate that is renewed.
  std::vector<std::string> hosts = {};
};

// The holder's directory and common name: "node-1", "nodes", or the name of the client.
std::string HolderName(const Holder& holder);

class Authority {
 public:
  // Creates a CA that is valid for ten years. Its certificate has the cluster id in a URI SAN.
  static KeyPair Make(const std::string& cluster_id);

  // Loads a CA. `pair.certificate` may be a bundle, as during a CA rotation; the certificate that
  // matches the key is used.
  static absl::StatusOr<Authority> Of(const KeyPair& pair);

  // Empty for a CA that another program has made.
  const std::string& cluster_id() const { return cluster_id_; }

  // The certificate expires after `days`, at the latest with the CA. A node needs cluster_id().
  KeyPair Issue(const Holder& holder, int32_t days) const;

 private:
  Authority() = default;

  tls::OwnedX509 certificate_;
  tls::OwnedKey key_;
  std::string cluster_id_;
};

}  // namespace quorum::client::quorumctl
