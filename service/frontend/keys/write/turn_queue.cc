#include "service/frontend/keys/write/turn_queue.h"

#include <chrono>

#include "base/plant.h"

namespace quorum::frontend {
namespace {

constexpr Duration kTurnTime = std::chrono::seconds(1);
// A caller that acquires without `turn` needs a moment to see that the key is absent.
constexpr Duration kSharedTurnTime = std::chrono::milliseconds(300);

}  // namespace

void TurnQueue::Remove(Place place, TurnAnswers* answers) {
  auto removed = waiters_.extract(place);
  if (!removed.empty()) answers->push_back({std::move(removed.mapped()), grpc::Status::OK});
}

void TurnQueue::Clear(const grpc::Status& status, TurnAnswers* answers) {
  for (auto& [place, waiter] : waiters_) answers->push_back({std::move(waiter), status});
  *this = TurnQueue();
}

void TurnQueue::NoteKey(Offset end, bool is_free) {
  if (end < known_end_) return;
  known_end_ = end;
  is_free_ = is_free;
  if (is_free) return;
  turn_end_.reset();
  width_ = 1;
}

bool TurnQueue::IsSharedPlaceFirst() const {
  return shared_since_.has_value() &&
         (waiters_.empty() || *shared_since_ < waiters_.begin()->first.first);
}

void TurnQueue::Advance(MonoTime now, TurnAnswers* answers) {
  if (now >= turn_end_.value_or(kNever) && !Planted(Plant::kTurnNeverEnds)) turn_end_.reset();
  if (!is_free_ || turn_end_.has_value()) return;
  size_t called = 0;
  // A turn that has begun passes the shared place, or the doubling would never reach those behind.
  while (called < width_ && !waiters_.empty() && (called > 0 || !IsSharedPlaceFirst())) {
    TurnWaiter waiter = std::move(waiters_.extract(waiters_.begin()).mapped());
    const bool is_there = !waiter.cancelled();
    if (is_there) ++called;
    answers->push_back({std::move(waiter), grpc::Status::OK, is_there});
  }
  if (called > 0) {
    turn_end_ = now + kTurnTime;
    width_ = 2 * called;
  } else if (shared_since_.has_value()) {
    // The place often outlives its callers, so its unused turn doubles nothing.
    shared_since_.reset();
    turn_end_ = now + kSharedTurnTime;
  }
}

}  // namespace quorum::frontend
