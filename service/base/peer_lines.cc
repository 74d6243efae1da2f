#include "service/base/peer_lines.h"

#include <algorithm>
#include <chrono>
#include <iterator>

namespace quorum {
namespace {

constexpr Duration kLineKept = std::chrono::minutes(5);
// Enough for 64 Gbit/s with the default fetch timeout.
constexpr double kWindowMax = 4e9;

}  // namespace

PeerLines::Line& PeerLines::LineOf(const Rules& rules, const ReplicaKey& peer, MonoTime now) {
  const auto found = lines_.find(peer);
  if (found != lines_.end()) return found->second;
  for (auto line = lines_.begin(); line != lines_.end();) {
    line = now - line->second.asked_at > kLineKept ? lines_.erase(line) : std::next(line);
  }
  return lines_.emplace(peer, Line{rules.limits.window_first, 0, now, Duration::max(), {}})
      .first->second;
}

PeerLines::Budget PeerLines::Ask(const Rules& rules, const ReplicaKey& peer, const Flow& flow,
                                 size_t bytes_max, MonoTime now) {
  MutexLock lock(&mutex_);
  Line& line = LineOf(rules, peer, now);
  line.asked_at = now;
  std::map<Flow, Appetite>& appetites = line.appetites;
  for (auto old = appetites.begin(); old != appetites.end();) {
    old = now - old->second.at > rules.fetch_timeout ? appetites.erase(old) : std::next(old);
  }
  size_t bytes = line.window / std::max<size_t>(rules.lane_count, appetites.size());
  const auto own = appetites.find(flow);
  const bool hungry = own != appetites.end() && own->second.bytes > 0;
  if (hungry) {
    const size_t share = line.window / (own->second.of_catalog ? 1 : appetites.size());
    // The other flows may become hungry in a moment, so a flow reaches its share step by step.
    bytes = std::max(bytes, std::min(share, 2 * own->second.bytes));
  } else if (own != appetites.end()) {
    // A dead peer and a line that has become slow look the same. The smallest answer tells.
    bytes = 0;
  }
  bytes = std::min(std::max(bytes, rules.limits.grant_min), bytes_max);
  return Budget{peer, flow, bytes, hungry, now, line.arrived, line.window};
}

void PeerLines::End(const Rules& rules, const Budget& grant, const std::optional<Arrival>& arrival,
                    MonoTime now) {
  const Duration took = std::max(now - grant.at, Duration(1));
  const bool late = took > rules.fetch_timeout / 2;
  MutexLock lock(&mutex_);
  Line& line = LineOf(rules, grant.peer, now);
  if (arrival.has_value()) {
    line.arrived += arrival->bytes;
    line.fastest = std::min(line.fastest, took);
    if (arrival->bytes == 0 || 2 * arrival->bytes < grant.bytes) {
      const auto own = line.appetites.find(grant.flow);
      if (own != line.appetites.end() && own->second.bytes == 0) line.appetites.erase(own);
      return;
    }
    line.appetites[grant.flow] = Appetite{arrival->bytes, arrival->of_catalog, now};
    if (arrival->may_have_waited) return;
  } else {
    if (!late) return;
    line.appetites[grant.flow] = Appetite{0, false, now};
    if (!grant.hungry) return;
  }
  const uint64_t arrived = line.arrived - std::min(line.arrived, grant.arrived_before);
  const Duration horizon = rules.fetch_timeout / 4;
  const auto carried_in = [&](Duration time) {
    const double share = static_cast<double>(horizon.count()) / static_cast<double>(time.count());
    return static_cast<size_t>(std::min(static_cast<double>(arrived) * share, kWindowMax));
  };
  if (late) {
    line.window = std::min(line.window, std::max(carried_in(took), rules.limits.window_first / 4));
  } else if (took < horizon) {
    // A shaped line lets its first bytes pass at full speed, so one round trip at most doubles it.
    const size_t carried = carried_in(std::max(took - line.fastest, Duration(1)));
    line.window = std::max(line.window, std::min(carried, 2 * grant.window));
  }
}

}  // namespace quorum
