#include "service/shard/shared/peer_windows.h"

#include <algorithm>
#include <chrono>
#include <iterator>

namespace quorum {
namespace {

constexpr Duration kLinkKept = std::chrono::minutes(5);
// Enough for 64 Gbit/s with the default fetch timeout.
constexpr double kWindowMax = 4e9;

}  // namespace

PeerWindows::Link& PeerWindows::LinkTo(const Rules& rules, const ReplicaKey& peer, MonoTime now) {
  const auto found = links_.find(peer);
  if (found != links_.end()) return found->second;
  for (auto link = links_.begin(); link != links_.end();) {
    link = now - link->second.asked_at > kLinkKept ? links_.erase(link) : std::next(link);
  }
  return links_.emplace(peer, Link{rules.limits.window_first, 0, now, Duration::max(), {}})
      .first->second;
}

PeerWindows::Budget PeerWindows::Ask(const Rules& rules, const ReplicaKey& peer, const Flow& flow,
                                     size_t bytes_max, MonoTime now, size_t lanes) {
  MutexLock lock(&mutex_);
  Link& link = LinkTo(rules, peer, now);
  link.asked_at = now;
  std::map<Flow, Demand>& demands = link.demands;
  for (auto old = demands.begin(); old != demands.end();) {
    old = now - old->second.at > rules.fetch_timeout ? demands.erase(old) : std::next(old);
  }
  const auto own = demands.find(flow);
  const bool known = own != demands.end();
  const bool backlogged = known && own->second.bytes > 0;
  size_t share = link.window;
  if (!backlogged || !own->second.of_catalog) share /= demands.size() + (known ? 0 : 1);
  // A session has up to two budgets in flight, and a small append queues behind both.
  if (std::holds_alternative<Lane>(flow)) share /= 2;
  size_t bytes = std::min(share, link.window / rules.lane_count * lanes);
  if (backlogged) {
    // The other flows may get a backlog in a moment, so a flow reaches its share step by step.
    bytes = std::max(bytes, std::min(share, 2 * own->second.bytes));
  } else if (known) {
    // A dead peer and a link that has become slow look the same. The smallest response tells.
    bytes = 0;
  }
  bytes = std::min(std::max(bytes, rules.limits.grant_min), bytes_max);
  const size_t plain_bytes = bytes * (backlogged ? own->second.expansion : 1);
  return Budget{peer, flow, bytes, backlogged, now, link.arrived, link.window, plain_bytes};
}

void PeerWindows::End(const Rules& rules, const Budget& budget,
                      const std::optional<Arrival>& arrival, MonoTime now) {
  const Duration took = std::max(now - budget.at, Duration(1));
  const Duration horizon = rules.fetch_timeout / 4;
  const bool late = took > rules.fetch_timeout / 2;
  MutexLock lock(&mutex_);
  Link& link = LinkTo(rules, budget.peer, now);
  if (arrival.has_value()) {
    const size_t travelled = arrival->bytes - arrival->saved;
    link.arrived += travelled;
    link.fastest = std::min(link.fastest, took);
    const size_t used = arrival->bytes + arrival->sent_ahead;
    if (arrival->bytes > 0 && 2 * used >= budget.bytes) {
      const size_t expansion = arrival->bytes / std::max<size_t>(travelled, 1);
      link.demands[budget.flow] = Demand{used, arrival->of_catalog, now, expansion};
    } else {
      const auto own = link.demands.find(budget.flow);
      if (own != link.demands.end() && own->second.bytes == 0) link.demands.erase(own);
      // The last chunk of a batch is short, but shows that the window was too small for the batch.
      if (!arrival->has_chunk || took >= horizon) return;
    }
    if (arrival->may_have_waited) return;
  } else {
    if (!late) return;
    link.demands[budget.flow] = Demand{0, false, now};
    if (!budget.backlogged) return;
  }
  const uint64_t arrived = link.arrived - std::min(link.arrived, budget.arrived_before);
  const auto carried_in = [&](Duration time) {
    const double share = static_cast<double>(horizon.count()) / static_cast<double>(time.count());
    return static_cast<size_t>(std::min(static_cast<double>(arrived) * share, kWindowMax));
  };
  const size_t least = rules.limits.window_first / 4;
  const size_t carried = carried_in(std::max(took - link.fastest, Duration(1)));
  if (late) {
    link.window = std::min(link.window, std::max(carried_in(took), least));
  } else if (took < horizon) {
    // A shaped link lets its first bytes pass at full speed, so one round trip at most doubles it.
    link.window = std::max(link.window, std::min(carried, 2 * budget.window));
  } else {
    // The peer may have been slow instead of the link, so one round trip at most halves it.
    link.window = std::min(link.window, std::max({carried, budget.window / 2, least}));
  }
}

Duration PeerWindows::RoundTrip(const ReplicaKey& peer) {
  MutexLock lock(&mutex_);
  const auto found = links_.find(peer);
  return found == links_.end() ? Duration::max() : found->second.fastest;
}

uint64_t PeerWindows::Arrived(const ReplicaKey& peer) {
  MutexLock lock(&mutex_);
  const auto found = links_.find(peer);
  return found == links_.end() ? 0 : found->second.arrived;
}

}  // namespace quorum
