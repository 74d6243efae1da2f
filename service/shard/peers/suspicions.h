// Suspicions connects a shard to the process's SilenceDetector. It names the nodes that the shard
// follows, sends the probes, and tells the followers of a suspected node.
//
// Thread: the shard thread.

#pragma once

#include <set>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/peers/replica_timers.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Suspicions {
 public:
  Suspicions(const ShardContext& context, const ReplicaTable& replicas, FollowerSessions* sessions)
      : context_(context), replicas_(replicas), sessions_(*sessions) {}

  // Call this in each round.
  void Run(Steps& steps);
  MonoTime next_deadline() const { return due_; }

 private:
  bool OnlyObserves(const FollowerSession& session) const;
  void Probe(const LinkKey& link);
  void Tell(const ReplicaKey& leader, bool suspected, Steps& steps);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  FollowerSessions& sessions_;
  std::set<ReplicaKey> suspected_;
  // kNever while nothing is watched.
  MonoTime due_ = kNever;
};

}  // namespace quorum::shard
