// ClusterIdentity: tells the nodes of a client's own cluster from those of any other, by their
// answers to DescribeCluster (docs/client-contract.md, "Choosing a node").
//
// An address may lead to another cluster: behind a tunnel, or after a node was replaced. The
// cluster id does not show that, because installations often share the default id.
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "quorum/v1/admin.pb.h"

namespace quorum::client {

class ClusterIdentity {
 public:
  // kUnknown: this response lacks the cluster metadata, or all that were passed to Note did.
  enum class Match { kSame, kOther, kUnknown };

  Match Compare(const v1::DescribeClusterResponse& answer) const;
  // Records a response from the client's own cluster. One without metadata changes nothing.
  void Note(const v1::DescribeClusterResponse& answer);
  bool known() const { return founding_number_.has_value() || !nodes_.empty(); }

 private:
  std::string cluster_id_;
  // A random id that the cluster generates at bootstrap. Older clusters have none.
  std::optional<uint32_t> founding_number_;
  // Node id and directory id, from the latest response, because all nodes may be replaced in time.
  std::set<std::pair<int32_t, std::string>> nodes_;
};

}  // namespace quorum::client
