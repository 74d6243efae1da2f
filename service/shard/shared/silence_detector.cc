#include "service/shard/shared/silence_detector.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <utility>

namespace quorum {

void SilenceDetector::Peer::Hear(MonoTime now) {
  heard_at = std::max(heard_at, now);
  overdue.reset();
  suspected_at.reset();
}

SilenceDetector::Verdict SilenceDetector::Look(const ReplicaKey& key, const Rules& rules,
                                               MonoTime now) {
  MutexLock lock(&mutex_);
  if (now >= minute_began_ + std::chrono::minutes(1)) BeginMinute(now);
  Peer& peer = peers_.try_emplace(key, Peer{now, now}).first->second;
  // The shards read their clocks at different moments.
  now = std::max(now, peer.looked_at);
  const Duration tick = rules.timeout / 6;
  const Duration elapsed = std::min(now - std::exchange(peer.looked_at, now), tick);
  const Duration interval = std::max<Duration>(
      rules.timeout / 3, Duration(std::chrono::seconds(peers_.size())) / kProbesPerSecondMax);
  const bool is_quiet = now >= peer.heard_at + interval;

  Verdict verdict;
  verdict.look_again = is_quiet ? now + tick : peer.heard_at + interval;
  if ((is_quiet || !peer.round_trip.has_value()) && !peer.probing &&
      now >= peer.probed_at + interval) {
    verdict.probes = peer.probing = true;
    peer.probed_at = now;
  }
  if (!is_quiet || !peer.round_trip.has_value()) return verdict;

  peer.overdue = peer.overdue.has_value() ? *peer.overdue + elapsed : Duration::zero();
  const Duration limit = std::max(rules.timeout - rules.timeout / 3 + *peer.round_trip,
                                  2 * std::max(peer.slowest, peer.slowest_before));
  if (*peer.overdue < limit) {
    verdict.look_again = now + std::min(tick, limit - *peer.overdue);
  } else if (!peer.suspected_at.has_value() && MaySuspect(key, peer.heard_at + interval, now)) {
    peer.suspected_at = now;
  }
  verdict.suspected =
      peer.suspected_at.has_value() && now < *peer.suspected_at + rules.suspicion_max;
  return verdict;
}

// The nodes of one zone fall silent together, before any election.
bool SilenceDetector::MaySuspect(const ReplicaKey& key, MonoTime silent_since, MonoTime now) {
  if (key != calm_cause_ && now < calm_since_ + kCalmTime) return silent_since < calm_since_;
  calm_cause_ = key;
  calm_since_ = now;
  return true;
}

void SilenceDetector::BeginMinute(MonoTime now) {
  for (auto next = peers_.begin(); next != peers_.end();) {
    Peer& peer = next->second;
    peer.slowest_before = std::exchange(peer.slowest, Duration::zero());
    const bool is_watched = peer.probing || peer.looked_at >= minute_began_;
    next = is_watched ? std::next(next) : peers_.erase(next);
  }
  minute_began_ = now;
}

void SilenceDetector::Hear(const ReplicaKey& peer, MonoTime now) {
  MutexLock lock(&mutex_);
  const auto found = peers_.find(peer);
  if (found != peers_.end()) found->second.Hear(now);
}

void SilenceDetector::EndProbe(const ReplicaKey& key, bool answered, MonoTime now) {
  MutexLock lock(&mutex_);
  Peer& peer = peers_.at(key);
  peer.probing = false;
  if (!answered) return;
  peer.Hear(now);
  const Duration taken = now - peer.probed_at;
  peer.round_trip = std::min(taken, peer.round_trip.value_or(taken));
  peer.slowest = std::max(peer.slowest, taken);
}

}  // namespace quorum
