// ReplicaTimers: when each replica of a shard must be stepped again.
//
// The problem: the timer of an idle replica would fire a few times a second, only to find that
// nothing has expired. With ten thousand partitions, the shard would do nothing else. But the fetch
// sessions with the peers already prove, for all partitions at once, that these peers are alive.
//
// The idea: when a timer is due and the sessions vouch for everything that the replica watches, the
// replica gives up its timer. From then on it *rests*, and relies on these sessions. It wakes:
//   1. before anything happens to it, so before each step;
//   2. before an answer takes back a claim of a session about it, and before a session ends;
//   3. when a session that it relies on has been silent for as long as its timer would allow.
//
// A replica that wakes learns when the sessions have last heard its peers. If it woke too late, the
// sessions could no longer tell. Its deadline would then seem long past, and it would campaign or
// resign although its peers are well. Hence the rule for this folder: wake the replica first, then
// change the session.
//
// Thread: the shard thread.

#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/deadline_set.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class ReplicaTimers {
 public:
  ReplicaTimers(const ShardContext& context, ReplicaTable* replicas,
                const LeaderSessions& leader_sessions, const FollowerSessions& follower_sessions)
      : context_(context),
        replicas_(*replicas),
        leader_sessions_(leader_sessions),
        follower_sessions_(follower_sessions) {}

  // Replaces the deadline of the replica's timer; kNever stops it.
  void Arm(HostedReplica& hosted, MonoTime deadline) {
    armed_.Move(hosted.id, &hosted.armed, deadline);
  }
  // A replica whose timer is due, with the timer stopped. Null if there is none.
  HostedReplica* TakeDue();
  // The event for the replica's timer. It says when the sessions have last heard the replica's
  // peers.
  raft::TimerFired Fired(const HostedReplica& hosted) const;

  // Whether the due timer can be given up. If so, the replica rests from now on.
  bool Rest(HostedReplica& hosted, const raft::TimerFired& fired);
  // Ends the rest of a replica. Does nothing if it does not rest. `leader_heard` tells when its
  // leader was last heard, in case the session can no longer tell.
  void Wake(HostedReplica& hosted, std::optional<MonoTime> leader_heard = std::nullopt);
  void Wake(PartitionId partition, std::optional<MonoTime> leader_heard = std::nullopt);
  void WakeLanes(const std::set<Lane>& lanes);
  void WakeAfterSilence();

  // When TakeDue or WakeAfterSilence has something to do.
  MonoTime next_deadline() const { return std::min(armed_.next(), silence_due_); }
  size_t resting() const { return resting_; }

 private:
  // When the replicas that rely on a silent session must wake: no later than their timers would
  // have fired.
  MonoTime SilentAt(const LinkKey& leader) const;
  MonoTime SilentAt(const SessionKey& follower) const;
  template <typename Key>
  void RelyOn(const Key& session, std::set<Key>* relied_on);
  template <typename Key>
  MonoTime TakeSilent(std::set<Key>* relied_on, std::set<Lane>* silent) const;

  const ShardContext& context_;
  ReplicaTable& replicas_;
  const LeaderSessions& leader_sessions_;
  const FollowerSessions& follower_sessions_;

  DeadlineSet<PartitionId> armed_;
  size_t resting_ = 0;
  // The sessions that resting replicas rely on, and when the first of these may have been silent
  // for too long.
  std::set<LinkKey> relied_on_leaders_;
  std::set<SessionKey> relied_on_followers_;
  MonoTime silence_due_ = kNever;
};

}  // namespace quorum::shard
