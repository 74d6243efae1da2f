// Quorum generations, which separate the history before a recovery from the one after it
// (docs/internals/voters.md, "A lost majority").
//
// A recovery gives a partition a leader that no majority has elected. Old voters must not follow
// that leader, because it would truncate their records. So a recovery continues in an epoch that no
// election can reach, and the generation is the upper part of the epoch: 1000370000000002 is of
// generation 1. Every message and every batch names its epoch already, so it names its generation.
//
// Thread: plain values and pure functions.

#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"

namespace quorum {

inline constexpr int64_t kEpochsPerGeneration = 1'000'000'000'000'000;
// A recovery raises the epoch by more than this.
inline constexpr int64_t kGenerationGap = kEpochsPerGeneration / 10;
static_assert(kGenerationGap > kEpochJumpMax);

inline constexpr int64_t GenerationOf(Epoch epoch) { return epoch.value() / kEpochsPerGeneration; }

// True if a recovery lies between `own`, which is not negative, and `heard`, which may be any
// number. The distance counts too: a restored partition may begin just below the end of a
// generation, and leave it by an ordinary election.
inline constexpr bool IsLaterGeneration(Epoch own, Epoch heard) {
  return heard < kEpochLimit && GenerationOf(heard) > GenerationOf(own) &&
         heard.value() - own.value() > kGenerationGap;
}

// A partition about which the catalog may know too little.
struct ReportedPartition {
  PartitionId partition;
  // The epoch that its recovery began with; 0 if the reporting replica was not its base.
  Epoch recovered_in;
  // The voters that it should have if the catalog does not know it. At least one.
  std::vector<ReplicaKey> voters;

  bool operator==(const ReportedPartition&) const = default;
};

// The facts of recoveries that the catalog must learn. `quorumd recover apply` stores them in the
// data directory, and the node reports them to the controller.
struct RecoveryReport {
  // The directories that an operator has declared lost.
  std::vector<ReplicaKey> lost;
  std::vector<ReportedPartition> partitions;

  bool empty() const { return lost.empty() && partitions.empty(); }

  bool operator==(const RecoveryReport&) const = default;
};

}  // namespace quorum
