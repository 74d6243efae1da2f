// Decides whether a forced recovery from a lost majority (like Kafka's unclean leader election) has
// truncated records that a reader has seen.
//
// The problem: a recovery discards committed records, and other records get their offsets. A reader
// that resumes at its offset would keep the lost ones, and miss the new ones.
//
// The idea: a reader's *position* is its next offset with the epoch of the record before it. Two
// logs that have a record of the same epoch at the same offset are equal up to there (KIP-320). So
// the reader has lost nothing if, in this log, its epoch ends at or after its offset. If the epoch
// of that record is not known, the epoch of a later committed record stands in for it.
//
// Only a recovery loses committed records. So a position in the replica's own generation (the
// history since the last recovery) is never refused, even if its epoch is that of an earlier
// record.
//
// Thread: pure functions.

#pragma once

#include "base/ids.h"
#include "base/log_point.h"
#include "service/raft/log_shape.h"
#include "service/raft/replica.h"
#include "service/shard/api/client_calls.h"

namespace quorum::shard {

// The log of a replica as its readers see it.
struct ExposedLog {
  const raft::LogShape& log;
  // The records below this offset are committed.
  Offset exposed;
  // The epoch that the replica is in.
  Epoch epoch;
  // The replica leads, and has committed a record of its epoch.
  bool leads = false;
};

inline ExposedLog ExposedLogOf(const raft::Replica& replica) {
  return ExposedLog{replica.log(), replica.exposed(), replica.election().epoch,
                    replica.is_ready_leader()};
}

// Whether this log still has the records that a reader at `position` has seen.
PositionFate FateOf(const ExposedLog& shown, const OffsetAndEpoch& position);

// The epoch for a position at `offset`. 0 if no record lies before it, or if that one is not
// visible to readers.
Epoch EpochBefore(const ExposedLog& shown, Offset offset);

// The epoch for the position of a reader that has read the snapshot `image` that the log starts
// with.
Epoch EpochOfImage(const ExposedLog& shown, const ImageId& image);

}  // namespace quorum::shard
