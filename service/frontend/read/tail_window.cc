#include "service/frontend/read/tail_window.h"

#include <utility>

namespace quorum::frontend {

void TailWindow::Ask(Tail tail, size_t bytes, Work work) {
  GiveUp(tail);
  positions_[tail] = queue_.insert(queue_.end(), {tail, bytes, std::move(work)});
}

void TailWindow::GiveUp(Tail tail) {
  if (const auto reservation = reservations_.extract(tail)) reserved_ -= reservation.mapped().bytes;
  if (const auto place = positions_.extract(tail)) queue_.erase(place.mapped());
}

std::vector<TailWindow::Work> TailWindow::Give(MonoTime now) {
  std::vector<Work> given;
  while (!queue_.empty() && reserved_ + queued_ < kWindowBytes) {
    Waiting& next = queue_.front();
    reservations_[next.tail] = {next.bytes, now};
    reserved_ += next.bytes;
    given.push_back(std::move(next.work));
    positions_.erase(next.tail);
    queue_.pop_front();
  }
  return given;
}

void TailWindow::ExpireReservations(MonoTime now) {
  for (auto reservation = reservations_.begin(); reservation != reservations_.end();) {
    const auto [tail, held] = *reservation++;
    if (now - held.since >= kReservationMax) GiveUp(tail);
  }
}

}  // namespace quorum::frontend
