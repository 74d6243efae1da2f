// LeadLink: the streams of one member, each to the LeadService of a random node. A fault can hold
// up either direction, and the messages then keep their order.
//
// Thread: the simulator's only one.

#pragma once

#include <grpcpp/support/status.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "quorum/v1/lead.pb.h"
#include "service/lead/values.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/oracles/oracle_coordinators.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class LeadLink {
 public:
  struct Hooks {
    std::function<void(lead::StreamId, const v1::LeadResponse&)> on_message;
    std::function<void(lead::StreamId, const grpc::Status&)> on_end;
  };

  LeadLink(World* world, CoordinatorOracle* coordinators, Hooks hooks)
      : world_(*world), coordinators_(*coordinators), hooks_(std::move(hooks)) {}

  // Opens a stream and sends `join`.
  lead::StreamId Open(NodeId node, v1::LeadRequest join);
  void Send(lead::StreamId id, const v1::LeadRequest& request);
  // No hook runs for the stream any more. If `noticed`, the node sees the connection close.
  void Close(lead::StreamId id, bool noticed);

  void MuteUntil(WorldTime end) { up_.closed_until = std::max(up_.closed_until, end); }
  void DeafenUntil(WorldTime end) { down_.closed_until = std::max(down_.closed_until, end); }
  void Heal() { up_.closed_until = down_.closed_until = WorldTime::zero(); }

 private:
  struct Valve {
    WorldTime closed_until = WorldTime::zero();
    // The first one runs, or an event waits to run it.
    std::deque<std::function<void()>> held;
  };

  void Pass(Valve& valve, std::function<void()> work);
  void Flush(Valve& valve);
  void OnMessage(lead::StreamId id, grpc::ByteBuffer bytes);

  World& world_;
  CoordinatorOracle& coordinators_;
  const Hooks hooks_;
  Valve up_;
  Valve down_;
  // The streams to which the member listens.
  std::map<lead::StreamId, std::shared_ptr<PeerStream>> open_;
};

}  // namespace quorum::sim
