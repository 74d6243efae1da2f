// EventQueue: the only queue that drives a simulation. Everything that happens is an action with a
// world time. Actions with the same time run in the order in which they were added, so that two
// runs of one seed are the same.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "base/time.h"

namespace quorum::sim {

// Time since the beginning of the simulation. Simulated nodes cannot read it; each has a SimClock.
using WorldTime = Duration;

class EventQueue {
 public:
  WorldTime now() const { return now_; }
  uint64_t executed() const { return executed_; }

  // Runs `action` at `when`, or as soon as possible if `when` is in the past.
  void At(WorldTime when, std::function<void()> action);
  void After(Duration delay, std::function<void()> action) { At(now_ + delay, std::move(action)); }

  // Moves time to the next action and runs it. False when there is none.
  bool RunNext();

 private:
  struct Event {
    WorldTime at;
    uint64_t sequence = 0;
    std::function<void()> action;
  };
  // A heap has its greatest element in front, so the earliest event must be the greatest.
  static bool IsLater(const Event& a, const Event& b) {
    return a.at != b.at ? a.at > b.at : a.sequence > b.sequence;
  }

  WorldTime now_ = WorldTime::zero();
  uint64_t last_sequence_ = 0;
  uint64_t executed_ = 0;
  std::vector<Event> heap_;
};

}  // namespace quorum::sim
