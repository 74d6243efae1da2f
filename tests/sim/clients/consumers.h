// Consumers: the workers of one consumer group, their supervisor, and their faults. It checks the
// invariant that is about all workers (docs/internals/consume.md, "Proof"):
//
//   C5  When the faults have ended, every record is handled and its position stored, even if a
//       worker hangs on its batch for good.
//
// The group is *at rest* while all leases are fresh, once the partitions are spread evenly.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "tests/sim/clients/consume_worker.h"
#include "tests/sim/oracles/oracle_consumers.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Consumers {
 public:
  // The most calls that workers, coordinators and lock holders may have waiting in a shard.
  static constexpr size_t kShardCallsMax = 400;

  Consumers(World* world, size_t nodes, Prng prng);

  void Heal();
  // Empty if the records that were committed at Heal are done.
  std::string WhatIsMissing();
  void Stop();

 private:
  bool FindTopics();
  void Supervise();
  void Disturb(size_t copy);
  bool IsSpreadEvenly();

  World& world_;
  const size_t nodes_;
  Prng prng_;
  const Duration timeout_ = world_.options.lead.settings.timeout;
  // Absent until both topics exist.
  std::optional<ConsumerOracle> oracle_;
  TopicId input_;
  TopicId group_;
  uint32_t input_partitions_ = 0;
  uint32_t group_partitions_ = 0;
  // Also those that have ended, because events of the queue point to them.
  std::deque<ConsumeWorker> workers_;
  // The process of each copy of the program.
  std::vector<ConsumeWorker*> copies_;
  WorldTime astir_at_ = world_.queue.now();
  std::vector<Offset> ends_;
  bool healed_ = false;
  bool has_hung_worker_ = false;
  bool stopped_ = false;
};

}  // namespace quorum::sim
