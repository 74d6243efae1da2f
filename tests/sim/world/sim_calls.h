// SimCalls carries the gRPC calls of clients to the frontends of the nodes, and those between
// frontends. Calls between nodes suffer the faults of SimNetwork. A client's connection has only
// the faults that its owner makes.
//
//   const std::shared_ptr<SimChannel> channel = world.calls.Dial(node);
//   CallUnary<v1::AppendResponse>(*channel, "", request, timeout, done);
//
// Thread: the simulator's only one. No destructor may call a stream, because it may run after the
// end of the world.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "service/rpc/address_book.h"
#include "service/rpc/peer_calls.h"
#include "service/rpc/server_call.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/sim_clock.h"
#include "tests/sim/world/sim_network.h"
#include "tests/sim/world/sim_options.h"
#include "tests/sim/world/sim_scheduler.h"
#include "tests/sim/world/statistics.h"
#include "tests/sim/world/tracer.h"

namespace quorum::sim {

class SimCall;
class SimCalls;

// The side of a process that takes calls.
class CallListener {
 public:
  virtual ~CallListener() = default;
  virtual SimScheduler& scheduler() = 0;
  virtual void Serve(const std::string& path, ServerCall& call, bool from_client) = 0;
};

class SimChannel final : public PeerChannel, public std::enable_shared_from_this<SimChannel> {
 public:
  // The hooks and completions run on `scheduler`.
  SimChannel(SimCalls* calls, SimScheduler* scheduler, NodeId from, NodeId to, std::string address)
      : calls_(*calls),
        scheduler_(*scheduler),
        from_(from),
        to_(to),
        address_(std::move(address)) {}

  const std::string& address() const override { return address_; }
  bool IsReady() override;
  void Call(const std::string& path, absl::string_view principal, const grpc::ByteBuffer& request,
            Duration timeout, std::function<void(PeerAnswer)> done) override;
  std::shared_ptr<PeerStream> NewStream(const std::string& path,
                                        absl::string_view principal) override;

  // Nothing arrives in either direction for so long. A long stall breaks the calls that it delays.
  void Stall(Duration length);
  // Breaks the open calls of this channel.
  void Reset();

  NodeId from() const { return from_; }
  NodeId to() const { return to_; }
  SimScheduler& scheduler() const { return scheduler_; }
  WorldTime stalled_until() const { return stalled_until_; }

 private:
  SimCalls& calls_;
  SimScheduler& scheduler_;
  const NodeId from_;
  const NodeId to_;
  const std::string address_;
  WorldTime stalled_until_ = WorldTime::zero();
};

class SimCalls {
 public:
  using Delay = std::function<Duration(NodeId from, NodeId to, const std::string& path)>;

  SimCalls(const SimOptions* options, EventQueue* queue, SimNetwork* network, Tracer* tracer,
           Statistics* statistics);
  ~SimCalls();

  // A client's connection to the node.
  std::shared_ptr<SimChannel> Dial(NodeId node);
  // A process's connection to the node; null if the process knows no address.
  std::shared_ptr<SimChannel> Connect(NodeId from, SimScheduler* scheduler,
                                      const AddressBook& addresses, NodeId to);
  // Each new call takes so much longer to arrive.
  void SetDelay(Delay delay) { delay_ = std::move(delay); }

  // A process has started. `listener` is called only when a call arrives.
  void OnStarted(NodeId node, std::function<CallListener&()> listener);
  // Tells the handlers of the process that it shuts down.
  void OnStopping(NodeId node);
  // The process has ended. Its handlers and its calls are cancelled.
  void OnEnded(NodeId node, bool power_cut);
  // Drops the calls of the ended process that still wait.
  void Drop(NodeId node);

 private:
  friend class SimCall;
  friend class SimChannel;
  using Calls = std::map<uint64_t, std::shared_ptr<SimCall>>;

  struct Process {
    uint64_t id = 0;
    std::function<CallListener&()> listener;
  };
  struct Transit {
    Duration delay;
    bool breaks = false;
  };

  // Returns a copy, because hooks change the maps.
  static std::vector<std::shared_ptr<SimCall>> Select(
      const Calls& calls, const std::function<bool(const SimChannel&)>& wanted);
  std::vector<std::shared_ptr<SimCall>> CallsFrom(NodeId node) const;
  std::vector<std::shared_ptr<SimCall>> CallsAt(NodeId node) const;
  void Break(const std::function<bool(const SimChannel&)>& wanted);
  // The id of the node's process; 0 if none runs.
  uint64_t ListenerOf(NodeId node) const;
  // Returns the extra time that a new call takes to arrive.
  Duration OnOpened(const SimChannel& channel, const std::string& path);
  // `up` is the direction from the caller to the server.
  bool IsBlocked(const SimChannel& channel, bool up) const;
  Transit DrawTransit(const SimChannel& channel, bool up);
  Duration DrawAnswerDelay(const SimChannel& channel, const std::string& path);
  // How long it takes to notice that the other machine is gone.
  Duration DrawKeepalive();

  const SimOptions& options_;
  EventQueue& queue_;
  SimNetwork& network_;
  Tracer& tracer_;
  Statistics& statistics_;
  // A generator of its own, so that calls do not change the fate of other messages.
  Prng prng_;
  // Clients are never paused, and their clock is right.
  const SimClock clock_{&queue_};
  const WorldTime paused_until_ = WorldTime::zero();
  const std::shared_ptr<SimScheduler> clients_;
  Delay delay_;
  uint64_t last_id_ = 0;
  std::map<NodeId, Process> processes_;
  // The calls whose caller has not ended, and those whose handler has not.
  Calls calling_;
  Calls served_;
};

}  // namespace quorum::sim
