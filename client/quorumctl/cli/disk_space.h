// Checks in advance whether new replicas fit on the nodes' disks. A node whose free space falls
// below its low-water mark rejects appends to all topics.
//
// The check refuses only what clearly cannot fit. Garbage (deleted records whose files still exist)
// counts as free, and a live node that does not report its disk has unlimited space.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/admin.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

struct Space {
  // The bytes that the node can still take. Negative below its low-water mark.
  double bytes = std::numeric_limits<double>::infinity();
  // The mark includes this size of its largest compacted partition, so a larger one raises it.
  double largest_compacted = std::numeric_limits<double>::infinity();
  // The controller gives such a node a replica only if the live ones are too few.
  bool is_down = false;
};
// By node id.
using NodeSpace = std::map<int32_t, Space>;

// New replicas of one partition.
struct NewReplicas {
  double bytes = 0;
  bool compacted = false;
  // The nodes that get one.
  std::set<int32_t> on = {};
  // The number of further ones, for which the controller chooses nodes that are not in `not_on`.
  size_t elsewhere = 0;
  std::set<int32_t> not_on = {};
  // The node that they leave, whose disk shows how well they are compressed.
  std::optional<int32_t> from = std::nullopt;
};

// The partitions that are deleted before the new replicas are made.
struct Deletions {
  std::vector<PartitionQuorum> partitions = {};
  // There are further ones, which count as empty.
  bool has_unknown_sizes = false;
};

// Unlimited if the node could not measure its disk.
Space SpaceOf(const v1::DescribeNodeResponse::Disk& disk);
// The part of its replicas' plain bytes that the node stores; at most 1.
double StoredShareOf(const v1::DescribeNodeResponse::Disk& disk);
// What the node gains if these partitions are deleted. It does not report which of its logs are
// compressed, so all that compression saves there counts against these. Up to 64 MiB, and the
// records of the last seconds, count as plain.
double FreedBytes(const v1::DescribeNodeResponse& node, const std::vector<PartitionQuorum>& freed);
// The plain size of one replica, and the nodes that are assigned one.
double ReplicaBytes(const PartitionQuorum& quorum);
std::set<int32_t> AssignedNodes(const PartitionQuorum& quorum);
// `count` further replicas, on nodes that have none.
NewReplicas MoreReplicas(size_t count, const PartitionQuorum& quorum);
// The replicas that raise the partition's replication factor to `count`.
NewReplicas ReplicasUpTo(size_t count, const PartitionQuorum& quorum);

// Returns why the replicas cannot fit, or "".
std::string FindLackOfSpace(const NodeSpace& space, const std::vector<NewReplicas>& replicas);

// The topic's partitions with their sizes. Omits those whose leaders miss a short timeout.
std::vector<PartitionQuorum> SizedPartitions(const std::string& topic, const Session& session);

// The replicas that other nodes get if these are drained. Omits topics that time out.
std::vector<NewReplicas> ReplicasLeaving(const std::set<int32_t>& nodes, const Session& session);

// Queries the nodes. If the replicas cannot fit even after `freed` is deleted, prints an error and
// returns the exit code.
std::optional<ExitCode> RefuseLackOfSpace(const std::string& what,
                                          const std::vector<NewReplicas>& replicas,
                                          const Session& session, const Deletions& freed = {});

}  // namespace quorum::client::quorumctl
