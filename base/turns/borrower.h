// A thread that posts work to an event loop, and has nothing else to do, may run the loop's next
// iteration (round) itself. That saves waking the loop's thread, which costs more than a short
// round.
//
//   Borrower borrower;
//   ... completions, which post to loops ...
//   if (nothing else waits) borrower.Run();
//
// While a Borrower lives, the wake-up of the first loop that its thread posts to is deferred. Run
// then runs that loop's round. Without Run, the destructor wakes the loop. So the thread must not
// wait for a loop, or for a disk, while it has a Borrower.
//
// Thread: the one that made it, which has at most one.

#pragma once

#include <memory>

namespace quorum {

class Borrower {
 public:
  class Loop {
   public:
    virtual ~Loop() = default;
    // Runs a round on the calling thread, or else does what WakeOwner does.
    virtual void RunBorrowed() = 0;
    // Makes the loop's own thread run a round.
    virtual void WakeOwner() = 0;
  };

  Borrower();
  ~Borrower();
  Borrower(const Borrower&) = delete;
  Borrower& operator=(const Borrower&) = delete;

  // Called by a loop that has got work. Returns true if this thread will run the round or wake the
  // loop later.
  static bool Offer(const std::shared_ptr<Loop>& loop);

  bool has_round() const { return loop_ != nullptr; }
  // Runs the round, if there is one. The caller must hold no lock. Later offers are refused.
  void Run();

 private:
  // Shared, because the loop's owner may end before this object.
  std::shared_ptr<Loop> loop_;
};

}  // namespace quorum
