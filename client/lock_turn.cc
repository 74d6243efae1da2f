#include "client/lock_turn.h"

#include <algorithm>
#include <utility>

#include "client/client_core.h"
#include "client/deadline.h"
#include "client/key_calls.h"

namespace quorum::client {
namespace {

constexpr Duration kLockRest = std::chrono::milliseconds(150);
// Shorter than a rest, so that the waiters that lose the next race have seen the gap too.
constexpr Duration kLockGap = std::chrono::milliseconds(120);
constexpr Duration kLockYieldMin = std::chrono::milliseconds(40);
constexpr Duration kLockJitter = std::chrono::milliseconds(10);
// A call with less time left neither rests nor yields, so that it gets a free lock.
constexpr Duration kLockHurry = std::chrono::milliseconds(500);
constexpr Duration kLockBackoffMax = std::chrono::seconds(1);

}  // namespace

LockTurn::LockTurn(const KV& kv, const KeyCalls& calls, const std::string& key,
                   const LockOptions& options, Prng prng)
    : kv_(kv),
      key_(key),
      options_(options),
      clock_(calls.core()->clock),
      give_up_at_(options.wait_max.has_value() ? DeadlineAfter(began_, *options.wait_max) : kNever),
      line_(calls.core()->lock_lines.Enter({calls.topic(), calls.partition(), key}, began_)),
      prng_(prng) {}

LockTurn::~LockTurn() {
  LeaveQueue();
  if (!acquired_at_.has_value()) return;
  MutexLock lock(&line_->mutex);
  line_->used_at = clock_.Now();
  if (HasRival())
    line_->yield = std::clamp(line_->used_at - *acquired_at_, kLockYieldMin, kLockRest);
}

bool LockTurn::StandBack() {
  bool queues = false;
  {
    MutexLock lock(&line_->mutex);
    resting_ = line_->IsRoundOver(began_);
    queues = !line_->queue.empty();
  }
  if ((queues || FindRecentUse().has_value()) && ReachFront()) {
    // The key counts as absent since then, so that a slow watch cannot delay a free lock.
    if (const std::optional<MonoTime> used_at = FindRecentUse()) Watch(used_at);
  }
  return queues || HasRival();
}

bool LockTurn::AwaitChance() {
  // Slow attempts that keep losing show an overloaded cluster, which a crowd must not swamp.
  if (++conflicts_ > 4 && clock_.Now() > woke_at_ + kLockRest) {
    Pause(std::min(prng_.Between(Duration(0), kLockBackoffMax), give_up_at_ - clock_.Now()));
  }
  const bool has_chance = ReachFront() && Watch(std::nullopt);
  woke_at_ = clock_.Now();
  return has_chance;
}

void LockTurn::NoteAcquired() {
  acquired_at_ = clock_.Now();
  {
    MutexLock lock(&line_->mutex);
    if (rested_ && !HasRival()) {
      line_->BeginRound(*acquired_at_ + LockLine::kLoneRound);
    } else if (!is_front_ && began_ >= line_->used_at + kLockGap) {
      line_->BeginRound(*acquired_at_ + LockLine::kRound);
    }
    line_->used_at = *acquired_at_;
    line_->yield = Duration(0);
  }
  LeaveQueue();
}

bool LockTurn::ReachFront() {
  while (!is_front_ && MayWait()) {
    std::string holder;
    {
      MutexLock lock(&line_->mutex);
      std::list<const LockTurn*>& queue = line_->queue;
      if (std::find(queue.begin(), queue.end(), this) == queue.end()) queue.push_back(this);
      if (queue.front() != this) line_->moved.WaitFor(&line_->mutex, kCancelLook);
      is_front_ = queue.front() == this;
      resting_ = line_->IsRoundOver(clock_.Now());
      holder = line_->holder;
    }
    if (!holder.empty()) TellHolder(holder);
  }
  return is_front_ && MayWait();
}

void LockTurn::LeaveQueue() {
  MutexLock lock(&line_->mutex);
  if (std::exchange(is_front_, false)) {
    line_->round_holders += holders_;
    line_->holder.clear();
  }
  line_->queue.remove(this);
  line_->moved.NotifyAll();
}

bool LockTurn::Watch(std::optional<MonoTime> absent_at) {
  KeyWatch watch = kv_.Watch(key_, {/*one_key=*/true});
  for (Duration pause = DrawPause(); MayWait();) {
    if (watch.error().has_value()) {
      // The next attempt tells whether the error matters.
      if (conflicts_ > 0) Pause(std::min(kLockBackoffMax, give_up_at_ - clock_.Now()));
      return true;
    }
    const MonoTime until = absent_at.has_value() ? *absent_at + pause : kNever;
    if (!watch.Next(std::clamp(until - clock_.Now(), Duration(0), kCancelLook))) {
      if (clock_.Now() < until) continue;
      NoteAbsence(absent_at);
      return true;
    }
    if (!watch.rows().empty()) {
      NoteAbsence(std::exchange(absent_at, std::nullopt));
      const std::string& value = watch.rows().begin()->second.value;
      if (std::exchange(last_holder_, value) != value) ++holders_;
      TellHolder(value);
      MutexLock lock(&line_->mutex);
      line_->holder = value;
    } else if (!absent_at.has_value()) {
      absent_at = clock_.Now();
      pause = DrawPause();
    }
  }
  return false;
}

Duration LockTurn::DrawPause() {
  if (give_up_at_ < clock_.Now() + kLockHurry) return Duration(0);
  const Duration rest = resting_ && holders_ < LockLine::kHoldersMax ? kLockRest : Duration(0);
  // All waiters see a deletion at the same moment.
  if (HasRival())
    return rest + prng_.Between(Duration(0), kLockJitter * std::clamp(conflicts_, 1, 4));
  MutexLock lock(&line_->mutex);
  return rest + line_->yield;
}

std::optional<MonoTime> LockTurn::FindRecentUse() {
  const Duration pause = DrawPause();
  MutexLock lock(&line_->mutex);
  return clock_.Now() < line_->used_at + pause ? std::optional(line_->used_at) : std::nullopt;
}

// Begins a round if the absence was a gap.
void LockTurn::NoteAbsence(std::optional<MonoTime> since) {
  const MonoTime now = clock_.Now();
  if (!resting_ || !since.has_value() || now < *since + kLockGap) return;
  resting_ = false;
  rested_ = true;
  holders_ = std::min(holders_, 1);
  MutexLock lock(&line_->mutex);
  line_->BeginRound(now + LockLine::kRound);
}

void LockTurn::TellHolder(const std::string& value) {
  if (options_.on_wait && std::exchange(told_holder_, value) != value)
    options_.on_wait(HolderOf(value));
}

void LockTurn::Pause(Duration time) const {
  Mutex mutex;
  CondVar never;
  MutexLock lock(&mutex);
  for (const MonoTime end = clock_.Now() + time; clock_.Now() < end && !IsCancelled();) {
    never.WaitFor(&mutex, std::min(kCancelLook, end - clock_.Now()));
  }
}

}  // namespace quorum::client
