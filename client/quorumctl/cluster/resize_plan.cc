#include "client/quorumctl/cluster/resize_plan.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cluster/moves.h"

namespace quorum::client::quorumctl {

ResizePlan PlanResize(const ClusterDescription& cluster, int32_t size) {
  ResizePlan plan;
  for (ClusterDescription::Node node : cluster.nodes()) {
    if (node.node_id() <= size) {
      plan.staying.push_back(node.node_id());
      if (node.draining()) plan.undrain.push_back(node.node_id());
      continue;
    }
    plan.leaving.push_back(node.node_id());
    if (!node.draining()) plan.drain.push_back(node.node_id());
    if (node.drained()) continue;
    node.set_draining(true);
    absl::StrAppend(&plan.left, plan.left.empty() ? "" : "; ", DrainLine(node));
  }
  return plan;
}

int ExcessReplicas(const Topic& topic, const ResizePlan& plan) {
  int most = 0;
  for (const Topic::Partition& partition : topic.partitions()) {
    most = std::max(most, partition.replicas_size());
  }
  return most > static_cast<int>(plan.staying.size()) ? most : 0;
}

}  // namespace quorum::client::quorumctl
