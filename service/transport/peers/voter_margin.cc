#include "service/transport/peers/voter_margin.h"

#include <algorithm>
#include <set>

namespace quorum::transport {

void VoterMargin::Count(const std::vector<std::pair<NodeId, bool>>& voters,
                        const std::vector<ReplicaKey>& assignment) {
  const auto live = static_cast<size_t>(
      std::count_if(voters.begin(), voters.end(), [](const auto& voter) { return voter.second; }));
  const bool is_short = live < std::max(voters.size(), assignment.size());
  if (is_short) ++short_of_voters;
  if (live > voters.size() / 2 + 1) return;
  std::set<NodeId> concerned;
  for (const auto& [id, is_live] : voters) concerned.insert(id);
  for (const ReplicaKey& key : assignment) concerned.insert(key.id);
  // A node that a small partition is leaving must not stop yet, because it may not come back.
  const bool moves = !assignment.empty() && concerned.size() > assignment.size();
  if (!is_short && !moves) return;
  for (const auto& [id, is_live] : voters) {
    if (is_live) ++nodes[id].live;
  }
  if (!is_short) return;
  ++at_last_majority;
  for (const NodeId& id : concerned) ++nodes[id].assigned;
}

void VoterMargin::Add(const VoterMargin& other) {
  short_of_voters += other.short_of_voters;
  at_last_majority += other.at_last_majority;
  for (const auto& [id, node] : other.nodes) {
    nodes[id].assigned += node.assigned;
    nodes[id].live += node.live;
  }
}

VoterMargin::Node VoterMargin::Of(NodeId node) const {
  const auto found = nodes.find(node);
  return found == nodes.end() ? Node() : found->second;
}

void Encode(const VoterMargin& margin, v1::DescribeVoterMarginResponse* message) {
  message->set_short_of_voters(margin.short_of_voters);
  message->set_at_last_majority(margin.at_last_majority);
  for (const auto& [id, node] : margin.nodes) {
    v1::DescribeVoterMarginResponse::Node* row = message->add_nodes();
    row->set_node_id(id.value());
    row->set_assigned(node.assigned);
    row->set_live(node.live);
  }
}

VoterMargin Decode(const v1::DescribeVoterMarginResponse& message) {
  VoterMargin margin;
  margin.short_of_voters = message.short_of_voters();
  margin.at_last_majority = message.at_last_majority();
  for (const auto& row : message.nodes()) {
    margin.nodes[NodeId(row.node_id())] = VoterMargin::Node{row.assigned(), row.live()};
  }
  return margin;
}

}  // namespace quorum::transport
