// DerivedState: everything that a replica computes from the batches of its log, outside of the
// core: the states of the producers, and those at the points.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>

#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/producer.h"
#include "service/shard/api/shard_config.h"
#include "service/shard/state/log_points.h"
#include "service/shard/state/producer_states.h"
#include "storage/api/recovery.h"
#include "storage/api/write_set.h"

namespace quorum::shard {

class DerivedState {
 public:
  // The state of an empty log above `start`.
  explicit DerivedState(const ProducerLimits& limits, size_t points_max = kPointsMax,
                        const LogStart& start = {});

  // The state of a log that was read from the disk. A damaged log gets the state of an empty one.
  // Its replica is quarantined, so nobody uses that state.
  static DerivedState Recover(const ProducerLimits& limits, size_t points_max,
                              const storage::RecoveredReplica& recovered);

  // Notes a batch that was appended at the log end.
  void Note(const BatchHeader& batch, const LogIndexes& indexes);
  // Undoes the changes of all batches that a truncation to `end` has removed.
  void TruncateTo(Offset end);
  // Notes that everything below `end` is committed and synced, so it will never be truncated.
  void Commit(Offset end);
  void MoveStart(const LogStart& start) { points_.MoveStart(start); }

  // Adds the changes of the committed state since the last call to `writes`.
  void TakeUnwritten(PartitionId partition, storage::WriteSet* writes);

  // The offset up to which the state is committed.
  Offset committed() const { return producers_.committed(); }
  const ProducerStates& producers() const { return producers_; }
  const LogPoints& points() const { return points_; }
  // The bytes of the log above a point; of the whole log for null.
  uint64_t BytesAbove(const PointState* point) const;

 private:
  ProducerStates producers_;
  LogPoints points_;
};

}  // namespace quorum::shard
