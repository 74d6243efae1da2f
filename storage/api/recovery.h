// The state that a store returns when it opens: the node's identity, and each replica as the synced
// writes left it.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/cluster/known_starts.h"
#include "base/cluster/voter_set.h"
#include "base/generation.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/producer.h"
#include "base/log_point.h"

namespace quorum::storage {

// The identity of a data directory. `quorumd format` writes it, and only the incarnation changes
// later.
struct NodeIdentity {
  std::string cluster_id;
  NodeId node;
  DirectoryId directory;
  // Raised by one, and synced, each time a server opens the directory.
  Incarnation incarnation;
  // The number of lanes, the same for the whole cluster and fixed by format. Range [1, 1024].
  uint32_t lanes = 16;

  ReplicaKey key() const { return ReplicaKey{node, directory}; }
};

struct RecoveredImage {
  ImageId id;
  // False for a partial image (image_store.h).
  bool held = false;
};

// A replica that this directory holds, or that it has held.
struct RecoveredReplica {
  PartitionId partition;
  // The replica was buried, which means that its data was deleted. Only `election` has a meaning.
  bool tombstone = false;
  ElectionState election;
  Offset log_start;
  Offset log_end;
  // Epoch and start offset, both strictly rising.
  std::vector<std::pair<Epoch, Offset>> leader_epochs;
  VoterSetHistory voters;
  // The replica knew once that everything below this offset was committed. At most log_end.
  Offset high_watermark_bound;
  // The largest batch timestamp in the log; later batches must not have a lower one.
  int64_t last_timestamp_ms = 0;
  // The stored state of its producers, and the headers of the batches above that state, in order,
  // up to log_end. Neighbouring batches may be merged into one header if they are committed and
  // come from no producer.
  StoredProducers producers;
  std::vector<BatchHeader> batches_above;
  // Why the replica must be quarantined; empty when it is sound.
  std::optional<std::string> damage;
  // The damage may concern the quorum state. Such a replica is never refilled, because it may have
  // forgotten a vote.
  bool election_damaged = false;
  // The start, whose offset is log_start. `leader_epochs` has only the epochs that begin at or
  // above it. `voters` begins with the set of the start.
  LogStart start = {};
  // The stored points above the start, rising. None lies above the stored producers. Headers in
  // `batches_above` are never merged from the first point of a log on.
  std::vector<SharedPoint> points = {};
  std::vector<RecoveredImage> images = {};
  // The damage lies below a sound end of the log. So the replica has acknowledged nothing above
  // log_end.
  bool end_is_sound = false;
  // The damage may have hidden voter sets. So `voters` may lack any set, and its latest one may be
  // outdated.
  bool voters_unknown = false;
  // See PutVoterRowSum.
  bool has_voter_row_sum = false;
};

struct RecoveredStore {
  NodeIdentity node;
  // This node has acted on the catalog up to this offset (exclusive).
  Offset catalog_position;
  std::vector<RecoveredReplica> replicas;
  // This start of the directory, and the starts of other directories that this node knows. The log
  // writer shares the object: it stores the changes, and reports each synced write to it. Null
  // unless a server has opened the store.
  std::shared_ptr<KnownStarts> starts;
  // See PutFormatLevel.
  uint32_t format_level = 0;
  // See PutRecoveries.
  RecoveryReport recoveries = {};
  // See FormatPlan.
  uint32_t founding_level = 0;
};

}  // namespace quorum::storage
