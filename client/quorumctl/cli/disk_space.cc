#include "client/quorumctl/cli/disk_space.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <limits>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/node_views.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

// The check must not delay a command during an outage.
constexpr Duration kSizesTimeMax = std::chrono::seconds(2);
constexpr double kMebibyte = 1 << 20;

CallOptions BriefCall(const Session& session) {
  return CallOptions{std::min(kSizesTimeMax, session.timeout), nullptr};
}

std::string InMebibytes(double bytes) {
  return absl::StrCat(static_cast<int64_t>(std::ceil(std::max(bytes, 0.0) / kMebibyte)), " MiB");
}

// The nodes among which the controller is assumed to spread the replicas. It avoids full ones.
std::vector<int32_t> LikelyTakers(const NodeSpace& space, const NewReplicas& replicas) {
  std::vector<int32_t> all;
  std::vector<int32_t> with_space;
  for (const auto& [node, bytes] : space) {
    if (replicas.not_on.count(node) > 0) continue;
    all.push_back(node);
    if (bytes >= replicas.bytes) with_space.push_back(node);
  }
  return with_space.size() >= replicas.elsewhere ? with_space : all;
}

}  // namespace

double SpaceOf(const v1::DescribeNodeResponse::Disk& disk) {
  if (!disk.has_garbage_bytes() || disk.size_bytes() == 0) {
    return std::numeric_limits<double>::infinity();
  }
  return static_cast<double>(disk.free_bytes() + disk.garbage_bytes()) -
         static_cast<double>(disk.low_water_bytes());
}

double ReplicaBytes(const PartitionQuorum& quorum) {
  return static_cast<double>(quorum.log_bytes()) + static_cast<double>(quorum.image().size());
}

std::set<int32_t> AssignedNodes(const PartitionQuorum& quorum) {
  std::set<int32_t> nodes;
  for (const v1::ReplicaName& replica : quorum.target_replicas()) nodes.insert(replica.node_id());
  return nodes;
}

NewReplicas ReplicasUpTo(size_t count, const PartitionQuorum& quorum) {
  const std::set<int32_t> assigned = AssignedNodes(quorum);
  return {ReplicaBytes(quorum), {}, count - std::min(count, assigned.size()), assigned};
}

std::string FindLackOfSpace(const NodeSpace& space, const std::vector<NewReplicas>& replicas) {
  NodeSpace needed;
  for (const NewReplicas& one : replicas) {
    for (const int32_t node : one.on) needed[node] += one.bytes;
    const std::vector<int32_t> takers = LikelyTakers(space, one);
    // The controller refuses this itself.
    if (takers.size() < one.elsewhere) continue;
    for (const int32_t node : takers) {
      const bool too_large = space.at(node) < one.bytes;
      const double share = static_cast<double>(one.elsewhere) / static_cast<double>(takers.size());
      needed[node] += too_large ? one.bytes : one.bytes * share;
    }
  }
  for (const auto& [node, bytes] : needed) {
    const auto known = space.find(node);
    if (known == space.end() || bytes <= std::max(known->second, 0.0)) continue;
    return absl::StrCat("node ", node, " would get about ", InMebibytes(bytes), ", but has only ",
                        InMebibytes(known->second), " above its low-water mark");
  }
  return "";
}

std::vector<PartitionQuorum> SizedPartitions(const std::string& topic, const Session& session) {
  const auto quorums =
      session.admin.DescribeTopicQuorums(topic, {}, View::kLeader, BriefCall(session));
  std::vector<PartitionQuorum> sized;
  if (!quorums.ok()) return sized;
  for (const PartitionQuorum& quorum : quorums.value().partitions()) {
    if (!quorum.has_error()) sized.push_back(quorum);
  }
  return sized;
}

std::vector<NewReplicas> ReplicasLeaving(const std::set<int32_t>& nodes, const Session& session) {
  std::vector<NewReplicas> moved;
  const auto topics = session.admin.ListTopics(/*internal=*/false, BriefCall(session));
  if (!topics.ok()) return moved;
  const SystemClock clock;
  const MonoTime deadline = clock.Now() + 2 * kSizesTimeMax;
  for (const Topic& topic : topics.value()) {
    if (clock.Now() >= deadline) break;
    for (const PartitionQuorum& quorum : SizedPartitions(topic.name(), session)) {
      NewReplicas replicas{ReplicaBytes(quorum), {}, 0, AssignedNodes(quorum)};
      for (const int32_t node : nodes) {
        if (!replicas.not_on.insert(node).second) ++replicas.elsewhere;
      }
      if (replicas.elsewhere > 0) moved.push_back(replicas);
    }
  }
  return moved;
}

std::optional<ExitCode> RefuseLackOfSpace(const std::string& what,
                                          const std::vector<NewReplicas>& replicas,
                                          const Session& session,
                                          const std::vector<PartitionQuorum>& freed) {
  double largest_share = 0;
  for (const NewReplicas& one : replicas) {
    if (!one.on.empty() || one.elsewhere > 0) largest_share += one.bytes;
  }
  // So little endangers no disk.
  if (largest_share < kMebibyte) return std::nullopt;
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(BriefCall(session));
  if (!cluster.ok()) return std::nullopt;
  NodeSpace space;
  for (const ClusterDescription::Node& node : cluster.value().nodes()) {
    if (!node.draining()) space[node.node_id()] = std::numeric_limits<double>::infinity();
  }
  for (const v1::DescribeNodeResponse& report : ReportsOfNodes(cluster.value(), session)) {
    if (space.count(report.node_id()) > 0) space[report.node_id()] = SpaceOf(report.disk());
  }
  for (const PartitionQuorum& quorum : freed) {
    for (const int32_t node : AssignedNodes(quorum)) {
      if (space.count(node) > 0) space[node] += ReplicaBytes(quorum);
    }
  }
  const std::string why = FindLackOfSpace(space, replicas);
  if (why.empty()) return std::nullopt;
  return session.Abort(ExitCode::kRefused, what, why,
                       "nothing was changed; enlarge the disks or delete topics, or skip the check "
                       "with --force");
}

}  // namespace quorum::client::quorumctl
