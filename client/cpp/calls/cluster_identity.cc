#include "client/cpp/calls/cluster_identity.h"

namespace quorum::client {

ClusterIdentity::Match ClusterIdentity::Compare(const v1::DescribeClusterResponse& answer) const {
  if (!known()) return Match::kUnknown;
  if (answer.cluster_id() != cluster_id_) return Match::kOther;
  if (founding_number_.has_value() && answer.has_founding_number()) {
    return answer.founding_number() == *founding_number_ ? Match::kSame : Match::kOther;
  }
  for (const v1::DescribeClusterResponse::Node& node : answer.nodes()) {
    if (nodes_.count({node.node_id(), node.directory_id()}) > 0) return Match::kSame;
  }
  return answer.nodes().empty() ? Match::kUnknown : Match::kOther;
}

void ClusterIdentity::Note(const v1::DescribeClusterResponse& answer) {
  cluster_id_ = answer.cluster_id();
  if (answer.has_founding_number()) founding_number_ = answer.founding_number();
  if (!answer.nodes().empty()) nodes_.clear();
  for (const v1::DescribeClusterResponse::Node& node : answer.nodes()) {
    nodes_.emplace(node.node_id(), node.directory_id());
  }
}

}  // namespace quorum::client
