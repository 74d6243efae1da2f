// Getters: clients that read single keys through the real handler of Get, at any node. A result
// must be the naive fold of the committed log up to its offset. Unless it may be stale, that offset
// must cover every append that was acknowledged before the call.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>

#include "base/ids.h"
#include "base/prng.h"
#include "quorum/v1/log.pb.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Getters {
 public:
  // The most Gets of one burst. They go to one node, so that they share scans.
  static constexpr size_t kBurstMax = 4;

  Getters(World* world, size_t nodes, Prng prng) : world_(*world), nodes_(nodes), prng_(prng) {}

  void Start() { Pause(); }
  // Makes no new calls from now on.
  void Stop() { stopped_ = true; }
  // The results that are on their way may have records that the recovery has given up.
  void OnRecovered() { ++recoveries_; }
  size_t pending() const { return pending_; }

 private:
  void Pause();
  void SendBurst();
  void Send(NodeId node, PartitionId partition, const v1::GetRequest& request);
  void Check(PartitionId partition, const v1::GetRequest& request, Offset acknowledged,
             const v1::GetResponse& response);

  World& world_;
  const size_t nodes_;
  Prng prng_;
  bool stopped_ = false;
  int recoveries_ = 0;
  size_t pending_ = 0;
};

}  // namespace quorum::sim
