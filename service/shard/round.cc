// Fires the timers, and ends a round: one write for all replicas, and at most one request per
// destination and kind.

#include <algorithm>

#include "service/shard/router.h"

namespace quorum::shard {

void Router::FireTimers() {
  timers_.WakeAfterSilence();
  for (size_t count = 0; count < context_.config.round_timers_max; ++count) {
    HostedReplica* hosted = timers_.TakeDue();
    if (hosted == nullptr) return;
    const raft::TimerFired fired = timers_.Fired(*hosted);
    if (!timers_.Rest(*hosted, fired)) Step(*hosted, fired);
  }
}

void Router::FinishRound() {
  // router.h explains this order (rule 5).
  appends_.Expire();
  reads_.Expire();
  appends_.ConcludeProven();
  for (const DescribeCall& call : proofs_.TakeProven()) {
    Describe(*replicas_.Find(call.partition), call);
  }
  Upkeep();
  FinishFetches();
  FinishRequests();
  FinishWrites();
  CheckShutdown();
}

void Router::FinishFetches() {
  fetches_.EndBrokenSessions(steps_);
  RunSteps();
  fetches_.FlushSessions();
  for (const uint64_t fetch : fetches_.Loose()) {
    fetches_.EndWait(fetch, steps_);
    RunSteps();
    fetches_.FinishLoose(fetch);
  }
}

void Router::FinishRequests() {
  for (const PeerLinks::SilentLeader& leader : links_.FindSilentLeaders()) {
    links_.GiveUp(leader, steps_);
    RunSteps();
  }
  witnesses_.SendRequests();
  links_.SendRequests(rooms_.own(), witnesses_.AllowVotes());
}

void Router::FinishWrites() {
  log_.FinishRound();
  writer_.Submit([this, &mailbox = context_.mailbox](uint64_t number) {
    PostCompletion(mailbox, Completion([this, number](Steps&) { OnWriteDurable(number); }));
  });
}

MonoTime Router::NextDeadline() const {
  return std::min({timers_.next_deadline(), links_.next_deadline(), fetches_.next_deadline(),
                   log_.next_deadline(), appends_.next_deadline(), reads_.next_deadline(),
                   proofs_.next_deadline(), agenda_.next_deadline(), downloads_.next_deadline(),
                   scrubber_.next_deadline(), witnesses_.next_deadline()});
}

}  // namespace quorum::shard
