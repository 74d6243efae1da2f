// ReadIndexRounds: the rounds by which a group coordinator confirms that its node still leads
// partition 0 (docs/internals/lead.md, "ReadIndex"). All groups of a topic share them.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>

#include "base/time.h"
#include "service/lead/effects.h"

namespace quorum::lead {

class ReadIndexRounds {
 public:
  // Both return the number of a round that has not begun yet. `Soon` lets it wait until `interval`
  // has passed since the last one began, so that many heartbeats share it.
  uint64_t Now(MonoTime now) { return By(now); }
  uint64_t Soon(Duration interval) { return By(began_at_ + interval); }

  // True if this round or a later one has confirmed the leadership.
  bool Covers(uint64_t round) const { return round <= confirmed_round_; }

  // Begins the next round, if one is due and none is in flight.
  std::optional<ConfirmLeadership> Begin(MonoTime now, Duration limit);
  // Returns whether more rounds are covered now. A failed round is repeated after a backoff.
  bool End(uint64_t round, bool confirmed, MonoTime now);

  // Nobody waits for a round any more.
  void Cancel() { wanted_at_ = kNever; }

  MonoTime wake_at() const;

 private:
  uint64_t By(MonoTime latest);

  uint64_t begun_ = 0;
  uint64_t confirmed_round_ = 0;
  bool out_ = false;
  MonoTime began_at_ = MonoTime::min();
  MonoTime wanted_at_ = kNever;
  MonoTime paused_until_ = MonoTime::min();
};

// A moment that counts as passed only when a round that began after it has confirmed the
// leadership. The clock alone is not enough: a coordinator that was paused sees all its deadlines
// pass.
class ConfirmedDeadline {
 public:
  // Has passed, and needs no confirmation.
  ConfirmedDeadline() = default;
  explicit ConfirmedDeadline(MonoTime at) : at_(at), round_(std::nullopt) {}

  MonoTime at() const { return at_; }
  // Whether Passed has seen that the time has come.
  bool noticed() const { return round_.has_value(); }

  // Asks for the round when the time has come.
  bool Passed(MonoTime now, ReadIndexRounds* read_index_rounds) {
    if (now < at_) return false;
    if (!round_.has_value()) round_ = read_index_rounds->Now(now);
    return read_index_rounds->Covers(*round_);
  }

 private:
  MonoTime at_ = MonoTime::min();
  std::optional<uint64_t> round_ = 0;
};

}  // namespace quorum::lead
