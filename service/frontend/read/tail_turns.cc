#include "service/frontend/read/tail_turns.h"

#include <utility>

namespace quorum::transport {

void TailTurns::Ask(Tail tail, size_t bytes, Work work) {
  GiveUp(tail);
  places_[tail] = line_.insert(line_.end(), {tail, bytes, std::move(work)});
}

void TailTurns::GiveUp(Tail tail) {
  if (const auto turn = turns_.extract(tail)) reserved_ -= turn.mapped().bytes;
  if (const auto place = places_.extract(tail)) line_.erase(place.mapped());
}

std::vector<TailTurns::Work> TailTurns::Give(MonoTime now) {
  std::vector<Work> given;
  while (!line_.empty() && reserved_ + queued_ < kWindowBytes) {
    Waiting& next = line_.front();
    turns_[next.tail] = {next.bytes, now};
    reserved_ += next.bytes;
    given.push_back(std::move(next.work));
    places_.erase(next.tail);
    line_.pop_front();
  }
  return given;
}

void TailTurns::Lapse(MonoTime now) {
  for (auto turn = turns_.begin(); turn != turns_.end();) {
    const auto [tail, held] = *turn++;
    if (now - held.since >= kTurnMax) GiveUp(tail);
  }
}

}  // namespace quorum::transport
