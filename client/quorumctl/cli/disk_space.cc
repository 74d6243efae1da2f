#include "client/quorumctl/cli/disk_space.h"

#include <algorithm>
#include <chrono>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/quorumctl/cli/node_views.h"

namespace quorum::client::quorumctl {
namespace {

// The check must not delay a command during an outage.
constexpr Duration kSizesTimeMax = std::chrono::seconds(2);
constexpr double kMebibyte = 1 << 20;
constexpr double kUnflushedBytesMax = 64 * kMebibyte;

CallOptions BriefCall(const Session& session) {
  return CallOptions{std::min(kSizesTimeMax, session.timeout), nullptr};
}

std::string InMebibytes(double bytes) {
  return absl::StrCat(static_cast<int64_t>(std::ceil(std::max(bytes, 0.0) / kMebibyte)), " MiB");
}

double RiseOfMark(const Space& space, const NewReplicas& replicas) {
  return replicas.compacted ? std::max(0.0, replicas.bytes - space.largest_compacted) : 0;
}

bool Fits(const Space& space, const NewReplicas& replicas) {
  return replicas.bytes + RiseOfMark(space, replicas) <= space.bytes;
}

// The nodes among which the controller is assumed to spread the replicas. It avoids full ones.
// Empty if there are too few nodes, which the controller refuses itself.
std::vector<int32_t> LikelyTakers(const NodeSpace& space, const NewReplicas& replicas) {
  size_t all = 0;
  std::vector<int32_t> live;
  std::vector<int32_t> with_space;
  for (const auto& [node, its] : space) {
    if (replicas.not_on.count(node) > 0) continue;
    ++all;
    if (its.is_down) continue;
    live.push_back(node);
    if (Fits(its, replicas)) with_space.push_back(node);
  }
  if (all < replicas.elsewhere) return {};
  return with_space.size() >= replicas.elsewhere ? with_space : live;
}

}  // namespace

Space SpaceOf(const v1::DescribeNodeResponse::Disk& disk) {
  Space space;
  if (disk.size_bytes() == 0) return space;
  space.bytes = static_cast<double>(disk.free_bytes() + disk.garbage_bytes()) -
                static_cast<double>(disk.low_water_bytes());
  space.largest_compacted = static_cast<double>(disk.compaction_reserve_bytes());
  return space;
}

double StoredShareOf(const v1::DescribeNodeResponse::Disk& disk) {
  // The newest records are only in the WAL, so `live_bytes` lacks them.
  const double stored = static_cast<double>(disk.live_bytes()) + kUnflushedBytesMax;
  return stored / std::max(stored, static_cast<double>(disk.plain_bytes()));
}

double FreedBytes(const v1::DescribeNodeResponse& node, const std::vector<PartitionQuorum>& freed) {
  double compacted = 0;
  double others = 0;
  for (const PartitionQuorum& quorum : freed) {
    if (AssignedNodes(quorum).count(node.node_id()) == 0) continue;
    (quorum.compacted() ? compacted : others) += ReplicaBytes(quorum);
  }
  const double saved =
      static_cast<double>(node.disk().plain_bytes()) * (1 - StoredShareOf(node.disk()));
  // Compacted topics are never compressed.
  return compacted + std::max(others - saved, 0.0);
}

double ReplicaBytes(const PartitionQuorum& quorum) {
  return static_cast<double>(quorum.log_bytes()) + static_cast<double>(quorum.image().size());
}

std::set<int32_t> AssignedNodes(const PartitionQuorum& quorum) {
  std::set<int32_t> nodes;
  for (const v1::ReplicaName& replica : quorum.target_replicas()) nodes.insert(replica.node_id());
  return nodes;
}

NewReplicas MoreReplicas(size_t count, const PartitionQuorum& quorum) {
  return {ReplicaBytes(quorum), quorum.compacted(), {}, count, AssignedNodes(quorum)};
}

NewReplicas ReplicasUpTo(size_t count, const PartitionQuorum& quorum) {
  return MoreReplicas(count - std::min(count, AssignedNodes(quorum).size()), quorum);
}

std::string FindLackOfSpace(const NodeSpace& space, const std::vector<NewReplicas>& replicas) {
  struct Need {
    double bytes = 0;
    double rise = 0;
  };
  std::map<int32_t, Need> needs;
  for (const NewReplicas& one : replicas) {
    const auto add = [&](int32_t node, double share) {
      if (space.count(node) == 0) return;
      needs[node].bytes += share * one.bytes;
      needs[node].rise = std::max(needs[node].rise, share * RiseOfMark(space.at(node), one));
    };
    for (const int32_t node : one.on) add(node, 1);
    const std::vector<int32_t> takers = LikelyTakers(space, one);
    if (takers.empty() || one.elsewhere == 0) continue;
    const double share =
        std::min(1.0, static_cast<double>(one.elsewhere) / static_cast<double>(takers.size()));
    for (const int32_t node : takers) add(node, Fits(space.at(node), one) ? share : 1);
  }
  for (const auto& [node, need] : needs) {
    const double left = space.at(node).bytes;
    if (need.bytes + need.rise <= std::max(left, 0.0)) continue;
    const std::string rise = " and need " + InMebibytes(need.rise) + " more for a compaction";
    return absl::StrCat("node ", node, " would get about ", InMebibytes(need.bytes),
                        need.rise > 0 ? rise : "", ", but has only ", InMebibytes(left),
                        " above its low-water mark");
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
      NewReplicas replicas = MoreReplicas(0, quorum);
      for (const int32_t node : nodes) {
        if (replicas.not_on.insert(node).second) continue;
        ++replicas.elsewhere;
        replicas.from = node;
      }
      if (replicas.elsewhere > 0) moved.push_back(replicas);
    }
  }
  return moved;
}

