// SimFrontend: the product's services for clients in one simulated process, with simulated timers,
// workers and connections. A node makes it when the first call arrives, unless it must expire keys.
//
// A real process that is killed frees its memory. Here the handlers must free their own, although
// nobody outside may see that. So End cancels all calls and runs the work that this causes. Then it
// gives OnDone to the calls that still wait for a timer or a shard.
//
// Thread: the simulator's only one.

#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/keys/table/tenants.h"
#include "service/frontend/lead/lead_driver.h"
#include "service/rpc/address_book.h"
#include "service/rpc/key_stats.h"
#include "service/rpc/leader_hints.h"
#include "service/rpc/peer_liveness.h"
#include "service/rpc/receiver.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/world/sim_calls.h"
#include "tests/sim/world/sim_clock.h"
#include "tests/sim/world/sim_scheduler.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class SimFrontend final : public CallListener {
 public:
  // The parts of the process. They live until End.
  struct Parts {
    Receiver self;
    // Returns false if the shard does not take the call.
    std::function<bool(PartitionId, shard::ShardCall)> post;
    const controller::CatalogView& catalog;
    controller::ControllerApi& controller;
    LeaderHints& hints;
    AddressBook& addresses;
    PeerLiveness& liveness;
    const SimClock& clock;
    const WorldTime& paused_until;
    // May be empty.
    const frontend::LeadObserver& on_lead_step;
  };

  SimFrontend(World* world, const Parts& parts, Prng prng);
  // End must have been called.
  ~SimFrontend() override;

  SimScheduler& scheduler() override { return *scheduler_; }
  void Serve(const std::string& path, ServerCall& call, bool from_client) override;

  KeyStats key_stats() const;
  std::vector<frontend::TenantSize> LargestTenants(PartitionId partition) const;
  bool LoadsKeys(PartitionId partition) const;
  // The memory that readers hold.
  size_t reader_bytes() const;
  // The tails that it serves on TailMany streams, which include those that other nodes relay.
  size_t many_tails() const;

  // Begins a graceful shutdown. The answers that it causes at once still leave.
  void Stop();
  // Follows SimCalls::OnEnded. No completion of a shard or the controller may run afterwards.
  void End();

 private:
  struct Services;

  World& world_;
  const NodeId id_;
  const std::shared_ptr<SimScheduler> scheduler_;
  const std::unique_ptr<Services> services_;
  const bool lacks_commit_;
};

}  // namespace quorum::sim
