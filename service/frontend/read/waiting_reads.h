// WaitingReads holds the reads of the tails that are at the end of one partition, and decides which
// calls go to the shard.
//
// Reads that differ only in their deadlines get the same answer from the shard, so one call stands
// for all of them. During a pause no read goes out. Afterwards all go out together, and their
// answers end at the same offset. So tails that were apart are in step from then on.
//
// Guarantees:
//   1. A read goes out before its deadline, even during a pause, because the tail must send its
//      progress and notice a stall in time.
//   2. An answer without news goes only to the reads whose deadline has come. Otherwise the
//      heartbeat of each idle tail would wake all others.
//
// Thread: a plain value.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <vector>

#include "service/base/ids.h"
#include "service/base/time.h"
#include "service/frontend/read/answer_watch.h"
#include "service/frontend/read/shared_read.h"
#include "service/shard/api/client_calls.h"

namespace quorum::transport {

// The tail that waits for a read. `done` may run only if the ticket can be claimed.
struct TailWaiter {
  std::shared_ptr<AnswerWatch> watch;
  uint64_t ticket = 0;
  std::function<void(SharedRead&)> done;
};

class WaitingReads {
 public:
  // Reads that cannot wait for the end of a pause go out at multiples of this, to stay in step.
  static constexpr Duration kEarlyGrid = std::chrono::milliseconds(50);

  struct Answered {
    std::vector<TailWaiter> waiters;
    // How many of them count against the budget. A tail whose deadline has ended its pause does
    // not, because it would have sent a progress message then anyway.
    size_t messages = 0;
  };

  // `call` has no `done`.
  void Add(shard::ReadCall call, TailWaiter waiter, MonoTime now);
  // Takes the answer to a call of TakeCalls, and returns the tails that get it.
  Answered Answer(const shard::ReadCall& call, const shard::ReadResult& result, MonoTime now);
  // A pause never gets shorter.
  void PauseUntil(MonoTime end);
  // Lets the reads go whose pause has ended.
  void Release(MonoTime now);

  // The calls that the caller must post after Add, Answer and Release. They have no `done`.
  std::vector<shard::ReadCall> TakeCalls();
  // When Release must be called next.
  MonoTime next_release() const;

 private:
  // The fields of a call that decide its answer, except for the deadline and the size.
  using Question =
      std::tuple<Offset, bool, Offset, Epoch, std::optional<Offset>, std::optional<Epoch>>;
  struct Paused {
    shard::ReadCall call;
    TailWaiter waiter;
  };
  struct Asking {
    TailWaiter waiter;
    bool counts = false;
  };
  struct Group {
    // By deadline.
    std::multimap<MonoTime, Asking> reads;
    // The shard answers a call for this group at this time at the latest.
    MonoTime answered_by = kNever;
  };

  static Question QuestionOf(const shard::ReadCall& call);
  MonoTime ReleaseOf(MonoTime deadline) const;
  void Ask(shard::ReadCall call, TailWaiter waiter, MonoTime now);

  MonoTime pause_end_ = MonoTime::min();
  // Both are bounded by the tails that are open, or were within kReadMax. The first is by deadline.
  std::multimap<MonoTime, Paused> paused_;
  std::map<Question, Group> groups_;
  std::vector<shard::ReadCall> calls_;
};

}  // namespace quorum::transport
