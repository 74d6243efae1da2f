// VoterMargin counts the partitions that are close to the loss of their majority. From these counts
// a node can tell an operator whether it is safe to stop the node.
//
// Only the leader of a partition knows which of its voters are sound (soundness.h). So each node
// counts the partitions that it leads, and the nodes exchange their counts
// (proto/quorum/v1/node.proto). A partition whose voters are all sound and equal its assignment is
// not counted, even if it has a single voter, because it cannot be safer than that.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "quorum/v1/node.pb.h"
#include "service/raft/soundness.h"

namespace quorum::transport {

struct VoterMargin {
  // The partitions that have a voter on one node.
  struct Node {
    // Partitions that miss a voter and can spare no other, with a voter or an assigned replica on
    // this node. A node that starts waits for them. A weak voter is not missing here: its cure may
    // be the next restart, and its own node is not ready.
    uint32_t assigned = 0;
    // Partitions that lose their majority when this node stops.
    uint32_t live = 0;
    // Partitions in which this node's voter is weak while a majority is sound, and the state of one
    // such voter. A fault that most voters share is not held against one of them.
    uint32_t weak = 0;
    std::optional<raft::Soundness> weakness = std::nullopt;
  };

  // Partitions with an unsound voter, or with fewer sound voters than assigned replicas.
  uint32_t short_of_voters = 0;
  // The partitions among them that have lost their majority, or would lose it if one more voter
  // failed.
  uint32_t at_last_majority = 0;
  std::map<NodeId, Node> nodes;

  // Counts one partition. `assignment` is empty if the leader knows no plan.
  void Count(const std::vector<std::pair<NodeId, raft::Soundness>>& voters,
             const std::vector<ReplicaKey>& assignment);
  void Add(const VoterMargin& other);
  Node Of(NodeId node) const;
};

void Encode(const VoterMargin& margin, v1::DescribeVoterMarginResponse* message);
VoterMargin Decode(const v1::DescribeVoterMarginResponse& message);

}  // namespace quorum::transport