std::optional<ExitCode> RefuseLackOfSpace(const std::string& what,
                                          const std::vector<NewReplicas>& replicas,
                                          const Session& session, const Deletions& freed) {
  double largest_share = 0;
  for (const NewReplicas& one : replicas) {
    if (!one.on.empty() || one.elsewhere > 0) largest_share += one.bytes;
  }
  // So little endangers no disk.
  if (largest_share < kMebibyte) return std::nullopt;
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok())
    return session.Fail(CallKind::kRead, what, cluster.error(), "quorumctl status");
  NodeSpace space;
  for (const ClusterDescription::Node& node : cluster.value().nodes()) {
    if (!node.draining()) space[node.node_id()].is_down = node.has_live() && !node.live();
  }
  std::map<int32_t, double> stored_shares;
  for (const v1::DescribeNodeResponse& report : ReportsOfNodes(cluster.value(), session)) {
    stored_shares[report.node_id()] = StoredShareOf(report.disk());
    if (space.count(report.node_id()) == 0) continue;
    space[report.node_id()] = SpaceOf(report.disk());
    space[report.node_id()].bytes += FreedBytes(report, freed.partitions);
  }
  std::vector<NewReplicas> stored = replicas;
  for (NewReplicas& one : stored) {
    if (one.compacted || !one.from.has_value() || stored_shares.count(*one.from) == 0) continue;
    one.bytes *= stored_shares.at(*one.from);
  }
  const std::string why = FindLackOfSpace(space, stored);
  if (why.empty()) return std::nullopt;
  // A restore has no node to copy from, and needs the plain size.
  const auto copies_log = [](const NewReplicas& one) {
    return !one.compacted && (!one.on.empty() || !one.not_on.empty());
  };
  const bool may_be_compressed = std::any_of(replicas.begin(), replicas.end(), copies_log);
  return session.Abort(
      ExitCode::kRefused, what,
      absl::StrCat(why, may_be_compressed ? "; a compressed log may need less" : "",
                   freed.has_unknown_sizes
                       ? "; the sizes of some replaced partitions are unknown, so they free nothing"
                       : ""),
      "nothing was changed; enlarge the disks or delete topics, or skip the check "
      "with --force");
}

}  // namespace quorum::client::quorumctl
