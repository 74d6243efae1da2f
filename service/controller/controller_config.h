// The settings of a NodeController, and the objects that it works with. These objects must outlive
// it.
//
// Thread: plain values.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "service/base/format_level.h"
#include "service/base/ids.h"
#include "service/base/known_starts.h"
#include "service/base/time.h"
#include "service/controller/catalog_api.h"
#include "service/controller/controller_link.h"
#include "service/controller/topic_config.h"
#include "service/shard/peer_transport.h"
#include "service/shard/shard_api.h"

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
  // The most changes of the catalog that may wait. Further ones are refused.
  size_t changes_max = 1'000;
  size_t mailbox_max = 100'000;
  uint32_t partitions_max = 10'000;
  // The most partitions in the state "creating" that are checked in one round.
  size_t creations_asked_max = 1'000;
  // The highest format level that this node supports. Tests lower it to act as an older program.
  uint32_t format_level_max = kFormatLevelMax;
  // The lowest segment.bytes that a topic may get, and that of `__metadata`. At least 1.
  uint64_t segment_bytes_min = kSegmentBytesMin;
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
};

struct ControllerSeams {
  const Clock& clock;
  shard::ShardDirectory& shards;
  shard::PeerTransport& transport;
  ControllerLink& link;
  KnownStarts& starts;
};

}  // namespace quorum::controller
