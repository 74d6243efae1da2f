// Read rounds: the proof that a replica still led when it was asked (docs/internals/protocol.md,
// "ReadIndex").
//
// The problem: a leader that was replaced may not know it yet, for example because its process
// slept. Its statements about the log, such as "this batch does not follow", may then be wrong. Its
// own clock proves nothing. Neither do the requests that arrive, because a Fetch may have been sent
// long ago.
//
// The idea: each request of a fetch session names the newest answer that the follower has received.
// Suppose that the leader sends an answer after the question, and that a later request names this
// answer. Then the follower still followed the leader after the question. If a majority of the
// voters has proved that, no other leader can have committed anything that this one lacks.
//
// Thread: the shard thread.

#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/ids.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/hosted_replica.h"

namespace quorum::shard {

// The state of the leader's sessions when the question came.
struct ReadRound {
  struct Mark {
    // The start of the follower's process, because the next one numbers its sessions from 1 again.
    std::optional<Incarnation> life;
    uint64_t session_id = 0;
    uint64_t last_answer = 0;
  };
  Epoch epoch;
  // The offset of the voter set that was in force.
  std::optional<Offset> voters;
  // The sessions that were open. A session that is opened later sends all its answers after the
  // question, so it needs no mark.
  std::map<ReplicaKey, Mark> marks;
};

ReadRound BeginReadRound(const LeaderSessions& sessions, const HostedReplica& hosted);

// Begins the round again if the voter set has changed since. Call this before IsProven.
void FollowVoterChange(const LeaderSessions& sessions, const HostedReplica& hosted,
                       ReadRound* round);

// Whether a majority of the voters, with this replica, has proved that it followed after the
// question.
bool IsProven(const LeaderSessions& sessions, const ReplicaKey& self, const HostedReplica& hosted,
              const ReadRound& round);

// Makes the leader answer the waiting requests of voters early, because the proof needs answers. A
// request that was on its way when the round began proves nothing. So the request after it may have
// to be answered early too.
void AskVoters(LeaderSessions* sessions, const HostedReplica& hosted, const ReadRound& round);

}  // namespace quorum::shard
