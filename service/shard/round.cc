// Runs a round. It ends with one write for all replicas, and at most one request per
// destination and kind.

#include <algorithm>
#include <utility>

#include "service/shard/router.h"

namespace quorum::shard {

MonoTime Router::RunOnce() {
  const MonoTime now = context_.now = context_.seams.clock.Now();
  // If the shard has slept for longer than a leader may be out of touch, the messages in the
  // mailbox are old. They must not count as signs of life, so a leader resigns before it answers a
  // reader.
  if (due_ < now - context_.config.raft.fetch_timeout * 3 / 2) FireTimers();
  items_.clear();
  mailbox_.Drain(context_.config.round_items_max, &items_);
  size_t appended = 0;
  clients_.Drain(context_.config.round_items_max, &items_, [&](const MailboxItem& next) {
    const auto* append = std::get_if<PostedAppend>(&next);
    if (append == nullptr) return true;
    const bool is_first = appended == 0;
    appended += append->call.draft.records.size();
    return is_first || appended <= context_.config.round_append_bytes_max;
  });
  for (MailboxItem& item : items_) OnItem(std::move(item));
  FireTimers();
  FinishRound();
  const bool more = mailbox_.size() > 0 || clients_.size() > 0;
  return due_ = more ? now : NextDeadline();
}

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
  log_.FinishRound();
  writer_.Submit([this](uint64_t number) {
    PostCompletion(mailbox_, [this, number](Steps&) { OnWriteDurable(number); });
  });
  CheckShutdown();
}

void Router::FinishFetches() {
  fetches_.EndBrokenSessions(steps_);
  fetches_.ParkAgain(steps_);
  do {
    RunSteps();
    fetches_.FlushSessions();
  } while (fetches_.ParkAgain(steps_));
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
  suspicions_.Run(steps_);
  RunSteps();
  witnesses_.SendRequests();
  links_.SendRequests(rooms_.own(), witnesses_.AllowVotes());
}

MonoTime Router::NextDeadline() const {
  return std::min({timers_.next_deadline(), links_.next_deadline(), fetches_.next_deadline(),
                   log_.next_deadline(), appends_.next_deadline(), reads_.next_deadline(),
                   proofs_.next_deadline(), agenda_.next_deadline(), downloads_.next_deadline(),
                   scrubber_.next_deadline(), witnesses_.next_deadline(),
                   suspicions_.next_deadline()});
}

}  // namespace quorum::shard
