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

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/peers/agreement.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/snapshots/erasure_deadlines.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/snapshots/point_writer.h"
#include "service/shard/snapshots/retention.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/deadline_set.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Cleaner {
 public:
  Cleaner(const ShardContext& context, const LeaderSessions& sessions, const DiskRooms& rooms,
          const PointWriter& points, const ImageShelf& shelf, Agenda* agenda)
      : context_(context),
        rooms_(rooms),
        points_(points),
        shelf_(shelf),
        agenda_(*agenda),
        retention_(context, sessions, agenda) {}

  // Asks for at most one record, or for the end of a leadership whose copy is the wrong one.
  void Look(const HostedReplica& hosted, Steps& steps);
  void Forget(PartitionId partition);
  // Call this in each round. While a disk needs space, it puts the largest uncompacted logs on the
  // agenda, and their next look compacts them whatever their segment.bytes.
  void PickEarlyFolds(const ReplicaTable& replicas);
  // Call this after the looks of each round. Deletions are tiny, so they may never make a log as
  // large as its image. Images that may be largely dead therefore queue for a fold, the oldest
  // first. A fixed rate bounds the bytes that these folds write.
  void PickPacedFold(const ReplicaTable& replicas);

 private:
  // The records above the image that a compaction may cover now.
  struct Foldable {
    // The limit of the history. Null if the topic has no history, or no record below its limit.
    const PointState* limit = nullptr;
    // They are all records, because the topic has no history or a disk is nearly full.
    bool is_whole = false;
    Offset data_end;
    uint64_t bytes = 0;

    bool empty() const { return !is_whole && limit == nullptr; }
  };

  // These return true if they have asked for a step. `dispute` gets the text of an alarm.
  bool Compact(const HostedReplica& hosted, std::string* dispute, Steps& steps);
  bool ConcludeFold(const HostedReplica& hosted, std::string* dispute, Steps& steps);
  bool Retain(const HostedReplica& hosted, Steps& steps);

  Foldable FindFoldable(const HostedReplica& hosted);
  static bool IsWorthAFold(const HostedReplica& hosted, const Foldable& foldable,
                           uint64_t bytes_min);
  void QueueIfDoubtful(const HostedReplica& hosted, const Foldable& foldable, uint64_t bytes_min);
  void Unqueue(PartitionId partition);
  // Offers a compaction that ends at `limit`, or at the log's end if that is null. In a topic with
  // history, the latter is a loss with this `cause`.
  void OfferFold(const HostedReplica& hosted, const PointState* limit, HistoryLoss cause,
                 Steps& steps);

  const ShardContext& context_;
  const DiskRooms& rooms_;
  const PointWriter& points_;
  const ImageShelf& shelf_;
  Agenda& agenda_;
  Retention retention_;
  ErasureDeadlines deadlines_{context_, &agenda_};
  // Since when the open fold of a partition has lacked the leader's image, or a majority.
  std::map<PartitionId, MonoTime> stuck_;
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
