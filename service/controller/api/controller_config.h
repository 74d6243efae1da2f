// The settings of a NodeController, and the objects that it works with. These objects must outlive
// it.
//
// Thread: plain values.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/access/entries.h"
#include "base/cluster/known_starts.h"
#include "base/format_level.h"
#include "base/ids.h"
#include "base/time.h"
#include "base/topics/topic_config.h"
#include "service/controller/api/catalog_api.h"
#include "service/controller/api/controller_link.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/api/shard_api.h"

namespace quorum::controller {

struct ControllerConfig {
  std::string cluster_id;
  ReplicaKey self;
  Incarnation incarnation;
  uint32_t lane_count = 16;
  // The addresses of this node, best first.
  std::vector<NodeEndpoint> endpoints;
  std::string software_version;
  // A node counts as dead if it has not fetched `__metadata` for 1.5 times this duration
  // (liveness.cc).
  Duration fetch_timeout = std::chrono::milliseconds(2000);
  // The pause before a failed step is tried again.
  Duration retry = std::chrono::milliseconds(200);
  // How long a registration may take before it is tried again.
  Duration request_timeout = std::chrono::milliseconds(2000);
  // A new directory takes over a node id only after the directory of that node has been silent for
  // so long. The silence counts from the start of this node's leadership at the earliest.
  Duration replace_after = std::chrono::seconds(60);
  // The number of nodes that the cluster was to begin with. A topic that names no number of
  // replicas waits for them.
  uint32_t founding_nodes = 1;
  // The most changes of the catalog that may wait. Further ones are refused.
  size_t changes_max = 1'000;
  size_t mailbox_max = 100'000;
  uint32_t partitions_max = 10'000;
  // The most partitions in the state "creating" that are checked in one round.
  size_t creations_asked_max = 1'000;
  // The highest format level that this node supports. Tests lower it to act as an older program.
  uint32_t format_level_max = kFormatLevelMax;
  // Below this level the node makes no change of the catalog but the level's raise.
  uint32_t format_level_min() const { return std::min(kFormatLevelMin, format_level_max); }
  // The lowest segment.bytes that a topic may get, and that of `__metadata`. At least 1.
  uint64_t segment_bytes_min = topics::kSegmentBytesMin;
  uint64_t metadata_segment_bytes = 4 << 20;
  // While a topic has a retention, the node proves so often that its catalog is current. Retention
  // stops when the last proof is twice as old.
  Duration renewal_period = std::chrono::seconds(5);
  // The catalog is folded early if most of its records, and at least so many, are dead, and it has
  // not changed for `fold_quiet`.
  uint64_t fold_dead_min = 200;
  Duration fold_quiet = std::chrono::seconds(1);
  // An image of the catalog is read in pieces of this size. At least 1.
  size_t image_piece_bytes = 1 << 20;
  // The grants and the token of `quorumd format --admin`. The first controller that has some writes
  // them, once in the life of the cluster.
  access::Change first_admins;

  // --- Plans (docs/internals/voters.md). A duration of zero switches its automatism off.
  // The failure domain of this node; at most kRackMax bytes.
  std::string rack;
  // `__metadata` gets more voters while it has fewer than this. At least 1.
  uint32_t metadata_voters = 3;
  // The replicas of a node move when it has been silent for so long.
  Duration move_after = std::chrono::minutes(30);
  // Replicas move to nodes that have too few when all nodes have been alive for so long.
  Duration balance_after = std::chrono::seconds(60);
  // This node asks for the partitions whose preferred leader it is so long after all its replicas
  // have caught up, and then for one partition in each `leader_return_pause`.
  Duration leader_return_after = std::chrono::seconds(60);
  Duration leader_return_pause = std::chrono::milliseconds(100);
  // The controller begins no move of its own while so many partitions move. Both are at least 1.
  // Balancing has the lower limit, because it is never urgent.
  size_t moves_max = 500;
  size_t balance_moves_max = 20;
  // A move that takes longer and lacks live nodes no longer counts against these limits, so that it
  // does not keep the others waiting. After the same time, a replica without a leader no longer
  // delays the return of leaderships.
  Duration move_patience = std::chrono::minutes(5);
  // The most replicas that this node asks about their plans in each `retry`. At least 1.
  size_t plans_asked_max = 1'000;
};

struct ControllerSeams {
  const Clock& clock;
  shard::ShardDirectory& shards;
  shard::PeerTransport& transport;
  ControllerLink& link;
  KnownStarts& starts;
  // While this node loads a partition's keys, it does not ask to lead it.
  std::function<bool(PartitionId)> loads_keys = [](PartitionId) { return false; };
};

}  // namespace quorum::controller
