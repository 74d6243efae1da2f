// Reads: serves committed records to the callers of this node, such as the Tails of clients and the
// catalog's reader (ReadCall in client_calls.h).
//
// A read that finds nothing new is parked until there are records, until the watermark or the epoch
// changes, or until its deadline.
//
// Reads with `seen`, and subscribers, have no deadline. Their partition is checked at the end of
// each round that has stepped its replica, and when a stall is due. So an idle replica costs
// nothing.
//
// A replica decides by its role which records it may show. If the role is not synced yet, a crash
// may take it back. So all reads wait until it is synced.
//
// Thread: the shard thread.

#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/deadline_set.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/log_cache.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class Reads {
 public:
  Reads(const ShardContext& context, const ReplicaTable& replicas, const LogCache& cache,
        const FollowerSessions& sessions, const DiskRooms& rooms, RoundWriter* writer)
      : context_(context),
        replicas_(replicas),
        cache_(cache),
        sessions_(sessions),
        rooms_(rooms),
        writer_(*writer) {}

  // Answers the call, or parks it. True if it was parked.
  bool OnCall(ReadCall call);
  void OnCall(const SubscribeCall& call);
  // Call these after each step of a replica, and when the free space on the disk changes.
  void NoteStep(const HostedReplica& hosted);
  void CheckAll();
  // Call this when the replica has news. The parked reads are checked again when its role is
  // synced.
  void Wake(const HostedReplica& hosted);
  // Answers the reads whose deadline has passed.
  void Expire();
  // Call this when the replica is about to be removed.
  void Forget(PartitionId partition);

  // Sets all fields except the error.
  void FillStatus(const HostedReplica& hosted, ReplicaStatus* status) const;
  // Whether somebody reads the partition here, or did a moment ago.
  bool HasReaders(PartitionId partition) const;
  MonoTime next_deadline() const { return deadlines_.next(); }

 private:
  struct Subscription {
    std::weak_ptr<const Subscriber> subscriber;
    std::optional<ReplicaStatus> reported;
  };
  struct Parked {
    // Bounded by ShardConfig::parked_reads_max.
    std::vector<ReadCall> calls;
    // Bounded by the calls of clients that are open.
    std::vector<Subscription> subscriptions;
    // Whether there are subscriptions, or calls with `seen`.
    bool watched = false;
    // Since when they wait for the sync of the replica's role.
    MonoTime unsynced_since = kNever;
    MonoTime last_read;
    // The write after whose sync the calls are checked again; 0 if there is none.
    uint64_t wake_after = 0;
    // The deadline under which the partition is filed.
    MonoTime due = kNever;
  };

  ReadResult StatusOf(const HostedReplica& hosted, Offset next) const;
  bool TryRead(const HostedReplica& hosted, const ReadCall& call);
  void ReadFromDisk(const HostedReplica& hosted, const ReadCall& call, Offset from);
  void WakeParked(PartitionId partition);
  void AwaitRole(const HostedReplica& hosted, Parked* parked);
  // Reports to the subscribers. Returns when a stall may begin or end without a step.
  MonoTime Report(const HostedReplica& hosted, Parked* parked);
  void WakeAfterWrite(const HostedReplica& hosted, Parked* parked);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  const LogCache& cache_;
  const FollowerSessions& sessions_;
  const DiskRooms& rooms_;
  RoundWriter& writer_;
  // One entry for each partition that was ever read here.
  std::map<PartitionId, Parked> parked_;
  // When each partition must be checked next. The deadlines of calls do not count while the role is
  // not synced, because the calls are checked after that sync anyway.
  DeadlineSet<PartitionId> deadlines_;
};

}  // namespace quorum::shard
