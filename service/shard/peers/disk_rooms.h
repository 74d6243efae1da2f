// DiskRooms: whether a partition that is led here may take more records, judged by the disks of its
// voters.
//
// A leader takes no new records while a majority of the voters lacks room, because these records
// could not be committed, or would fill the last disks that vote. A node that lacks room itself
// hands over its leaderships to nodes with room. The catalog goes on in any case: it is small, and
// topics are deleted through it, which makes room again.
//
// Thread: the shard thread.

#pragma once

#include <optional>

#include "base/ids.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/disk_room.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class DiskRooms {
 public:
  DiskRooms(const ShardContext& context, const LeaderSessions& sessions)
      : context_(context), sessions_(sessions), own_(context.config.disk_room) {}

  // The room on the disk of this node.
  DiskRoom own() const { return own_; }
  void SetOwn(DiskRoom room, bool compact_early = false) {
    own_ = room;
    compact_early_ = compact_early;
  }

  // Whether this node or any follower needs space, and whether a voter of the partition does.
  bool NeedsSpace() const;
  bool NeedsSpace(const HostedReplica& hosted) const {
    return compact_early_ || IsBelowLowWater(hosted);
  }
  bool IsBelowLowWater(const HostedReplica& hosted) const {
    return AnyVoterHas(hosted, IsShortOfSpace);
  }

  // Whether a partition that is led here may take more records of clients.
  bool HasRoomForRecords(const HostedReplica& hosted) const;
  // The reason, if it may not.
  AppendRefusal RefusalOfRecords(const HostedReplica& hosted) const;
  // Whether the leader withholds the records of a partition from this follower, because it has no
  // room for them and a majority can commit them without it.
  bool DoesWithoutRecords(const LeaderSession& follower, const HostedReplica& hosted) const;
  // The voter to which this node should hand over the partition, because this node lacks room. Of
  // the voters with room that hold all committed records, it is the one with the longest log.
  // Absent if there is none, or if a majority lacks room, because then a successor could not take
  // records either.
  std::optional<ReplicaKey> FindSuccessor(const HostedReplica& hosted) const;
  // Whether this follower has last said that it has no room.
  bool IsFull(const HostedReplica& hosted, const ReplicaKey& follower) const;

 private:
  std::optional<bool> HasPlenty(const HostedReplica& hosted, const ReplicaKey& voter) const;
  bool AnyVoterHas(const HostedReplica& hosted, bool (*matches)(DiskRoom)) const;
  bool MajorityHasPlenty(const HostedReplica& hosted) const;

  const ShardContext& context_;
  const LeaderSessions& sessions_;
  DiskRoom own_;
  bool compact_early_ = false;
};

}  // namespace quorum::shard
