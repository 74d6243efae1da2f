// The part of recovery that rebuilds one replica; see recover.h.
//
// Thread: pure functions over the image.

#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/cluster/election_state.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "storage/api/recovery.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {

// The records of one replica in `default` and `quorum_state`.
struct ReplicaRecords {
  std::optional<BirthRecord> birth;
  std::optional<ElectionState> election;
  std::optional<LogStart> start;
  Offset end_bound;
  Offset high_watermark_bound;
  std::optional<int64_t> voter_row_sum;
  // The reason why one of the values above, or a table with keys of the replica, could not be read.
  std::optional<std::string> damage;
  // A damaged table of the family `voters` has keys of the replica.
  bool voters_damaged = false;
};

// Rebuilds one replica. `records` must have a birth and an election. Checks at least the last
// `tail_bytes` of the log, or all of it. An unknown version, and a log that is newer than its
// quorum state, are errors of the whole store. Everything else is stored in the replica's `damage`.
FatalOr<RecoveredReplica> RecoverReplica(const Image& image, PartitionId partition,
                                         const ReplicaRecords& records, size_t tail_bytes);

}  // namespace quorum::storage
