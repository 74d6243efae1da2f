#include "tests/sim/experiments/tcp_network.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorum::sim {
namespace {

// Linux sends a packet again after a round trip and this time, and doubles the wait each time. Its
// faster ways need further packets on the connection, so this is the worst case.
constexpr Duration kRetransmissionMin = std::chrono::milliseconds(200);
// transport::ProbeRefusal waits so long.
constexpr Duration kProbeTimeout = std::chrono::milliseconds(100);

}  // namespace

Duration TcpNetwork::DrawTrip() {
  Duration trip = prng_.Between(weather_.round_trip / 2, weather_.round_trip * 11 / 20);
  Duration wait = weather_.round_trip + kRetransmissionMin;
  for (; prng_.Chance(weather_.loss_ppm); wait *= 2) trip += wait;
  return trip;
}

void TcpNetwork::Open(Connection& connection) {
  connection.open = true;
  // The first message travels after the two trips of the handshake.
  connection.busy_until = {queue_.now(), queue_.now()};
  for (int trip = 0; trip < 3; ++trip) connection.busy_until[kThere] += DrawTrip();
  if (weather_.connection_life == Duration::zero()) return;
  connection.breaks_at =
      queue_.now() + prng_.Between(Duration::zero(), 2 * weather_.connection_life);
  queue_.At(connection.breaks_at, [this, &connection] {
    if (connection.breaks_at == queue_.now()) Break(connection);
  });
}

void TcpNetwork::Carry(Connection& connection, Way way, std::function<void()> arrive) {
  WorldTime& busy_until = connection.busy_until.at(way);
  busy_until = std::max(busy_until, queue_.now() + DrawTrip());
  queue_.At(busy_until, std::move(arrive));
}

void TcpNetwork::Fail(Connection& connection, uint64_t number, raft::PeerFailure failure) {
  auto call = connection.waiting.extract(number);
  if (!call.empty()) call.mapped()(failure);
}

void TcpNetwork::Break(Connection& connection) {
  connection.open = false;
  const Duration trip = DrawTrip();
  for (const auto& entry : connection.waiting) {
    queue_.After(trip, [this, &connection, number = entry.first] {
      Fail(connection, number, raft::PeerFailure::kConnectionBroke);
    });
  }
}

void TcpNetwork::Send(Call call) {
  Connection& connection = connections_[{call.from, call.to, call.line}];
  const uint64_t number = ++last_call_;
  ++connection.calls;
  connection.waiting.emplace(number, std::move(call.failed));
  const auto fail_after = [&](Duration time, raft::PeerFailure failure) {
    queue_.After(time, [this, &connection, number, failure] { Fail(connection, number, failure); });
  };
  fail_after(call.timeout, raft::PeerFailure::kUnknown);
  const Machine machine = machines_[call.to];
  if (machine == Machine::kSilent) return;
  if (machine == Machine::kRefuses) {
    const bool in_time = weather_.round_trip < kProbeTimeout;
    fail_after(std::min(weather_.round_trip, kProbeTimeout),
               in_time ? raft::PeerFailure::kRefused : raft::PeerFailure::kUnknown);
    return;
  }
  if (!connection.open) Open(connection);
  Reply reply{[this, &connection, number](std::function<void()> answered, bool more) {
    if (connection.waiting.count(number) == 0) return;
    Carry(connection, kBack, [&connection, number, more, answered = std::move(answered)] {
      if (connection.waiting.count(number) == 0) return;
      if (!more) connection.waiting.erase(number);
      answered();
    });
  }};
  Carry(connection, kThere,
        [this, to = call.to, serve = std::move(call.serve), reply = std::move(reply)] {
          if (machines_[to] == Machine::kServes) serve(reply);
        });
}

void TcpNetwork::OnStarted(NodeId node) {
  if (std::exchange(machines_[node], Machine::kServes) != Machine::kSilent) return;
  for (auto& [key, connection] : connections_) {
    if (std::get<1>(key) == node) Break(connection);
  }
}

void TcpNetwork::OnEnded(NodeId node, bool silent) {
  machines_[node] = silent ? Machine::kSilent : Machine::kRefuses;
  for (auto& [key, connection] : connections_) {
    const auto& [from, to, line] = key;
    if (from == node) {
      connection.open = false;
      connection.waiting.clear();
    } else if (to == node) {
      connection.breaks_at = WorldTime::max();
      if (!silent) Break(connection);
    }
  }
}

std::map<NodeId, TcpNetwork::Traffic> TcpNetwork::TakeTraffic() {
  std::map<NodeId, Traffic> traffic;
  for (auto& [key, connection] : connections_) {
    const uint64_t calls = std::exchange(connection.calls, 0);
    if (calls == 0) continue;
    for (const NodeId end : {std::get<0>(key), std::get<1>(key)}) {
      traffic[end].calls += calls;
      ++traffic[end].connections;
    }
  }
  return traffic;
}

}  // namespace quorum::sim
