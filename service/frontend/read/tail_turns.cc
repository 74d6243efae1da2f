#include "service/frontend/read/tail_turns.h"

#include <utility>

namespace quorum::transport {

void TailTurns::Ask(Tail tail, size_t bytes, Work work) {
  GiveUp(tail);
  positions_[tail] = queue_.insert(queue_.end(), {tail, bytes, std::move(work)});
}

void TailTurns::GiveUp(Tail tail) {
  if (const auto turn = turns_.extract(tail)) reserved_ -= turn.mapped().bytes;
  if (const auto place = positions_.extract(tail)) queue_.erase(place.mapped());
}

std::vector<TailTurns::Work> TailTurns::Give(MonoTime now) {
  std::vector<Work> given;
  while (!queue_.empty() && reserved_ + queued_ < kWindowBytes) {
    Waiting& next = queue_.front();
    turns_[next.tail] = {next.bytes, now};
    reserved_ += next.bytes;
    given.push_back(std::move(next.work));
    positions_.erase(next.tail);
    queue_.pop_front();
  }
  return given;
}

void TailTurns::ExpireTurns(MonoTime now) {
  for (auto turn = turns_.begin(); turn != turns_.end();) {
    const auto [tail, held] = *turn++;
    if (now - held.since >= kTurnMax) GiveUp(tail);
  }
}

}  // namespace quorum::transport
