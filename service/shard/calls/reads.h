// Reads: serves committed records to the callers of this node, such as the Tails of clients and the
// catalog's reader (ReadCall in client_calls.h).
//
// A read that finds nothing new is parked until there are records, until the watermark or the epoch
// changes, or until its deadline.
//
// A replica decides by its role which records it may show. If the role is not synced yet, a crash
// may take it back. So all reads wait until it is synced.
//
// Thread: the shard thread.

#pragma once

#include <map>
#include <vector>

#include "service/base/ids.h"
#include "service/base/time.h"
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
  // Call this when the replica has news. The parked reads are checked again when its role is
  // synced.
  void Wake(const HostedReplica& hosted);
  // Answers the reads whose deadline has passed.
  void Expire();
  // Call this when the replica is about to be removed.
  void Forget(PartitionId partition);

  // Whether the replica can vouch for being current.
  Currency CurrencyOf(const HostedReplica& hosted) const;
  // Whether somebody reads the partition here, or did a moment ago.
  bool HasReaders(PartitionId partition) const;
  MonoTime next_deadline() const { return deadlines_.next(); }

 private:
  struct Parked {
    // Bounded by ShardConfig::parked_reads_max.
    std::vector<ReadCall> calls;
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
  void WakeAfterWrite(const HostedReplica& hosted, Parked* parked);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  const LogCache& cache_;
  const FollowerSessions& sessions_;
  const DiskRooms& rooms_;
  RoundWriter& writer_;
  // One entry for each partition that was ever read here.
  std::map<PartitionId, Parked> parked_;
  // The earliest deadline of each partition's calls. A partition whose role is not synced is not in
  // the set, because its calls are checked after that sync anyway.
  DeadlineSet<PartitionId> deadlines_;
};

}  // namespace quorum::shard
