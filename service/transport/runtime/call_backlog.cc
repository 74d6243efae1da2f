#include "service/transport/runtime/call_backlog.h"

#include <algorithm>

#include "service/rpc/call_error.h"

namespace quorum::transport {
namespace {

// In an overload, a call is refused on arrival if the oldest one has waited for this part of its
// timeout, and at its turn if it has waited for that part.
constexpr int kArrivalWaitShare = 32;
constexpr int kWaitShare = 8;

}  // namespace

void CallBacklog::Add(ServerCall& call, const CallHandler& handler, CallLoad load) {
  if (waiting_.empty() && starts_left_ > 0) {
    CountStart(load);
    return handler(call);
  }
  if (load == CallLoad::kUrgent && overtaken_ < kCallsPerTurn / 2 &&
      ++urgent_calls_[call.RemoteAddress()] <= kUrgentCallsPerTurn) {
    ++overtaken_;
    // Only a turn clears the counts, and connections come and go.
    AskForTurn();
    return handler(call);
  }
  const MonoTime now = clock_.Now();
  if (waiting_.empty()) {
    Begin(now);
  } else if (IsSurplusOnArrival(call.remaining(), now)) {
    return Refuse(call, now);
  }
  waiting_.push_back({&call, &handler, load, now});
  if (waiting_.size() > calls_max_) TakeOldest(/*is_full=*/true);
}

// A backlog that refusals keep short runs empty now and then, although the overload goes on.
void CallBacklog::Begin(MonoTime now) {
  AskForTurn();
  if (overload_timeout_.has_value() && now - taken_at_ < *overload_timeout_ / kArrivalWaitShare &&
      now - refused_at_ < *overload_timeout_ / kWaitShare) {
    return;
  }
  began_ = now;
  late_majority_ = 0;
  overload_timeout_.reset();
}

void CallBacklog::AskForTurn() {
  if (!std::exchange(awaits_turn_, true)) ask_for_turn_();
}

void CallBacklog::Turn() {
  awaits_turn_ = false;
  urgent_calls_.clear();
  starts_left_ = kCallsPerTurn - std::exchange(overtaken_, 0);
  refusals_left_ = kRefusalsPerTurn;
  while (!waiting_.empty() && starts_left_ > 0 && refusals_left_ > 0) TakeOldest(/*is_full=*/false);
  if (!waiting_.empty()) AskForTurn();
}

void CallBacklog::StartAll() {
  while (!waiting_.empty()) TakeOldest(/*is_full=*/false);
}

void CallBacklog::NoteWait(Duration timeout, bool is_late, MonoTime now) {
  late_majority_ = is_late ? late_majority_ + 1 : std::max(late_majority_ - 1, 0);
  if (!overload_timeout_.has_value() && late_majority_ >= kCallsPerTurn && now - began_ > timeout) {
    overload_timeout_ = timeout;
  }
}

// Calls with shorter timeouts than most have the same chance, because renewals are among them.
bool CallBacklog::IsSurplus(Duration timeout, Duration wait, int share, MonoTime now) const {
  return overload_timeout_.has_value() && now - began_ > timeout &&
         wait > std::max(*overload_timeout_, timeout) / share;
}

// A few hasty calls may be late in a queue that is short enough for all others.
bool CallBacklog::IsSurplusOnArrival(Duration timeout, MonoTime now) const {
  return IsSurplus(timeout, now - waiting_.front().since, kArrivalWaitShare, now) &&
         timeout / 2 < *overload_timeout_;
}

void CallBacklog::Refuse(ServerCall& call, MonoTime now) {
  static const auto* const overloaded = new FrequentRefusal(
      ThrottleCause::kCallBacklog, "more calls arrive at this node than it can serve in time");
  refused_at_ = now;
  call.Finish(overloaded->Refuse());
}

void CallBacklog::TakeOldest(bool is_full) {
  const Waiting oldest = waiting_.front();
  waiting_.pop_front();
  const MonoTime now = clock_.Now();
  taken_at_ = now;
  const Duration waited = now - oldest.since;
  const Duration left = oldest.call->remaining();
  const Duration timeout = left == Duration::max() ? left : waited + left;
  // Behind a full backlog, calls wait in the sockets for an unknown time.
  const bool was_full = waiting_.size() + kCallsPerTurn >= calls_max_ && left != Duration::max();
  // A call that has expired in gRPC's queues tells nothing about its timeout.
  if (timeout > Duration::zero()) NoteWait(timeout, was_full || waited > timeout / 4 * 3, now);
  if (oldest.call->IsCancelled()) return oldest.call->Close(nullptr, grpc::Status::CANCELLED);
  if (IsSurplus(timeout, waited, kWaitShare, now)) {
    --refusals_left_;
    return Refuse(*oldest.call, now);
  }
  if (!is_full) CountStart(oldest.load);
  (*oldest.handler)(*oldest.call);
}

}  // namespace quorum::transport
