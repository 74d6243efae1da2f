// Cleaner: applies the cleanup policy of each partition that is led here. It decides when the log
// gets a point, when the replicas fold, and when old records go.
//
// The cleaner changes nothing itself. It writes each decision into the log, and every replica
// follows the committed records (trimmer.h). So all replicas have the same starts, and a new leader
// goes on where the last one has stopped.
//
// Thread: the shard thread.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "service/base/ids.h"
#include "service/base/time.h"
#include "service/shard/peers/agreement.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/snapshots/point_writer.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/deadline_set.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Cleaner {
 public:
  Cleaner(const ShardContext& context, const LeaderSessions& sessions, const PointWriter& points,
          const ImageShelf& shelf, Agenda* agenda)
      : context_(context), sessions_(sessions), points_(points), shelf_(shelf), agenda_(*agenda) {}

  // Asks for at most one record, or for the end of a leadership whose copy is the wrong one.
  void Look(const HostedReplica& hosted, Steps& steps);
  void Forget(PartitionId partition);
  // Call this in each round. While a disk needs space, it puts the largest uncompacted logs on the
  // agenda, and their next look compacts them whatever their segment.bytes.
  void PickEarlyFolds(const ReplicaTable& replicas, const DiskRooms& rooms);
  // Call this after the looks of each round. Deletions are tiny, so they may never make a log as
  // large as its image. Images that may be largely dead therefore queue for a fold, the oldest
  // first. A fixed rate bounds the bytes that these folds write.
  void PickPacedFold(const ReplicaTable& replicas, const DiskRooms& rooms);

 private:
  // The records above the image that ends at `image_end`, as this leader has seen them.
  struct Unfolded {
    Offset image_end;
    // None of them is older. Absent while there are none.
    std::optional<MonoTime> since;
  };

  // These return true if they have asked for a step. `dispute` gets the text of an alarm.
  bool Compact(const HostedReplica& hosted, std::string* dispute, Steps& steps);
  bool ConcludeFold(const HostedReplica& hosted, std::string* dispute, Steps& steps);
  bool Retain(const HostedReplica& hosted, Steps& steps);

  void QueueIfDoubtful(const HostedReplica& hosted, uint64_t bytes_min);
  void Unqueue(PartitionId partition);
  // Whether max.compaction.lag.ms demands a fold now. If it will later, this asks for a look then.
  bool IsFoldDueByTime(const HostedReplica& hosted);
  void OfferFold(const HostedReplica& hosted, Steps& steps);
  // The highest point below which the policy keeps no record; null if there is none.
  const PointState* FindExpired(const HostedReplica& hosted, const std::optional<AgreedTime>& time);
  bool IsPointDueByTime(const HostedReplica& hosted, const AgreedTime& time);
  void LookInMs(PartitionId partition, int64_t wait_ms);

  const ShardContext& context_;
  const LeaderSessions& sessions_;
  const PointWriter& points_;
  const ImageShelf& shelf_;
  Agenda& agenda_;
  // Since when the open fold of a partition has lacked the leader's image, or a majority.
  std::map<PartitionId, MonoTime> stuck_;
  std::map<PartitionId, Unfolded> unfolded_;
  std::set<PartitionId> early_;
  MonoTime next_pick_;
  // The queue of PickPacedFold, by the time from which each partition may be picked.
  std::map<PartitionId, MonoTime> doubtful_;
  DeadlineSet<PartitionId> doubtful_order_;
  // The picked partitions, until their next look.
  std::set<PartitionId> paced_;
  // The last pick, and the bytes that it has cost.
  MonoTime paced_at_;
  uint64_t paced_bytes_ = 0;
};

}  // namespace quorum::shard
