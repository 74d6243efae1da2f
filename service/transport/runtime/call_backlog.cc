#include "service/transport/runtime/call_backlog.h"

#include <algorithm>

#include "service/rpc/call_error.h"

namespace quorum::transport {

void CallBacklog::Add(ServerCall& call, const CallHandler& handler) {
  if (waiting_.empty() && starts_left_ > 0) {
    --starts_left_;
    return handler(call);
  }
  waiting_.push_back({&call, &handler, clock_.Now()});
  if (waiting_.size() == 1) {
    began_ = waiting_.front().since;
    late_majority_ = 0;
    wait_max_.reset();
    ask_for_turn_();
  } else if (waiting_.size() > calls_max_) {
    TakeOldest(/*is_full=*/true);
  }
}

void CallBacklog::Turn() {
  starts_left_ = kCallsPerTurn;
  refusals_left_ = kRefusalsPerTurn;
  while (!waiting_.empty() && starts_left_ > 0 && refusals_left_ > 0) TakeOldest(/*is_full=*/false);
  if (!waiting_.empty()) ask_for_turn_();
}

void CallBacklog::StartAll() {
  while (!waiting_.empty()) TakeOldest(/*is_full=*/false);
}

bool CallBacklog::IsSurplus(const Waiting& waiting, bool is_full) {
  const Duration left = waiting.call->remaining();
  if (left == Duration::max()) return false;
  const Duration waited = clock_.Now() - waiting.since;
  const Duration timeout = waited + left;
  late_majority_ = waited > timeout / 4 * 3 ? late_majority_ + 1 : std::max(late_majority_ - 1, 0);
  if (waiting.since - began_ <= left) return false;
  if (!wait_max_.has_value() && late_majority_ >= kCallsPerTurn) wait_max_ = timeout / 8;
  // Calls with shorter timeouts than most have the same chance, because renewals are among them.
  return is_full || (wait_max_.has_value() && waited > std::max(*wait_max_, timeout / 8));
}

void CallBacklog::TakeOldest(bool is_full) {
  static const auto* const overloaded = new grpc::Status(
      Throttled("more calls arrive at this node than it can serve in time").Refused().ToGrpc());
  const Waiting oldest = waiting_.front();
  waiting_.pop_front();
  const bool is_surplus = IsSurplus(oldest, is_full);
  if (oldest.call->IsCancelled()) return oldest.call->Close(nullptr, grpc::Status::CANCELLED);
  if (is_surplus) {
    --refusals_left_;
    return oldest.call->Finish(*overloaded);
  }
  if (!is_full) --starts_left_;
  (*oldest.handler)(*oldest.call);
}

}  // namespace quorum::transport
