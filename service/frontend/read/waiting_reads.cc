#include "service/frontend/read/waiting_reads.h"

#include <algorithm>
#include <utility>

namespace quorum::transport {
namespace {

// Whether the shard has answered only because the deadline of the call has come.
bool IsWithoutNews(const shard::ReadCall& call, const shard::ReadResult& result) {
  return result.error == raft::RaftError::kNone && result.batches.empty() &&
         !result.below_log_start && call.seen_epoch == result.hint.epoch &&
         call.seen_high_watermark == result.exposed;
}

}  // namespace

WaitingReads::Question WaitingReads::QuestionOf(const shard::ReadCall& call) {
  return {call.from,           call.continues,           call.position.offset,
          call.position.epoch, call.seen_high_watermark, call.seen_epoch};
}

MonoTime WaitingReads::ReleaseOf(MonoTime deadline) const {
  if (deadline >= pause_end_) return pause_end_;
  return deadline - deadline.time_since_epoch() % kEarlyGrid;
}

void WaitingReads::Add(shard::ReadCall call, TailWaiter waiter, MonoTime now) {
  const MonoTime deadline = call.deadline;
  if (now >= pause_end_ || now >= ReleaseOf(deadline)) {
    return Ask(std::move(call), std::move(waiter), now);
  }
  paused_.emplace(deadline, Paused{std::move(call), std::move(waiter)});
}

// The earliest deadline comes first, so each group makes one call.
void WaitingReads::Release(MonoTime now) {
  while (!paused_.empty() && now >= next_release()) {
    Paused& first = paused_.begin()->second;
    Ask(std::move(first.call), std::move(first.waiter), now);
    paused_.erase(paused_.begin());
  }
}

// A call cannot be taken back. So an earlier deadline needs a second call, and the group takes
// whichever answer comes first.
void WaitingReads::Ask(shard::ReadCall call, TailWaiter waiter, MonoTime now) {
  Group& group = groups_[QuestionOf(call)];
  const bool covered = !group.reads.empty() && group.answered_by <= call.deadline;
  group.reads.emplace(call.deadline, Asking{std::move(waiter), now >= pause_end_});
  if (covered) return;
  group.answered_by = call.deadline;
  calls_.push_back(std::move(call));
}

WaitingReads::Answered WaitingReads::Answer(const shard::ReadCall& call,
                                            const shard::ReadResult& result, MonoTime now) {
  Answered answered;
  const auto found = groups_.find(QuestionOf(call));
  if (found == groups_.end()) return answered;
  Group& group = found->second;
  const bool news = !IsWithoutNews(call, result);
  const MonoTime due = news ? kNever : std::max(now, call.deadline);
  while (!group.reads.empty() && group.reads.begin()->first <= due) {
    Asking& first = group.reads.begin()->second;
    if (news && first.counts) ++answered.messages;
    answered.waiters.push_back(std::move(first.waiter));
    group.reads.erase(group.reads.begin());
  }
  if (group.reads.empty()) {
    groups_.erase(found);
  } else if (group.answered_by <= due) {
    group.answered_by = group.reads.begin()->first;
    calls_.push_back(call);
    calls_.back().deadline = group.answered_by;
  }
  return answered;
}

void WaitingReads::PauseUntil(MonoTime end) { pause_end_ = std::max(pause_end_, end); }

std::vector<shard::ReadCall> WaitingReads::TakeCalls() { return std::exchange(calls_, {}); }

MonoTime WaitingReads::next_release() const {
  return paused_.empty() ? kNever : ReleaseOf(paused_.begin()->first);
}

}  // namespace quorum::transport
