// InlineLoop is an event loop with a thread of its own, which lends short rounds to the threads
// that bring it work (service/base/turns/borrower.h). Only the holder of the *turn* runs a round,
// so the rounds need no lock of their own.
//
// The loop's thread runs every round in which a timer is due, and all rounds for a while after a
// long one. Thousands of elections therefore hold up the thread that reads from the network for one
// round at most.
//
// Thread: Wake and last_round from any; the rest from the owner's.

#pragma once

#include <functional>
#include <memory>
#include <string>

#include "service/base/time.h"
#include "storage/directory/worker_thread.h"

namespace quorum::server {

class InlineLoop {
 public:
  // A round that takes longer is not short.
  static constexpr Duration kShortRoundMax = std::chrono::milliseconds(2);

  // `round` does one round, and returns the latest time for the next one. It must never wait for a
  // disk or for another thread. `clock` outlives the loop.
  InlineLoop(const Clock* clock, std::function<MonoTime()> round);
  // Like Stop.
  ~InlineLoop();
  InlineLoop(const InlineLoop&) = delete;
  InlineLoop& operator=(const InlineLoop&) = delete;

  // No round runs before this.
  void Start(const std::string& name);
  // Waits for the current round to end. No round runs afterwards.
  void Stop();
  bool started() const { return thread_ != nullptr; }

  // Makes a round begin soon, on any thread.
  void Wake();
  // The time at which the newest round began.
  MonoTime last_round() const;

 private:
  class Turn;

  const std::shared_ptr<Turn> turn_;
  std::unique_ptr<storage::WorkerThread> thread_;
};

}  // namespace quorum::server
