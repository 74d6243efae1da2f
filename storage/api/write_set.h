// WriteSet: everything that one round of a shard changes on disk, for all its partitions. A
// WriteSet is applied as a whole, in order, in one synced write, or not at all.
//
// Thread: a plain value, moved from the shard to the log writer.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/generation.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/producer.h"
#include "base/log/record_batch.h"
#include "base/log_point.h"

namespace quorum::storage {

// Replaces the partition's quorum state.
struct PutElectionState {
  PartitionId partition;
  ElectionState election;
};

// Adds one batch at the log end. The writer stores it under its base offset.
struct AppendBatch {
  PartitionId partition;
  RecordBatch batch;
};

// Records that `epoch` starts at `start`. Written together with the first batch of an epoch.
struct PutLeaderEpoch {
  PartitionId partition;
  Epoch epoch;
  Offset start;
};

// Records the voter set that the control record at `offset` holds.
struct PutVoters {
  PartitionId partition;
  Offset offset;
  VoterSet voters;
};

// Stores VoterRowSum of the replica's stored voter sets. A start compares the two, and so notices a
// lost set without reading the log. Every write that changes the sets deletes the sum.
struct PutVoterRowSum {
  PartitionId partition;
  int64_t sum = 0;
};

// Changes with each set at or above `log_start` that is added or lost. It is a part of the format.
inline int64_t VoterRowSum(const VoterSetHistory& voters, Offset log_start) {
  uint64_t sum = 0;
  for (const auto& [offset, set] : voters.entries()) {
    if (offset >= log_start) sum += static_cast<uint64_t>(offset.value()) + 1;
  }
  return static_cast<int64_t>(sum % (uint64_t{1} << 62));
}

// Removes every batch, leader epoch and voter set at or above `end`, which becomes the log end.
// `end` is always the border between two batches.
struct TruncateLog {
  PartitionId partition;
  Offset end;
};

// Lower bounds, which may be behind: the log has reached `end`, and everything below
// `high_watermark` is committed. If recovery finds a log that ends below `end`, that log is
// damaged, because a truncation would have lowered `end` too.
struct PutBounds {
  PartitionId partition;
  Offset end;
  Offset high_watermark;
};

// The state of the partition's producers at `summary.offset`; everything below that offset is
// committed. `changed` and `removed` list the changes since the last such write. Recovery reads the
// batches above `summary.offset` from the log again.
struct PutProducers {
  PartitionId partition;
  ProducerSummary summary;
  std::vector<ProducerState> changed;
  std::vector<int64_t> removed;
};

// Creates a replica on this directory. `initial_voters` is present only if the record that created
// the partition names this replica; every other replica starts without voters.
struct BirthReplica {
  PartitionId partition;
  std::optional<VoterSet> initial_voters;
  // Epoch 0, or the state that the tombstone of an earlier replica of this partition kept.
  ElectionState election;
};

// Deletes a replica from this directory: its log, leader epochs, voter sets, producers and
// points. A tombstone and the quorum state stay, because the node must remember the replica's
// votes after its data is gone.
struct BuryReplica {
  PartitionId partition;
};

// This node has acted on the catalog up to `offset` (exclusive). It is written after the replicas
// that those records create or delete here, so that it is never ahead of them.
struct PutCatalogPosition {
  Offset offset;
};

// Raises the format level of the directory (base/format_level.h). It is written before
// anything of that level, and may be repeated. The writer never lowers the level.
struct PutFormatLevel {
  uint32_t level = 0;
};

// Stores the state at a committed point. It is written no later than the producers at that offset.
struct PutPoint {
  PartitionId partition;
  SharedPoint state;
};

// Deletes the state at a point, if it is stored.
struct DeletePoint {
  PartitionId partition;
  Offset offset;
};

// Stores a new start, whose point or image is newer. Deletes the batches, leader epochs and voter
// sets below the start, and the points up to and including it. The stored producers and bounds have
// reached the start before.
struct TrimLog {
  PartitionId partition;
  LogStart start;
  // The earlier start, and about how many bytes of batches lie between the two.
  Offset from;
  uint64_t bytes = 0;
};

// Replaces the log, the leader epochs, the voter sets, the points and the producers by `start`.
// Both bounds become its offset. The quorum state and the images stay. If `start` has no state, the
// replica becomes blank, and loses its initial voters too.
struct ReplaceLog {
  PartitionId partition;
  LogStart start;
};

// Stores the manifest of an image, or deletes it if `manifest` is absent. Only the image store
// writes these, and only it interprets the bytes.
struct PutManifest {
  PartitionId partition;
  ImageId image;
  std::optional<std::string> manifest;
};

// Deletes the tombstone and the quorum state of a buried replica. Its topic was deleted, so the
// partition never returns.
struct ForgetReplica {
  PartitionId partition;
};

// Replaces the list of the recoveries from a lost majority that were applied to this directory.
struct PutRecoveries {
  RecoveryReport recoveries;
};

using Write = std::variant<PutElectionState, AppendBatch, PutLeaderEpoch, PutVoters, TruncateLog,
                           PutBounds, PutProducers, BirthReplica, BuryReplica, PutCatalogPosition,
                           PutFormatLevel, PutPoint, DeletePoint, TrimLog, ReplaceLog, PutManifest,
                           ForgetReplica, PutRecoveries, PutVoterRowSum>;

struct WriteSet {
  std::vector<Write> writes;
  // True if a write changes an epoch, a vote or the leader, or creates or deletes a replica. The
  // set then counts as durable only after the acked floor was raised to it and synced
  // (docs/internals/architecture.md, "The acked floor").
  bool exact_floor = false;
  // True if the set must be synced even without `writes`. Each synced write stores the changes of
  // KnownStarts (base/cluster/known_starts.h), and some of them cannot wait for the next
  // one.
  bool stores_starts = false;

  bool empty() const { return writes.empty() && !stores_starts; }
};

}  // namespace quorum::storage
