// LeaderSessions and FollowerSessions: all fetch sessions of a shard, and what they show about the
// life of other nodes.
//
// Thread: the shard thread.

#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/raft/replica.h"
#include "service/shard/peers/follower_session.h"
#include "service/shard/peers/leader_session.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

// The peer and the lane of a follower's session. The peer is named by its replica key, because a
// node with a new data directory is another peer.
struct LinkKey {
  ReplicaKey peer;
  Lane lane;
  auto operator<=>(const LinkKey&) const = default;
};

// The follower and the first lane of a leader's session. Two data directories of one node id may
// run at the same time, by mistake or because a replaced one has returned. Each has its own
// session, so that neither ends that of the other.
struct SessionKey {
  ReplicaKey follower;
  Lane lane;
  auto operator<=>(const SessionKey&) const = default;
};

// The sessions in which others fetch from this shard.
class LeaderSessions {
 public:
  using Sessions = std::map<SessionKey, LeaderSession>;

  explicit LeaderSessions(const ShardContext& context) : context_(context) {}
  LeaderSessions(const LeaderSessions&) = delete;
  LeaderSessions& operator=(const LeaderSessions&) = delete;

  Sessions& all() { return sessions_; }
  const Sessions& all() const { return sessions_; }

  // Null if there is none.
  LeaderSession* Find(const SessionKey& key);
  // The session of exactly this replica key that carries the lane. There is at most one.
  LeaderSession* FindFollower(const ReplicaKey& follower, Lane lane);
  const LeaderSession* FindFollower(const ReplicaKey& follower, Lane lane) const;

  LeaderSession& Open(const PeerIdentity& follower, const std::set<Lane>& lanes,
                      uint64_t session_id);
  void Erase(const SessionKey& key) { sessions_.erase(key); }

  // Call this when the replica has left its role or epoch: the claims of the sessions about it no
  // longer hold.
  void Withdraw(const HostedReplica& hosted);
  // Call this when the start of the log has risen.
  void NoteTrim(const HostedReplica& hosted);
  // Every request that waits is answered at once.
  void HurryAll();

  // When the process of the follower was last heard. Absent if the follower does not follow the
  // replica in its present epoch.
  std::optional<MonoTime> SeenAt(const LeaderSession& session, const HostedReplica& hosted) const;
  // When the followers of the replica were last heard: voters and observers.
  std::vector<raft::PeerSeen> Seen(const HostedReplica& hosted) const;
  // Updates the times in a row of DescribeQuorum. A session vouches for all its partitions at once,
  // and the replica itself does not know of that.
  void Complete(const HostedReplica& hosted, raft::ReplicaDescription* row) const;

  // Session requests that were executed, plus 1.
  uint64_t requests() const { return requests_; }
  void CountRequest() { ++requests_; }

 private:
  // The slots of the disk-read budget that the follower's other sessions use.
  size_t OtherReadSlots(const SessionKey& key) const;

  const ShardContext& context_;
  Sessions sessions_;
  uint64_t requests_ = 1;
};

// The sessions in which this shard fetches from others.
class FollowerSessions {
 public:
  using Sessions = std::map<LinkKey, FollowerSession>;

  explicit FollowerSessions(const ShardContext& context) : context_(context) {}

  Sessions& all() { return sessions_; }

  // The session that carries the lane; null if there is none.
  FollowerSession* Find(const LinkKey& link);
  const FollowerSession* Find(const LinkKey& link) const;
  // See ReadResult::as_of.
  std::optional<Duration> AsOf(const HostedReplica& hosted) const;
  // Creates the session if there is none.
  FollowerSession& With(const LinkKey& link);

  // See SessionRequestPlace::lane_stride. It is 0 until the peer has reported its shard count.
  uint32_t StrideOf(const ReplicaKey& peer) const;
  // Replaces all sessions with the peer. Returns the partitions whose pending Fetches have moved.
  std::vector<PartitionId> Regroup(const ReplicaKey& peer, uint32_t stride);

  // When the leader of the replica was last heard. Empty if the session does not show that it still
  // leads.
  std::vector<raft::PeerSeen> Seen(const HostedReplica& hosted) const;

 private:
  LinkKey FirstLane(const LinkKey& link) const;

  const ShardContext& context_;
  Sessions sessions_;
  // One for each directory that has led a replica of this shard.
  std::map<ReplicaKey, uint32_t> strides_;
  uint64_t next_session_id_ = 1;
};

}  // namespace quorum::shard
