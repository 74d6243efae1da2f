// VoterMargin counts the partitions that are close to the loss of their majority. From these counts
// a node can tell an operator whether it is safe to stop the node.
//
// Only the leader of a partition knows which of its voters are live. So each node counts the
// partitions that it leads, and the nodes exchange their counts (proto/quorum/v1/node.proto). A
// partition whose voters are all live and equal its assignment is not counted, even if it has a
// single voter, because it cannot be safer than that.
//
// The voters alone do not tell whether a partition is whole. When a lost disk is replaced, its
// voter is removed first. The two voters that remain are both live, and yet one is missing.
//
// Thread: plain values; the board from any.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "quorum/v1/node.pb.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"

namespace quorum::transport {

struct VoterMargin {
  // The partitions with no live voter to spare that have a voter on one node.
  struct Node {
    // Partitions that are short of voters, with a voter or an assigned replica on this node.
    uint32_t assigned = 0;
    // Partitions with a live voter on this node.
    uint32_t live = 0;
  };

  // Partitions of which a voter is not live, or that have fewer live voters than assigned replicas.
  uint32_t short_of_voters = 0;
  // The partitions among them that have lost their majority, or would lose it if one more voter
  // failed.
  uint32_t at_last_majority = 0;
  std::map<NodeId, Node> nodes;

  // Counts one partition. `voters` holds each voter, and whether it is live. `assignment` is empty
  // if the leader knows no plan.
  void Count(const std::vector<std::pair<NodeId, bool>>& voters,
             const std::vector<ReplicaKey>& assignment);
  void Add(const VoterMargin& other);
  Node Of(NodeId node) const;
};

void Encode(const VoterMargin& margin, v1::DescribeVoterMarginResponse* message);
VoterMargin Decode(const v1::DescribeVoterMarginResponse& message);

// Holds the newest counts of this node for NodeService, which sends them to other nodes.
class VoterMarginBoard {
 public:
  void Set(VoterMargin margin) {
    MutexLock lock(&mutex_);
    margin_ = std::move(margin);
  }
  // Returns nothing before the first count.
  std::optional<VoterMargin> Get() const {
    MutexLock lock(&mutex_);
    return margin_;
  }

 private:
  mutable Mutex mutex_;
  std::optional<VoterMargin> margin_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
