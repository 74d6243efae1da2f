// TcpNetwork: carries calls between nodes as gRPC over TCP does, and counts them.
//
// The network of the seeds loses single messages and reorders them, because the protocol must
// survive that. It would give wrong times. TCP sends a lost packet again, and all later messages of
// its connection wait meanwhile. A call fails only by its deadline, or with its whole connection.
// Lines have no limit of bytes here.
//
// Thread: the simulator's only one.

#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <tuple>

#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "tests/sim/world/event_queue.h"

namespace quorum::sim {

struct Weather {
  // Between any two nodes. Each way takes up to a tenth longer.
  Duration round_trip = Duration::zero();
  // How often a message must be sent again, in a million.
  uint64_t loss_ppm = 0;
  // The mean life of a connection; zero if none breaks.
  Duration connection_life = Duration::zero();
};

// A node has a connection of each kind to another node (ChannelUse).
enum class Line { kControl, kFetch, kSnapshot };

class TcpNetwork {
 public:
  // Sends the answer. Its argument runs at the caller, unless the call has ended before.
  // With `more`, the call stays open.
  struct Reply {
    void operator()(std::function<void()> answered, bool more = false) const {
      send(std::move(answered), more);
    }
    std::function<void(std::function<void()>, bool)> send;
  };
  struct Call {
    NodeId from;
    NodeId to;
    Line line = Line::kControl;
    Duration timeout;
    // Runs at the receiver, if its process runs.
    std::function<void(Reply)> serve;
    std::function<void(raft::PeerFailure)> failed;
  };
  // The calls that a node has made or was sent, and the connections that they have used.
  struct Traffic {
    uint64_t calls = 0;
    uint64_t connections = 0;
  };

  TcpNetwork(EventQueue* queue, const Weather& weather, Prng prng)
      : queue_(*queue), weather_(weather), prng_(prng) {}

  void Send(Call call);

  void OnStarted(NodeId node);
  // The calls of the node are forgotten. A `silent` machine neither closes nor refuses connections.
  void OnEnded(NodeId node, bool silent);

  // Since the last call of this function.
  std::map<NodeId, Traffic> TakeTraffic();

 private:
  enum class Machine { kRefuses, kServes, kSilent };
  enum Way { kThere, kBack };
  struct Connection {
    bool open = false;
    WorldTime breaks_at = WorldTime::max();
    // When the last message in each direction arrives.
    std::array<WorldTime, 2> busy_until = {};
    // The calls that have not ended, by their numbers.
    std::map<uint64_t, std::function<void(raft::PeerFailure)>> waiting;
    uint64_t calls = 0;
  };

  Duration DrawTrip();
  void Open(Connection& connection);
  void Carry(Connection& connection, Way way, std::function<void()> arrive);
  void Fail(Connection& connection, uint64_t number, raft::PeerFailure failure);
  void Break(Connection& connection);

  EventQueue& queue_;
  const Weather weather_;
  Prng prng_;
  std::map<NodeId, Machine> machines_;
  // By caller and receiver. No entry is erased, because events refer to them.
  std::map<std::tuple<NodeId, NodeId, Line>, Connection> connections_;
  uint64_t last_call_ = 0;
};

}  // namespace quorum::sim
