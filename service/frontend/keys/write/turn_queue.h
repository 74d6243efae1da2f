// TurnQueue: the waiters of one lock, and the rules that call them (docs/internals/keys.md).
//
// The queue only advises. A waiter that is called still acquires with `if_absent`, so no fault here
// can break exclusion. But a caller may freeze, vanish or lie about its wait, and must not keep a
// free lock from the others. So a turn has a time limit, and after an unused one the next turn
// calls twice as many waiters.
//
// Callers without `turn` watch the key instead of waiting here. They share one place, whose turn
// only keeps the key free until they have noticed.
//
// Thread: a plain value.

#pragma once

#include <grpcpp/support/status.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace quorum::frontend {

struct TurnWaiter {
  std::function<bool()> cancelled;
  // Called once, on any thread.
  std::function<void(const grpc::Status&, bool called)> done;
};

// The end of a wait. The owner of the queue delivers it outside of its mutex.
struct TurnAnswer {
  TurnWaiter waiter;
  grpc::Status status;
  bool called = false;
};
using TurnAnswers = std::vector<TurnAnswer>;

class TurnQueue {
 public:
  // When the wait began, and a unique number.
  using Place = std::pair<MonoTime, uint64_t>;

  void Add(Place place, TurnWaiter waiter) { waiters_.emplace(place, std::move(waiter)); }
  // Keeps an earlier shared place.
  void AddSharedPlace(MonoTime now) { shared_since_ = shared_since_.value_or(now); }
  // Does nothing if the waiter has been answered.
  void Remove(Place place, TurnAnswers* answers);
  // Ends all waits, the shared place and the turn.
  void Clear(const grpc::Status& status, TurnAnswers* answers);

  // The key's state after the committed records below `end`. An older state is ignored, because a
  // table may lag behind the answers to writes.
  void NoteKey(Offset end, bool is_free);
  // Ends a turn that is over, and begins the next one if the key is free.
  void Advance(MonoTime now, TurnAnswers* answers);

  bool Has(Place place) const { return waiters_.count(place) > 0; }
  size_t waiters() const { return waiters_.size(); }
  size_t places() const { return waiters() + (shared_since_.has_value() ? 1 : 0); }
  std::optional<MonoTime> shared_since() const { return shared_since_; }
  bool IsIdle() const { return places() == 0 && !turn_end_.has_value(); }

 private:
  bool IsSharedPlaceFirst() const;

  std::map<Place, TurnWaiter> waiters_;
  std::optional<MonoTime> shared_since_;
  Offset known_end_ = Offset(0);
  bool is_free_ = false;
  std::optional<MonoTime> turn_end_;
  // The number of waiters that the next turn calls.
  size_t width_ = 1;
};

}  // namespace quorum::frontend
