#include "service/shard/calls/proofs.h"

#include <algorithm>
#include <utility>

namespace quorum::shard {

void RefuseDescribe(const DescribeCall& call, raft::RaftError error) {
  PartitionDescription description;
  description.partition = call.partition;
  description.error = error;
  call.done(std::move(description));
}

void Proofs::Await(DescribeCall call) {
  const HostedReplica& hosted = *replicas_.Find(call.partition);
  // A new leader does not know yet which records of its predecessors are committed.
  if (!hosted.replica.is_ready_leader()) {
    RefuseDescribe(call, raft::RaftError::kNotLeaderOrFollower);
  } else if (waiting_.size() >= context_.config.parked_reads_max) {
    context_.seams.observer.OnRefusal(raft::RaftError::kThrottled);
    RefuseDescribe(call, raft::RaftError::kThrottled);
  } else {
    waiting_.push_back(Waiting{std::move(call), BeginReadRound(sessions_, hosted)});
  }
}

std::vector<DescribeCall> Proofs::TakeProven() {
  std::vector<DescribeCall> proven;
  const auto over = std::remove_if(waiting_.begin(), waiting_.end(),
                                   [&](Waiting& waiting) { return IsOver(&waiting, &proven); });
  waiting_.erase(over, waiting_.end());
  return proven;
}

bool Proofs::IsOver(Waiting* waiting, std::vector<DescribeCall>* proven) {
  const DescribeCall& call = waiting->call;
  if (context_.now >= call.deadline) {
    RefuseDescribe(call, raft::RaftError::kRequestTimedOut);
    return true;
  }
  const HostedReplica* hosted = replicas_.Find(call.partition);
  // The proof is about one epoch. The next leader has to prove its own leadership.
  if (hosted == nullptr || !Leads(hosted->replica) ||
      hosted->replica.election().epoch != waiting->round.epoch) {
    RefuseDescribe(call, raft::RaftError::kNotLeaderOrFollower);
    return true;
  }
  // Only session requests prove anything. But a leader that has become the only voter needs none.
  const bool same_voters = waiting->round.voters == hosted->replica.voters().LatestOffset();
  if (same_voters && waiting->looked_at == sessions_.requests()) return false;
  waiting->looked_at = sessions_.requests();
  FollowVoterChange(sessions_, *hosted, &waiting->round);
  if (IsProven(sessions_, context_.config.self, *hosted, waiting->round)) {
    proven->push_back(std::move(waiting->call));
    return true;
  }
  AskVoters(&sessions_, *hosted, waiting->round);
  return false;
}

MonoTime Proofs::next_deadline() const {
  MonoTime next = kNever;
  for (const Waiting& waiting : waiting_) next = std::min(next, waiting.call.deadline);
  return next;
}

}  // namespace quorum::shard
