#include "service/transport/peers/voter_margin.h"

#include <set>

#include "base/cluster/majority.h"
#include "service/rpc/soundness_codec.h"

namespace quorum::transport {

void VoterMargin::Count(const std::vector<std::pair<NodeId, raft::Soundness>>& voters,
                        const std::vector<ReplicaKey>& assignment) {
  VoterCount count{voters.size(), assignment.size()};
  for (const auto& [id, soundness] : voters) {
    if (soundness == raft::Soundness::kSound) ++count.sound;
    if (raft::IsDegraded(soundness)) ++count.weak;
  }
  if (count.IsUnderReplicated()) ++short_of_voters;
  if (count.HasNoSpareVoter()) ++at_last_majority;
  for (const auto& [id, soundness] : voters) {
    if (!raft::IsDegraded(soundness) || count.sound < count.majority()) continue;
    ++nodes[id].weak;
    nodes[id].weakness = soundness;
  }
  if (!count.NeedsVoter(/*is_weak=*/false)) return;
  std::set<NodeId> concerned;
  for (const auto& [id, soundness] : voters) concerned.insert(id);
  for (const ReplicaKey& key : assignment) concerned.insert(key.id);
  // A node that a small partition is leaving must not stop yet, because it may not come back.
  const bool moves = !assignment.empty() && concerned.size() > assignment.size();
  const bool misses_voter = count.sound + count.weak < count.whole();
  const bool needs_sound = count.IsUnderReplicated() || moves;
  const bool needs_weak = count.NeedsVoter(/*is_weak=*/true) && (misses_voter || moves);
  for (const auto& [id, soundness] : voters) {
    if (raft::IsMissing(soundness)) continue;
    if (raft::IsDegraded(soundness) ? needs_weak : needs_sound) ++nodes[id].live;
  }
  if (!needs_weak || !misses_voter) return;
  for (const NodeId& id : concerned) ++nodes[id].assigned;
}

void VoterMargin::Add(const VoterMargin& other) {
  short_of_voters += other.short_of_voters;
  at_last_majority += other.at_last_majority;
  for (const auto& [id, node] : other.nodes) {
    Node& sum = nodes[id];
    sum.assigned += node.assigned;
    sum.live += node.live;
    sum.weak += node.weak;
    if (node.weakness.has_value()) sum.weakness = node.weakness;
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
    row->set_weak(node.weak);
    if (node.weakness.has_value()) row->set_weakness(EncodeSoundness(*node.weakness));
  }
}

VoterMargin Decode(const v1::DescribeVoterMarginResponse& message) {
  VoterMargin margin;
  margin.short_of_voters = message.short_of_voters();
  margin.at_last_majority = message.at_last_majority();
  for (const auto& row : message.nodes()) {
    margin.nodes[NodeId(row.node_id())] =
        VoterMargin::Node{row.assigned(), row.live(), row.weak(), DecodeSoundness(row.weakness())};
  }
  return margin;
}

}  // namespace quorum::transport
