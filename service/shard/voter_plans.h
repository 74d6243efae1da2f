// VoterPlans: leads the voters of each partition towards the plan of the catalog
// (docs/internals/voters.md).
//
// On a leader it takes the steps that service/raft/plan_steps.h chooses. On a replica that is
// assigned and not yet a voter, it finds out which voters can connect to this node. A replica that
// only fetches needs no such connection, so a wrong address would show only in the next election.
//
// Thread: the shard thread.

#pragma once

#include <map>
#include <set>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/plan_steps.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class VoterPlans {
 public:
  VoterPlans(const ShardContext& context, const LeaderSessions& sessions, const ImageShelf& shelf,
             Agenda* agenda)
      : context_(context), sessions_(sessions), shelf_(shelf), agenda_(*agenda) {}

  // Whether Look has anything to do. This is asked after each step of a replica.
  bool NeedsLook(const HostedReplica& hosted) const;
  void Look(const HostedReplica& hosted, Steps& steps);
  // See raft::ReplicaReport::reached_by.
  std::vector<NodeId> ReachedBy(const HostedReplica& hosted) const;
  // Fills in the fields about changes of the voters.
  void Describe(const HostedReplica& hosted, PartitionDescription* description) const;
  // The replica is closed, or has a plan of another version.
  void Forget(PartitionId partition) { efforts_.erase(partition); }

 private:
  // The work of a leader on one plan.
  struct Effort {
    MonoTime since;
    int hand_overs = 0;
    MonoTime hand_over_at = MonoTime::min();
  };

  // Whether one voter can connect to this node. All partitions of the shard share the answer.
  struct Reach {
    MonoTime until = MonoTime::min();
    MonoTime ask_at = MonoTime::min();
    // The partitions that wait for the answer to the question that is out.
    std::set<PartitionId> waiting;
  };

  bool IsJoining(const HostedReplica& hosted) const;
  bool NeedsImageFrom(const HostedReplica& hosted, const VoterSet& next) const;
  raft::PlanStep NextStep(const HostedReplica& hosted) const;
  void Lead(const HostedReplica& hosted, Steps& steps);
  void AskForDialBack(PartitionId partition, const ReplicaKey& voter);

  const ShardContext& context_;
  const LeaderSessions& sessions_;
  const ImageShelf& shelf_;
  Agenda& agenda_;
  std::map<PartitionId, Effort> efforts_;
  // One entry for each directory that was a voter where this node has joined.
  std::map<ReplicaKey, Reach> reaches_;
};

}  // namespace quorum::shard
