// Liveness: when the process at the other end of a fetch session was last heard.
//
// The requests of an idle session wait for seconds, so the session itself hears little. But two
// nodes have up to one session for each of sixteen lanes. A message on any of them proves that
// the process is alive, so all of them share this knowledge (peer_pulse.h).
//
// Thread: the shard thread.

#pragma once

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/config.h"
#include "service/shard/peers/follower_session.h"
#include "service/shard/peers/leader_session.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

// When the process of the leader was last heard, by this session or by another one.
MonoTime HeardAt(const ShardContext& context, const ReplicaKey& leader,
                 const FollowerSession& session);

// When the process of the follower was last heard.
MonoTime HeardAt(const ShardContext& context, const LeaderSession& session);

// How long the Fetch of an idle session may wait for news. An ordinary one waits for
// fetch_max_wait.
Duration IdleFetchWait(const raft::Config& config);

}  // namespace quorum::shard
