#include "service/lead/read_index.h"

#include <algorithm>
#include <chrono>

namespace quorum::lead {
namespace {

// A leader that transfers its leadership fails each round at once, until its epoch ends.
constexpr Duration kPauseAfterFailedRound = std::chrono::milliseconds(20);

}  // namespace

uint64_t ReadIndexRounds::By(MonoTime latest) {
  wanted_at_ = std::min(wanted_at_, latest);
  return begun_ + 1;
}

std::optional<ConfirmLeadership> ReadIndexRounds::Begin(MonoTime now, Duration limit) {
  if (now < wake_at()) return std::nullopt;
  out_ = true;
  began_at_ = now;
  wanted_at_ = kNever;
  return ConfirmLeadership{++begun_, now + limit};
}

bool ReadIndexRounds::End(uint64_t round, bool confirmed, MonoTime now) {
  if (!out_ || round != begun_) return false;
  out_ = false;
  if (confirmed) {
    confirmed_round_ = round;
  } else {
    paused_until_ = now + kPauseAfterFailedRound;
    wanted_at_ = now;
  }
  return confirmed;
}

MonoTime ReadIndexRounds::wake_at() const {
  return out_ ? kNever : std::max(wanted_at_, paused_until_);
}

}  // namespace quorum::lead
