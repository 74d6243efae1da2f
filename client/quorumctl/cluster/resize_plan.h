// The decisions of `quorumctl cluster resize`.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/admin.h"

namespace quorum::client::quorumctl {

// Lists of node ids.
struct ResizePlan {
  // The nodes up to the size. Those in `undrain` are still marked as draining.
  std::vector<int32_t> staying;
  std::vector<int32_t> undrain;
  // The nodes above the size. Those in `drain` are not marked yet.
  std::vector<int32_t> leaving;
  std::vector<int32_t> drain;
  // The replicas that the leaving nodes still hold, for people. Empty if all are drained.
  std::string left;

  bool changes() const { return !undrain.empty() || !drain.empty(); }
};

ResizePlan PlanResize(const ClusterDescription& cluster, int32_t size);

// The largest number of replicas of a partition that the staying nodes cannot hold; 0 if they can
// hold all. The assignments count, because `quorum alter` changes the number.
int ExcessReplicas(const Topic& topic, const ResizePlan& plan);

}  // namespace quorum::client::quorumctl
