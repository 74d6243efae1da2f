// TailWindow bounds the memory of one TailMany stream, and shares it fairly among its tails (the
// streaming reads that it multiplexes, each of one partition).
//
// Each tail has at most one message in memory, but thousands of messages of 1 MiB are too many. So
// a tail with a backlog reads only with a *reservation*, which holds bytes in a window until the
// message exists. The message then takes its real size until the client has it. A tail at the end
// of its log cannot hold a reservation while it waits. Its records are accepted if queued messages
// fill less than half of the window. Otherwise it drops them, and has a backlog from then on.
//
// Guarantees:
//   1. Reservations are given in the order of the requests, and only while the window is not full.
//   2. Tails without a reservation fill only half of the window, so they cannot starve the others.
//   3. A reservation expires after kReservationMax, so a partition that does not answer delays no
//      other for long.
//
// Thread: a plain value.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <vector>

#include "base/time.h"

namespace quorum::frontend {

class TailWindow {
 public:
  using Tail = uint64_t;
  using Work = std::function<void()>;

  static constexpr size_t kWindowBytes = size_t{8} << 20;
  static constexpr Duration kReservationMax = std::chrono::milliseconds(250);

  // Ends the tail's reservation, and asks for another one that reserves `bytes`.
  void Ask(Tail tail, size_t bytes, Work work);
  // Ends the tail's reservation, or its wait for one.
  void GiveUp(Tail tail);
  // Grants the reservations that fit into the window, and returns their callbacks.
  std::vector<Work> Give(MonoTime now);
  void ExpireReservations(MonoTime now);

  // Called when a message is queued for the client, and when it has been sent.
  void Queue(size_t bytes) { queued_ += bytes; }
  void Dequeue(size_t bytes) { queued_ -= bytes; }

  bool HasReservation(Tail tail) const { return reservations_.count(tail) > 0; }
  bool TakesRecordsOf(Tail tail) const {
    return queued_ < kWindowBytes / 2 || HasReservation(tail);
  }
  size_t queued() const { return queued_; }

 private:
  struct Waiting {
    Tail tail = 0;
    size_t bytes = 0;
    Work work;
  };
  struct Reservation {
    size_t bytes = 0;
    MonoTime since;
  };

  // All three are bounded by the tails of the stream.
  std::list<Waiting> queue_;
  std::map<Tail, std::list<Waiting>::iterator> positions_;
  std::map<Tail, Reservation> reservations_;
  size_t reserved_ = 0;
  size_t queued_ = 0;
};

}  // namespace quorum::frontend
