// World: the parts of one simulation that every other part uses: the event queue, the network, the
// trace, and the oracles that check what happens. SimCluster owns them and passes a World to its
// nodes, its clients and its faults.
//
// Thread: the simulator's only one.

#pragma once

#include "tests/sim/oracles/oracle.h"
#include "tests/sim/oracles/oracle_catalog.h"
#include "tests/sim/oracles/oracle_clients.h"
#include "tests/sim/oracles/oracle_producers.h"
#include "tests/sim/oracles/oracle_sessions.h"
#include "tests/sim/oracles/oracle_snapshots.h"
#include "tests/sim/oracles/oracle_voters.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/failure.h"
#include "tests/sim/world/sim_calls.h"
#include "tests/sim/world/sim_network.h"
#include "tests/sim/world/sim_options.h"
#include "tests/sim/world/statistics.h"
#include "tests/sim/world/tracer.h"

namespace quorum::sim {

struct World {
  const SimOptions& options;
  EventQueue& queue;
  Tracer& tracer;
  Statistics& statistics;
  Failure& failure;
  CatalogOracle& catalog;
  SimNetwork& network;
  SimCalls& calls;
  Oracle& oracle;
  SessionOracle& sessions;
  ClientOracle& clients;
  ProducerOracle& producers;
  SnapshotOracle& snapshots;
  VoterOracle& voters;
};

}  // namespace quorum::sim
