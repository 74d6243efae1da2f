// Proofs: questions that only a leader may answer, and only if it can prove that it still led when
// it was asked (read_rounds.h). Linearizable reads are such questions: their answer covers every
// record that was acknowledged before the question, by whichever leader.
//
// A question waits here until a majority of the voters has proved the leadership. Then the router
// takes it back and answers it from the state that the replica has by then, which is at least as
// new.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/time.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/peers/read_rounds.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

// Answers with an error, and with nothing about the replica.
void RefuseDescribe(const DescribeCall& call, raft::RaftError error);

class Proofs {
 public:
  Proofs(const ShardContext& context, const ReplicaTable& replicas, LeaderSessions* sessions)
      : context_(context), replicas_(replicas), sessions_(*sessions) {}

  // Takes a question for a partition that is open here. If this replica cannot lead long enough to
  // answer it, the call ends with NOT_LEADER_OR_FOLLOWER or REQUEST_TIMED_OUT.
  void Await(DescribeCall call);
  // At the end of a round: returns the questions that may be answered now, and asks for the answers
  // that the proofs of the others wait for.
  std::vector<DescribeCall> TakeProven();

  size_t waiting() const { return waiting_.size(); }
  // When TakeProven has something to do although no session request has come.
  MonoTime next_deadline() const;

 private:
  struct Waiting {
    DescribeCall call;
    ReadRound round;
    // The last session request when this was looked at; 0 for a new question.
    uint64_t looked_at = 0;
  };

  // Whether the question is over, proven or not. If it is not proven, its caller has the error.
  bool IsOver(Waiting* waiting, std::vector<DescribeCall>* proven);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  LeaderSessions& sessions_;
  // In the order in which the questions came. Bounded by ShardConfig::parked_reads_max.
  std::vector<Waiting> waiting_;
};

}  // namespace quorum::shard
