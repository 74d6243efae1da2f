// MetadataCache: a client's knowledge of the cluster, and the order in which it tries the nodes.
//
// This knowledge is only a hint. Every node forwards a call to the leader, so a wrong hint or an
// empty cache costs one more hop, and never makes a call fail.
//
// Thread: a plain value, owned by the client's event loop. Bounded by kPartitionsMax, kNodesMax.

#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "client/partition_name.h"

namespace quorum::client {

class MetadataCache {
 public:
  static constexpr size_t kPartitionsMax = 65536;
  static constexpr size_t kNodesMax = 1024;

  // `bootstrap` is tried in this order until the client knows more. With `direct`, no other
  // address becomes a candidate.
  explicit MetadataCache(std::vector<std::string> bootstrap, bool direct = false);

  // Notes the leader that an answer or an error named, unless its epoch is older than that of the
  // known leader. If `address` is empty, the node's address from NoteNode is used.
  void NoteLeader(const PartitionName& partition, NodeId node, std::optional<Epoch> epoch,
                  const std::string& address);

  // Forgets the known leader, because it no longer leads the partition.
  void ForgetLeader(const PartitionName& partition);

  // Notes the address of a node.
  void NoteNode(NodeId node, const std::string& address);

  // Until `until`, or until NoteReachable, calls try other addresses first.
  void NoteUnreachable(const std::string& address, MonoTime until);

  // The address has answered. Calls for which no leader is known try it first.
  void NoteReachable(const std::string& address);

  // The known leader's address; empty if the leader or its address is not known.
  std::string LeaderAddress(const PartitionName& partition) const;

  // True if the leader is known by its id only, or if its address has failed, because the node may
  // have a new one. DescribeCluster then tells the address.
  bool LacksLeaderAddress(const PartitionName& partition) const;

  // True from the first NoteNode on.
  bool knows_nodes() const { return !nodes_.empty(); }

  // Whether the addresses behind this name may become candidates (internal/name_seeds.h).
  bool TakesSeeds(const std::string& name) const;
  // Replaces the seeds of the name.
  void NoteSeeds(const std::string& name, std::vector<std::string> seeds);
  std::vector<std::string> Seeds() const;

  // True for an address of the bootstrap list, and for a seed.
  bool IsGiven(const std::string& address) const;

  // Whether a call may go to this address first: it is neither avoided nor excluded by `direct`.
  bool Admits(const std::string& address, MonoTime now) const;

  // All known addresses, each once, the best first: the leader of `partition` if one is given, the
  // address that answered last, the bootstrap list, the other nodes, the seeds. Addresses that were
  // unreachable come last, beginning with the one that failed longest ago. Never empty.
  std::vector<std::string> Candidates(const std::optional<PartitionName>& partition,
                                      MonoTime now) const;

 private:
  struct Leader {
    NodeId node;
    Epoch epoch;
    std::string address;
  };

  const std::vector<std::string> bootstrap_;
  const bool direct_;
  std::map<PartitionName, Leader> leaders_;
  std::map<NodeId, std::string> nodes_;
  std::map<std::string, std::vector<std::string>> seeds_;
  std::map<std::string, MonoTime> avoid_until_;
  std::string answered_last_;
};

}  // namespace quorum::client
