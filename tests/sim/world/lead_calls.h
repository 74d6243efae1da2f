// LeadCalls: carries a coordinator's questions and bindings to the leaders of the partitions, as
// the routed calls of a node do. Requests and answers are lost, and some requests arrive long after
// their caller has given up.
//
// Thread: the simulator's only one.

#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "service/base/grant.h"
#include "service/base/prng.h"
#include "tests/sim/clients/open_calls.h"
#include "tests/sim/oracles/oracle_lead.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

// A random one of the nodes that believe that they lead the partition; null if there is none.
SimNode* AnyLeaderOf(const std::vector<std::unique_ptr<SimNode>>& nodes, PartitionId partition,
                     Prng& prng);

class LeadCalls {
 public:
  using Done = std::function<void(const BindingReport&)>;

  LeadCalls(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, LeadOracle* oracle,
            Prng prng)
      : world_(*world), nodes_(*nodes), oracle_(*oracle), prng_(prng), open_(world) {}

  // Without a wish, asks who is bound. `done` runs once, at the latest at the deadline.
  void Send(const SimNode& from, LeadPlace place, std::optional<GrantWish> wish, WorldTime deadline,
            Done done);
  void Heal() { healed_ = true; }

  // The calls that wait in a shard.
  size_t pending() const { return open_.size(); }
  // The last moment at which a call ends without an answer, or arrives late. It may lie ahead.
  WorldTime failed_at() const { return failed_at_; }

 private:
  struct Flow {
    const SimNode* from = nullptr;
    uint64_t life = 0;
    LeadPlace place;
    std::optional<GrantWish> wish;
    WorldTime deadline;
    // Null once it has run.
    Done done;
  };
  using FlowPointer = std::shared_ptr<Flow>;

  void Try(const FlowPointer& flow);
  void Execute(const FlowPointer& flow, SimNode& node, Duration timeout);
  void OnAnswer(const FlowPointer& flow, const SimNode& node, const shard::BindingResult* result);
  void End(const FlowPointer& flow, const BindingReport& report);
  // The caller waits in vain until its deadline.
  void Lose(const Flow& flow) { FailsAt(flow.deadline); }
  void FailsAt(WorldTime at) { failed_at_ = std::max(failed_at_, at); }
  Duration DrawDelay();

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  LeadOracle& oracle_;
  Prng prng_;
  OpenCalls open_;
  bool healed_ = false;
  WorldTime failed_at_ = WorldTime::zero();
};

}  // namespace quorum::sim
