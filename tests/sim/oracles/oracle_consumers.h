// ConsumerOracle checks the guarantees of a consumer group (docs/internals/consume.md, "Proof"):
//
//   C1  A batch has the committed records from its start on, and all earlier ones are handled.
//   C2  A stored position only rises, and was acknowledged under the partition's current grant.
//   C3  With leases, no partition is granted again while a worker may act on a batch of it.
//   C4  At rest, no fault of a node moves a partition, or repeats a record.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/ids.h"
#include "quorum/v1/log.pb.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class ConsumerOracle {
 public:
  using Batch = v1::ConsumeResponse::Batch;

  ConsumerOracle(World* world, TopicId input, TopicId group)
      : world_(*world), input_(input), group_(group) {}

  // A handler begins, and succeeds.
  void OnBegun(const Batch& batch);
  void OnHandled(const Batch& batch);
  // The worker has a batch of this grant, and a lease.
  void OnBelief(uint32_t partition, int64_t token);
  // Reads what the group's topic has committed since the last call.
  void Follow(uint32_t partition);

  void SetRest(bool rests) { rests_ = rests; }
  bool rests() const { return rests_; }
  // That of the newest committed grant.
  int64_t TokenOf(uint32_t partition);
  // Empty if the stored position has passed all records below `end`.
  std::string WhatIsMissing(uint32_t partition, Offset end);

 private:
  struct Partition {
    // The records below it are handled.
    Offset handled;
    // The token and the next offset of each handled batch.
    std::set<std::pair<int64_t, int64_t>> acks;
    // The rest is from the group's log, of which so many batches are read.
    size_t batches = 0;
    int64_t token = -1;
    std::optional<int64_t> stored;
  };

  void OnStored(uint32_t index, const std::string& value);

  World& world_;
  const TopicId input_;
  const TopicId group_;
  std::map<uint32_t, Partition> partitions_;
  bool rests_ = false;
};

}  // namespace quorum::sim
