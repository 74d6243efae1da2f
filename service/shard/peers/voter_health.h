// VoterHealthChecker: the one definition of "the majority can rely on this voter now", for the
// partitions that this node leads. A replica is healthy if all of this holds:
//
//   1. the leader has heard from it within the fetch timeout, and it is neither loading a snapshot
//      nor being rebuilt after data loss;
//   2. its disk has ample space, because a leader accepts appends only while a majority has space;
//   3. if it lacks records, however few, it has made progress lately and has not lagged for long;
//   4. each other voter that the leader hears from can reach its node. A follower opens its own
//      connections, so it may fetch well although no Vote request could reach it.
//
// The metadata log takes records on a full disk too. Rule 2 still applies to it: every node
// replicates that log, so the controller learns from this check which nodes can take new replicas.
//
// Thread: the shard thread.

#pragma once

#include <utility>
#include <vector>

#include "base/ids.h"
#include "service/raft/soundness.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class VoterHealthChecker {
 public:
  // The limits of rule 3, in fetch timeouts. A leader records an idle follower as caught up only
  // about every 1.5 timeouts, so the first limit must be well above that.
  static constexpr int kTimeoutsUntilStalled = 3;
  static constexpr int kTimeoutsUntilBehind = 15;

  VoterHealthChecker(const ShardContext& context, const LeaderSessions& sessions,
                     const DiskRooms& rooms)
      : context_(context), sessions_(sessions), rooms_(rooms) {}

  // `cuts` are the pairs of nodes of which the first cannot connect to the second.
  void SetCuts(Cuts cuts) { cuts_ = std::move(cuts); }

  // The health of a voter or an observer: kSound, or the fault. `hosted` must be the leader.
  raft::Soundness Judge(const HostedReplica& hosted, const ReplicaKey& key) const;
  // The health of each voter. Empty if this node does not lead the partition.
  std::vector<std::pair<NodeId, raft::Soundness>> JudgeVoters(const HostedReplica& hosted) const;

  // True if a node is low on disk space or cannot be reached. Both can change without any Raft
  // event.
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
