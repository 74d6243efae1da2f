// PeerNames decides whether a certificate is that of a node (--peer-names).
//
// An entry is a URI or a DNS name. With `{id}` it binds a certificate to one node id, in decimal
// without leading zeros. Without `{id}` it fits every node. Names are compared as bytes. So `*` is
// no wildcard, and the common name and DNS play no part.
//
// Thread: plain values.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "service/base/ids.h"
#include "service/base/tls/names.h"

namespace quorum::tls {

// urn:quorum:CLUSTER:node:ID and urn:quorum:CLUSTER:nodes, with the cluster id percent-encoded.
std::string NodeUri(absl::string_view cluster_id, NodeId node);
std::string SharedNodeUri(absl::string_view cluster_id);

class PeerNames {
 public:
  // Takes no certificate for a node's.
  PeerNames() = default;
  // The two kinds of URI above.
  static PeerNames DefaultOf(absl::string_view cluster_id);
  // Reads entries that are separated by commas.
  static absl::StatusOr<PeerNames> Parse(absl::string_view list);

  // Returns nothing if these are not the names of a node.
  std::optional<NodeRight> Match(const Names& names) const;

  // Lists the names that fit a node, for a message. Node 0 has no id yet, so only shared ones fit.
  std::string NamesOf(NodeId node) const;

 private:
  struct Entry {
    // The whole name if there is no `{id}`.
    std::string before_id;
    std::optional<std::string> after_id;
  };

  std::vector<Entry> entries_;
};

}  // namespace quorum::tls
