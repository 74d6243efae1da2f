#include "service/shard/peers/replica_timers.h"

#include <algorithm>
#include <vector>

#include "service/shard/peers/liveness.h"

namespace quorum::shard {

HostedReplica* ReplicaTimers::TakeDue() {
  if (!armed_.IsDue(context_.now)) return nullptr;
  HostedReplica* hosted = replicas_.Find(armed_.first());
  Arm(*hosted, kNever);
  return hosted;
}

raft::TimerFired ReplicaTimers::Fired(const HostedReplica& hosted) const {
  switch (hosted.replica.role()) {
    case raft::RoleKind::kLeader:
      return raft::TimerFired{leader_sessions_.Seen(hosted)};
    case raft::RoleKind::kFollower:
      return raft::TimerFired{follower_sessions_.Seen(hosted)};
    case raft::RoleKind::kUnattached:
    case raft::RoleKind::kProspective:
    case raft::RoleKind::kCandidate:
    case raft::RoleKind::kResigned:
      return raft::TimerFired{};
  }
  return raft::TimerFired{};
}

bool ReplicaTimers::Rest(HostedReplica& hosted, const raft::TimerFired& fired) {
  const raft::Replica& replica = hosted.replica;
  if (!replica.MayRest(fired, context_.now)) return false;
  if (replica.role() == raft::RoleKind::kFollower) {
    RelyOn(LinkKey{*replica.election().leader, hosted.lane}, &relied_on_leaders_);
  } else {
    // An observer may be silent for long, and no timer depends on it.
    for (const raft::PeerSeen& seen : fired.seen) {
      if (!replica.voters().Latest().Contains(seen.peer)) continue;
      RelyOn(SessionKey{seen.peer, hosted.lane}, &relied_on_followers_);
    }
  }
  hosted.resting = true;
  ++resting_;
  return true;
}

void ReplicaTimers::Wake(HostedReplica& hosted, std::optional<MonoTime> leader_heard) {
  if (!hosted.resting) return;
  hosted.resting = false;
  --resting_;
  std::vector<raft::PeerSeen> seen = Fired(hosted).seen;
  const std::optional<ReplicaKey>& leader = hosted.replica.election().leader;
  if (leader_heard.has_value() && leader.has_value()) {
    seen.push_back(raft::PeerSeen{*leader, *leader_heard});
  }
  // The replica gets the deadline that its timer would have now if it had never rested.
  Arm(hosted, hosted.replica.Renew(seen, context_.now));
}

void ReplicaTimers::Wake(PartitionId partition, std::optional<MonoTime> leader_heard) {
  if (resting_ == 0) return;
  HostedReplica* hosted = replicas_.Find(partition);
  if (hosted != nullptr) Wake(*hosted, leader_heard);
}

void ReplicaTimers::WakeLanes(const std::set<Lane>& lanes) {
  if (lanes.empty() || resting_ == 0) return;
  for (auto& [id, hosted] : replicas_) {
    if (lanes.count(hosted.lane) > 0) Wake(hosted);
  }
}

void ReplicaTimers::WakeAfterSilence() {
  if (context_.now < silence_due_) return;
  std::set<Lane> silent;
  const MonoTime leaders = TakeSilent(&relied_on_leaders_, &silent);
  const MonoTime followers = TakeSilent(&relied_on_followers_, &silent);
  silence_due_ = std::min(leaders, followers);
  WakeLanes(silent);
}

MonoTime ReplicaTimers::SilentAt(const LinkKey& leader) const {
  const FollowerSession* session = follower_sessions_.Find(leader);
  if (session == nullptr) return context_.now;
  return HeardAt(context_, leader.peer, *session) + context_.config.raft.fetch_timeout;
}

MonoTime ReplicaTimers::SilentAt(const SessionKey& follower) const {
  const LeaderSession* session = leader_sessions_.FindFollower(follower.follower, follower.lane);
  if (session == nullptr) return context_.now;
  // A leader may rest only while the last request of a follower is younger than this.
  return HeardAt(context_, *session) + context_.config.raft.fetch_timeout * 3 / 4;
}

template <typename Key>
void ReplicaTimers::RelyOn(const Key& session, std::set<Key>* relied_on) {
  relied_on->insert(session);
  silence_due_ = std::min(silence_due_, SilentAt(session));
}

// Takes out the sessions that are silent, and notes their lanes. Returns when the next one may be.
template <typename Key>
MonoTime ReplicaTimers::TakeSilent(std::set<Key>* relied_on, std::set<Lane>* silent) const {
  MonoTime next = kNever;
  for (auto session = relied_on->begin(); session != relied_on->end();) {
    const MonoTime at = SilentAt(*session);
    if (at <= context_.now) {
      silent->insert(session->lane);
      session = relied_on->erase(session);
    } else {
      next = std::min(next, at);
      ++session;
    }
  }
  return next;
}

}  // namespace quorum::shard
