// PeerNames decides whether a certificate identifies a node of the cluster (--peer-names).
//
// An entry is a URI or a DNS name. With `{id}` it binds a certificate to one node id, in decimal
// without leading zeros. Without `{id}` it matches every node. Names are compared as bytes. So `*`
// is no wildcard, and the common name is ignored, and no DNS lookup is made.
//
// Thread: plain values.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/tls/names.h"

namespace quorum::tls {

// urn:quorum:CLUSTER:node:ID and urn:quorum:CLUSTER:nodes, with the cluster id percent-encoded.
std::string NodeUri(absl::string_view cluster_id, NodeId node);
std::string SharedNodeUri(absl::string_view cluster_id);

class PeerNames {
 public:
  // Matches no certificate.
  PeerNames() = default;
  // The two kinds of URI above.
  static PeerNames DefaultOf(absl::string_view cluster_id);
  // Reads entries that are separated by commas.
  static absl::StatusOr<PeerNames> Parse(absl::string_view list);

  // Returns nothing if these are not the names of a node.
  std::optional<AllowedNodeIds> Match(const Names& names) const;

  // Lists the names that match a node, for an error message. 0 means a node without an id yet,
  // which only entries without `{id}` match.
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
