// Trimmer: makes each replica follow the committed LogPoints of its log. It folds when a fold is
// offered, and trims when a start is adopted and its image is here.
//
// A trim can be expensive for others. A follower that is one batch behind would have to load the
// whole image. A reader that has just finished an image would find the log after it gone, and might
// never catch up. So a replica gives the new image to new readers at once, but holds the trim back
// for those others, until its log has grown by one image or segment, or the deadline of
// deleted values comes near (lag_budget.h).
//
// A stored point is in memory without its producers, so it is read from the disk before the trim.
//
// Thread: the shard thread.

#pragma once

#include <cstdint>
#include <map>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Trimmer {
 public:
  Trimmer(const ShardContext& context, const ReplicaTable& replicas, const LeaderSessions& sessions,
          const DiskRooms& rooms, RoundWriter* writer, ImageShelf* shelf, Agenda* agenda)
      : context_(context),
        replicas_(replicas),
        sessions_(sessions),
        rooms_(rooms),
        writer_(*writer),
        shelf_(*shelf),
        agenda_(*agenda) {}

  void Look(const HostedReplica& hosted, Steps& steps);
  void Forget(PartitionId partition);

 private:
  // The time, and the bytes of the log, at which a trim was first held back.
  struct Hold {
    MonoTime since;
    uint64_t bytes = 0;
  };
  struct PointRead {
    SharedPoint asked;
    // Null until the read has ended.
    SharedPoint whole;
  };
  struct FailedFolds {
    int count = 0;
    MonoTime retry_at;
  };

  // Returns true if it has asked for a new start, or waits for its point.
  bool Trim(const HostedReplica& hosted, const Adoption& adopted, Steps& steps);
  // Returns the point with its producers, or null while they are read. A look follows the read.
  SharedPoint WholePoint(const HostedReplica& hosted, const SharedPoint& point);
  void OnPointRead(PartitionId partition, const SharedPoint& asked,
                   const storage::PointResult& read, Steps& steps);
  bool HoldsBack(const HostedReplica& hosted, const Adoption& adopted);
  bool FollowerNeeds(const HostedReplica& hosted, Offset start) const;
  void Fold(const HostedReplica& hosted, const PointState& point);
  void OnFoldFailed(const storage::FoldRequest& request, const absl::Status& status, Steps& steps);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  const LeaderSessions& sessions_;
  const DiskRooms& rooms_;
  RoundWriter& writer_;
  ImageShelf& shelf_;
  Agenda& agenda_;
  std::map<PartitionId, Hold> holds_;
  std::map<PartitionId, PointRead> reads_;
  std::map<PartitionId, FailedFolds> failed_;
};

}  // namespace quorum::shard
