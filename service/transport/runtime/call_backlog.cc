#include "service/transport/runtime/call_backlog.h"

#include <algorithm>

#include "service/rpc/call_error.h"

namespace quorum::transport {

void CallBacklog::Add(ServerCall& call, const CallHandler& handler, bool is_urgent) {
  if (waiting_.empty() && starts_left_ > 0) {
    --starts_left_;
    return handler(call);
  }
  if (is_urgent && overtaken_ < kCallsPerTurn / 2 &&
      ++urgent_calls_[call.RemoteAddress()] <= kUrgentCallsPerTurn) {
    ++overtaken_;
    // Only a turn clears the counts, and connections come and go.
    AskForTurn();
    return handler(call);
  }
  waiting_.push_back({&call, &handler, clock_.Now()});
  if (waiting_.size() == 1) {
    began_ = waiting_.front().since;
    late_majority_ = 0;
    wait_max_.reset();
    AskForTurn();
  } else if (waiting_.size() > calls_max_) {
    TakeOldest(/*is_full=*/true);
  }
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

bool CallBacklog::IsSurplus(const Waiting& waiting) {
  const Duration left = waiting.call->remaining();
  if (left == Duration::max()) {
    late_majority_ = std::max(late_majority_ - 1, 0);
    return false;
  }
  const Duration waited = clock_.Now() - waiting.since;
  const Duration timeout = waited + left;
  late_majority_ = waited > timeout / 4 * 3 ? late_majority_ + 1 : std::max(late_majority_ - 1, 0);
  if (waiting.since - began_ <= left) return false;
  if (!wait_max_.has_value() && late_majority_ >= kCallsPerTurn) wait_max_ = timeout / 8;
  // Calls with shorter timeouts than most have the same chance, because renewals are among them.
  return wait_max_.has_value() && waited > std::max(*wait_max_, timeout / 8);
}

void CallBacklog::TakeOldest(bool is_full) {
  static const auto* const overloaded = new FrequentRefusal(
      ThrottleCause::kCallBacklog, "more calls arrive at this node than it can serve in time");
  const Waiting oldest = waiting_.front();
  waiting_.pop_front();
  const bool is_surplus = IsSurplus(oldest);
  if (oldest.call->IsCancelled()) return oldest.call->Close(nullptr, grpc::Status::CANCELLED);
  if (is_surplus) {
    --refusals_left_;
    return oldest.call->Finish(overloaded->Refuse());
  }
  if (!is_full) --starts_left_;
  (*oldest.handler)(*oldest.call);
}

}  // namespace quorum::transport
