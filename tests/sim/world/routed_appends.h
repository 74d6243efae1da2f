// RoutedAppends: carries the appends of clients that send them to any node. That node routes each
// append to the leader by the same rules as a real one (service/frontend/routing/call_route.h). A
// real node uses gRPC for this, and here every step is an event of the simulation.
//
// An append without a producer must never be sent again after it may have been executed. Otherwise
// its records could be in the log twice, which the ClientOracle would find.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "service/base/ids.h"
#include "service/base/prng.h"
#include "service/base/time.h"
#include "service/frontend/routing/call_route.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class RoutedAppends {
 public:
  // Gets the outcome once, unless the process of the entry node ends before.
  using Done = std::function<void(const shard::AppendResult&)>;

  RoutedAppends(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng)
      : world_(*world), nodes_(*nodes), prng_(prng) {}

  // A client sends `call` to `entry`. `call.done` is not used.
  void Send(SimNode& entry, shard::AppendCall call, Duration timeout, Done done);

 private:
  struct Flow {
    SimNode* entry = nullptr;
    // The process life of the entry node. Its end is the end of the flow.
    uint64_t life = 0;
    shard::AppendCall call;
    MonoTime deadline;
    transport::CallRoute route;
    Done done;
    // Counts the attempts, so that a late answer to an earlier one is ignored.
    int attempt = 0;
    // How the last attempt that reached a shard, or may have reached one, ended.
    shard::AppendResult result = {};
  };
  using FlowPointer = std::shared_ptr<Flow>;

  void Follow(const FlowPointer& flow, const transport::CallRoute::Next& next);
  void Execute(const FlowPointer& flow, SimNode& node);
  void Forward(const FlowPointer& flow, SimNode& target);
  void End(const FlowPointer& flow, int attempt, const shard::AppendResult& result);
  void After(const FlowPointer& flow, transport::AttemptResult result);
  std::optional<NodeId> Hint(const Flow& flow) const;
  bool IsOver(const Flow& flow) const;

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  Prng prng_;
  // Which node leads each partition, as each node has heard. A node forgets nothing when it
  // restarts, so some of these are old.
  std::map<std::pair<NodeId, PartitionId>, NodeId> hints_;
};

}  // namespace quorum::sim
