// LogPoints: the start of a log, and the states at the points that may become its next start.
//
// The state at a point is copied when its record is appended, because the producers at the log end
// are then exactly those at the point. A truncation drops the copy again. Only committed points are
// stored. Their producers then leave the memory, and a trim reads them back (trimmer.h).
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/producer.h"
#include "service/raft/leader_epochs.h"
#include "service/shard/state/producer_states.h"
#include "storage/api/write_set.h"

namespace quorum::shard {

// The indexes of the core. They must cover the batch that is being noted.
struct LogIndexes {
  const raft::LeaderEpochs& epochs;
  const VoterSetHistory& voters;
};

class LogPoints {
 public:
  // `stored` are the points on the disk, rising.
  LogPoints(size_t points_max, LogStart start, std::vector<SharedPoint> stored);

  // Notes a batch at the log end, which `producers` have noted already.
  void Note(const BatchHeader& batch, const ProducerStates& producers, const LogIndexes& indexes);
  void TruncateTo(Offset end);
  // Everything below `end` is committed and synced.
  void Commit(Offset end);
  // Adds the changes of the committed points since the last call to `writes`.
  void TakeUnwritten(PartitionId partition, storage::WriteSet* writes);
  void MoveStart(LogStart start);

  const LogStart& start() const { return start_; }
  // The points above the start, rising, committed or not.
  const std::vector<SharedPoint>& above_start() const { return points_; }
  // The start counts as a point here. Null if there is none.
  const PointState* Newest() const { return UpTo(kOffsetLimit).get(); }
  const PointState* NewestCommitted() const { return UpTo(committed_).get(); }
  SharedPoint Find(Offset point) const;

  // A time from which the log has every record above the start's image; 0 if it is whole. Absent
  // until the log has a point at or above the image's end.
  std::optional<int64_t> CompleteSinceMs() const;

  // The points that the next LogPoint may adopt, the newest first.
  std::vector<const PointState*> Adoptable() const;

  // The epoch of a batch that a producer remembers. The batch may lie below the start.
  Epoch EpochOfBatch(Offset base_offset, const raft::LeaderEpochs& epochs) const;

 private:
  const SharedPoint& UpTo(Offset end) const;
  void CopyProducers(const ProducerStates& producers, const raft::LeaderEpochs& epochs,
                     PointState* state) const;

  size_t points_max_;
  LogStart start_;
  std::vector<SharedPoint> points_;
  Offset committed_;
  // The points up to this offset are on the disk, and `dropped_` must be deleted there.
  Offset stored_;
  std::vector<Offset> dropped_;
};

// Whether an adopted image replaces the present one. A replica that has installed a snapshot still
// meets older adoptions in its log.
bool Replaces(const ImageId& adopted, const ImageId& present);

// The start with which a restored partition is born.
LogStart OriginStart(const OffsetAndEpoch& origin);

}  // namespace quorum::shard
