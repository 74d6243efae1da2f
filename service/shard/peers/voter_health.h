// VoterHealthChecker: the one definition of "the majority can rely on this voter now", for the
// partitions that are led here. A replica is healthy if all of this holds:
//
//   1. the leader has heard it within the fetch timeout, and it neither loads nor is rebuilt;
//   2. its disk has ample space, because a leader takes records only while a majority has;
//   3. if it lacks records, however few, it has got some lately, and it has not lagged for long;
//   4. each other voter that the leader hears can reach its node. A follower opens its connections
//      itself, so it may fetch well although it would get no request for its vote.
//
// The metadata log takes records on a full disk too. Rule 2 holds for it all the same: every node
// replicates that log, so the controller learns from this check which nodes can take new replicas.
//
// Thread: the shard thread.

#pragma once

#include <utility>
#include <vector>

#include "service/base/ids.h"
#include "service/raft/soundness.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class VoterHealthChecker {
 public:
  // The limits of rule 3, in fetch timeouts. A leader notes only about every 1.5 timeouts that an
  // idle follower has all records, so the first limit must be well above that.
  static constexpr int kTimeoutsUntilStalled = 3;
  static constexpr int kTimeoutsUntilBehind = 15;

  VoterHealthChecker(const ShardContext& context, const LeaderSessions& sessions,
                     const DiskRooms& rooms)
      : context_(context), sessions_(sessions), rooms_(rooms) {}

  void SetCuts(Cuts cuts) { cuts_ = std::move(cuts); }

  // Judges a voter or an observer. `hosted` must lead.
  raft::Soundness Judge(const HostedReplica& hosted, const ReplicaKey& key) const;
  // Judges each voter. Empty if the partition is not led here.
  std::vector<std::pair<NodeId, raft::Soundness>> JudgeVoters(const HostedReplica& hosted) const;

  // True if a node is low on disk space or cannot be reached. Both begin and end without a step of
  // a replica.
  bool KnowsDegradedNode() const;

 private:
  bool Hears(const HostedReplica& hosted, const ReplicaKey& key) const;
  raft::Soundness JudgeFollower(const HostedReplica& hosted, const ReplicaKey& key) const;
  bool IsCutOff(const HostedReplica& hosted, NodeId node) const;

  const ShardContext& context_;
  const LeaderSessions& sessions_;
  const DiskRooms& rooms_;
  Cuts cuts_;
};

}  // namespace quorum::shard
