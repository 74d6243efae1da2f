// Authority: the CA of `quorumctl certs`, in memory. All keys are P-256.
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "service/base/tls/openssl.h"

namespace quorum::client::quorumctl {

// PEM text. The key is PKCS#8, which all five languages read.
struct KeyPair {
  std::string certificate;
  std::string key;
};

// The owner of a certificate.
struct Holder {
  // The name of a client. Empty: a node.
  std::string client = {};
  // 0: all nodes.
  int32_t node = 0;
  // The DNS names and IP addresses of a node. Empty: those of the certificate that is renewed.
  std::vector<std::string> hosts = {};
};

// The holder's folder and common name: "node-1", "nodes", or the name of the client.
std::string HolderName(const Holder& holder);

class Authority {
 public:
  // Makes a CA for ten years. Its certificate remembers the cluster.
  static KeyPair Make(const std::string& cluster_id);

  // The certificates may be several, as in the change of a CA. That of the key counts.
  static absl::StatusOr<Authority> Of(const KeyPair& pair);

  // Empty for a CA that another program has made.
  const std::string& cluster_id() const { return cluster_id_; }

  // The certificate ends after `days`, or with the CA. A node needs a cluster id.
  KeyPair Issue(const Holder& holder, int32_t days) const;

 private:
  Authority() = default;

  tls::OwnedX509 certificate_;
  tls::OwnedKey key_;
  std::string cluster_id_;
};

}  // namespace quorum::client::quorumctl
