// KubeTrust: the signing keys and issuers of Kubernetes that a node trusts, and the file
// `kube_keys` of the data directory, which keeps them for a start without the apiserver.
//
// The file holds nothing secret. It has a line with a digest, a line with the issuers as JSON, and
// then the key set. The digest covers the rest, because a flipped bit makes an RSA key weak. It
// also covers the apiserver's address and CA, so that a volume brings no keys into another cluster.
//
// Thread: a plain value. LoadKubeTrust and SaveKubeTrust block.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/fatal_error.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

struct KubeTrust {
  // The kubelet renews each token within a day, and the pod must then read it.
  static constexpr int64_t kFormerIssuerMs = int64_t{48} * 3'600'000;

  // Adds the issuers that Kubernetes names now. All others become former ones, and are dropped
  // kFormerIssuerMs later. Does nothing if `current` is empty.
  void NoteIssuers(const std::set<std::string>& current, int64_t now_ms);

  bool operator==(const KubeTrust&) const = default;

  // The text of a JWKS; empty if there is none.
  std::string key_set;
  // The result of ReadKubeAuthority when that was fetched.
  std::string authority;
  // Each with the Unix time at which it became a former issuer, or with 0.
  std::map<std::string, int64_t> issuers;
};

// The CA certificates of the apiserver; empty if they cannot be read.
std::string ReadKubeAuthority(const KubeKeysConfig& config);

// The result is empty if the file is missing. It is also empty, with a warning in the log, if the
// file is corrupt or was saved for another apiserver.
KubeTrust LoadKubeTrust(const std::string& data_dir, const KubeKeysConfig& config);

// A failure removes the old file, which may hold a retired key.
std::optional<FatalError> SaveKubeTrust(const std::string& data_dir, const KubeKeysConfig& config,
                                        const KubeTrust& trust);

}  // namespace quorum::server
