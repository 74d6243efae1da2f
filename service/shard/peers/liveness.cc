#include "service/shard/peers/liveness.h"

#include <algorithm>
#include <optional>

namespace quorum::shard {

MonoTime HeardAt(const ShardContext& context, const ReplicaKey& leader,
                 const FollowerSession& session) {
  const std::optional<Incarnation>& start = session.leader_incarnation();
  if (!start.has_value()) return session.answered_at();
  return std::max(session.answered_at(), context.seams.pulse.HeardAt(leader, *start));
}

MonoTime HeardAt(const ShardContext& context, const LeaderSession& session) {
  const raft::Config& config = context.config.raft;
  // A follower that still uses this session sends its next request within this time. If none has
  // come, the follower has ended the session. Its process may still be alive, but that says nothing
  // about the partitions of this session.
  const Duration healthy = IdleFetchWait(config) + config.fetch_max_wait + config.request_timeout;
  if (session.executed_at() + healthy < context.now) return session.executed_at();
  const PeerIdentity& follower = session.follower();
  return std::max(session.executed_at(),
                  context.seams.pulse.HeardAt(follower.key, *follower.incarnation));
}

Duration IdleFetchWait(const raft::Config& config) {
  constexpr int kOrdinaryWaits = 10;
  return kOrdinaryWaits * config.fetch_max_wait;
}

}  // namespace quorum::shard
