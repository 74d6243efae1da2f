#include "service/shard/peers/session_tables.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "service/shard/peers/liveness.h"

namespace quorum::shard {

LeaderSession* LeaderSessions::Find(const SessionKey& key) {
  const auto found = sessions_.find(key);
  return found == sessions_.end() ? nullptr : &found->second;
}

LeaderSession* LeaderSessions::FindFollower(const ReplicaKey& follower, Lane lane) {
  const LeaderSession* session = std::as_const(*this).FindFollower(follower, lane);
  return session == nullptr ? nullptr : Find(SessionKey{follower, *session->lanes().begin()});
}

const LeaderSession* LeaderSessions::FindFollower(const ReplicaKey& follower, Lane lane) const {
  auto below = std::make_reverse_iterator(sessions_.upper_bound(SessionKey{follower, lane}));
  for (; below != sessions_.rend() && below->first.follower == follower; ++below) {
    if (below->second.Carries(lane)) return &below->second;
  }
  return nullptr;
}

LeaderSession& LeaderSessions::Open(const PeerIdentity& follower, const std::set<Lane>& lanes,
                                    uint64_t session_id) {
  const SessionKey key{follower.key, *lanes.begin()};
  return sessions_
      .try_emplace(key, follower, session_id, lanes, context_.config.fetch_bytes_max,
                   [this, key] { return OtherReadSlots(key); })
      .first->second;
}

size_t LeaderSessions::OtherReadSlots(const SessionKey& key) const {
  size_t slots = 0;
  auto other = sessions_.lower_bound(SessionKey{key.follower, Lane(0)});
  for (; other != sessions_.end() && other->first.follower == key.follower; ++other) {
    if (other->first.lane != key.lane) slots += other->second.UsedReadSlots();
  }
  return slots;
}

void LeaderSessions::Withdraw(const HostedReplica& hosted) {
  for (auto& [key, session] : sessions_) {
    if (session.Carries(hosted.lane)) session.Withdraw(hosted.id);
  }
}

void LeaderSessions::NoteTrim(const HostedReplica& hosted) {
  for (auto& [key, session] : sessions_) {
    if (session.Carries(hosted.lane)) session.NoteTrim(hosted.id, hosted.replica.log().start());
  }
}

void LeaderSessions::HurryAll() {
  for (auto& [key, session] : sessions_) session.Hurry();
}

std::optional<MonoTime> LeaderSessions::SeenAt(const LeaderSession& session,
                                               const HostedReplica& hosted) const {
  const auto seen = session.LastSeen(hosted.id, hosted.replica.election().epoch);
  if (!seen.has_value()) return std::nullopt;
  return HeardAt(context_, session);
}

std::vector<raft::PeerSeen> LeaderSessions::Seen(const HostedReplica& hosted) const {
  std::vector<raft::PeerSeen> seen;
  for (const auto& [key, session] : sessions_) {
    if (!session.Carries(hosted.lane)) continue;
    const auto at = SeenAt(session, hosted);
    if (at.has_value()) seen.push_back(raft::PeerSeen{session.follower().key, *at});
  }
  return seen;
}

void LeaderSessions::Complete(const HostedReplica& hosted, raft::ReplicaDescription* row) const {
  const LeaderSession* session = FindFollower(row->key, hosted.lane);
  if (session == nullptr) return;
  const auto seen = SeenAt(*session, hosted);
  if (!seen.has_value() || !row->last_fetch.has_value()) return;
  row->last_fetch = std::max(*row->last_fetch, *seen);
  // The leader's log end only rises. So a follower that holds all of it now held all of it then.
  if (row->refilling || row->log_end != hosted.replica.log().end()) return;
  row->last_caught_up = std::max(row->last_caught_up.value_or(*seen), *seen);
}

FollowerSession* FollowerSessions::Find(const LinkKey& link) {
  const auto found = sessions_.find(FirstLane(link));
  return found == sessions_.end() ? nullptr : &found->second;
}

const FollowerSession* FollowerSessions::Find(const LinkKey& link) const {
  const auto found = sessions_.find(FirstLane(link));
  return found == sessions_.end() ? nullptr : &found->second;
}

FollowerSession& FollowerSessions::With(const LinkKey& link) {
  return sessions_
      .try_emplace(FirstLane(link), &next_session_id_, context_.config.lane_count,
                   context_.config.fetch_entries_max, context_.config.fetch_linger)
      .first->second;
}

uint32_t FollowerSessions::StrideOf(const ReplicaKey& peer) const {
  const auto found = strides_.find(peer);
  return found == strides_.end() ? 0 : found->second;
}

LinkKey FollowerSessions::FirstLane(const LinkKey& link) const {
  const uint32_t stride = StrideOf(link.peer);
  return stride == 0 ? link : LinkKey{link.peer, Lane(link.lane.value() % stride)};
}

std::vector<PartitionId> FollowerSessions::Regroup(const ReplicaKey& peer, uint32_t stride) {
  Sessions old;
  auto next = sessions_.lower_bound(LinkKey{peer, Lane(0)});
  while (next != sessions_.end() && next->first.peer == peer) old.insert(sessions_.extract(next++));
  strides_[peer] = stride;
  std::vector<PartitionId> moved;
  for (const auto& [link, session] : old) {
    for (const auto& [entry, correlation] : session.Pending()) {
      const Lane lane = LaneOf(entry.partition, context_.config.lane_count);
      With(LinkKey{peer, lane}).Name(entry, correlation);
      moved.push_back(entry.partition);
    }
  }
  return moved;
}

std::vector<raft::PeerSeen> FollowerSessions::Seen(const HostedReplica& hosted) const {
  const auto& leader = hosted.replica.election().leader;
  if (!leader.has_value()) return {};
  const FollowerSession* session = Find(LinkKey{*leader, hosted.lane});
  if (session == nullptr) return {};
  if (!session->LastSeen(hosted.id, hosted.replica.incarnation()).has_value()) return {};
  return {raft::PeerSeen{*leader, HeardAt(context_, *leader, *session)}};
}

std::optional<Duration> FollowerSessions::AsOf(const HostedReplica& hosted) const {
  const raft::Replica& replica = hosted.replica;
  if (replica.is_ready_leader()) return Duration::zero();
  std::optional<MonoTime> at = hosted.confirmed_at;
  const auto& leader = replica.election().leader;
  const FollowerSession* session =
      leader.has_value() ? Find(LinkKey{*leader, hosted.lane}) : nullptr;
  // A leader may keep a new watermark back. So its silence confirms only a log that is exposed to
  // its end. That end must be of the leader's epoch: a leader that has committed nothing yet is
  // silent towards an observer, although an earlier leader may have committed more than it knows.
  const bool current = replica.exposed() == replica.log().end() &&
                       replica.log().EndPoint().epoch == replica.election().epoch;
  // After an older Fetch, the replica may have dropped records that the leader counts as sent.
  if (session != nullptr && !IsLoading(hosted) && current &&
      session->HasFetch(hosted.id, replica.state().fetch.outstanding)) {
    at = std::max(at, session->ConfirmedAt(hosted.id, replica.incarnation()));
  }
  if (!at.has_value()) return std::nullopt;
  return context_.now - *at;
}

}  // namespace quorum::shard
