#include "client/quorumctl/cluster/stop_verdict.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/cluster/majority.h"

namespace quorum::client::quorumctl {
namespace {

// Fewer replicas survive no stop, and a cluster is not made smaller than this by mistake.
constexpr int kSurvivableReplicas = 3;
constexpr size_t kNeedyNamedMax = 5;

// Why other nodes cannot be relied on, by node id.
using Absences = std::map<int32_t, std::string>;

PeerStopState StateOfNeighbour(const PeerStopStates& neighbours, int32_t node) {
  const auto found = neighbours.find(node);
  return found == neighbours.end() ? PeerStopState::kDown : found->second;
}

// Empty if the node will run while `self` is away.
std::string AbsenceOf(int32_t node, int32_t self, const PeerStopStates& neighbours) {
  const PeerStopState state = StateOfNeighbour(neighbours, node);
  if (state == PeerStopState::kDown) return "does not answer";
  if (state == PeerStopState::kStops) return "is stopping";
  return state == PeerStopState::kWantsToStop && node > self ? "stops first" : "";
}

// No leader judges the voters, so each assigned node that runs counts.
bool LeaderlessNeeds(int32_t self, const PartitionQuorum& quorum, const PeerStopStates& neighbours,
                     Absences* absences) {
  VoterCount count{static_cast<size_t>(quorum.target_replicas_size())};
  bool assigned = false;
  size_t running = 0;
  for (const v1::ReplicaName& replica : quorum.target_replicas()) {
    const int32_t node = replica.node_id();
    assigned = assigned || node == self;
    if (node == self || StateOfNeighbour(neighbours, node) != PeerStopState::kDown) ++running;
    const std::string absence = node == self ? "" : AbsenceOf(node, self, neighbours);
    if (absence.empty()) ++count.sound;
    if (!absence.empty()) absences->emplace(node, absence);
  }
  return assigned && running >= count.majority() && count.NeedsVoter(/*is_weak=*/false);
}

bool LedNeeds(int32_t self, const PartitionQuorum& quorum, const PeerStopStates& neighbours,
              Absences* absences) {
  bool self_sound = false;
  bool self_weak = false;
  VoterCount count{static_cast<size_t>(quorum.current_voters_size())};
  for (const auto& voter : quorum.current_voters()) {
    const std::string weakness = WeaknessOf(voter.soundness());
    if (voter.node_id() == self) {
      self_sound = self_sound || IsSound(voter);
      self_weak = self_weak || !weakness.empty();
    } else if (std::string absence = AbsenceOf(voter.node_id(), self, neighbours);
               !absence.empty()) {
      absences->emplace(voter.node_id(), std::move(absence));
    } else if (IsSound(voter)) {
      ++count.sound;
    } else {
      if (!weakness.empty()) ++count.weak;
      absences->emplace(voter.node_id(),
                        weakness.empty() ? "has not caught up" : "is degraded " + weakness);
    }
  }
  if (!self_sound && !self_weak) return false;
  ++(self_sound ? count.sound : count.weak);
  return count.NeedsVoter(/*is_weak=*/!self_sound);
}

bool AlwaysNeeds(int32_t self, const PartitionQuorum& quorum) {
  const auto& assigned = quorum.target_replicas();
  return assigned.size() < kSurvivableReplicas &&
         std::any_of(
             assigned.begin(), assigned.end(),
             [self](const v1::ReplicaName& replica) { return replica.node_id() == self; });
}

bool AllNodesStop(const ClusterDescription& cluster, const PeerStopView& around) {
  bool any = false;
  for (const ClusterDescription::Node& node : cluster.nodes()) {
    const auto found = around.states.find(node.node_id());
    if (found == around.states.end()) continue;
    // A node that the controller hears may only have been slow to answer here.
    const bool down = found->second == PeerStopState::kDown;
    const bool stays =
        found->second == PeerStopState::kStays || around.unauthorized.count(node.node_id()) > 0;
    if (down ? node.live() : stays) return false;
    any = any || !down;
  }
  return any;
}

std::string WhyNeeded(const std::vector<std::string>& partitions, const Absences& absences) {
  const size_t named = std::min(partitions.size(), kNeedyNamedMax);
  std::string why = absl::StrJoin(partitions.begin(),
                                  partitions.begin() + static_cast<std::ptrdiff_t>(named), ", ");
  if (named < partitions.size()) absl::StrAppend(&why, " and ", partitions.size() - named, " more");
  absl::StrAppend(&why, " would lose the majority, because ");
  if (absences.empty()) return why + "a reassignment is in progress";
  return why + absl::StrJoin(absences, " and ", [](std::string* out, const auto& absence) {
           absl::StrAppend(out, "node ", absence.first, " ", absence.second);
         });
}

}  // namespace

StopVerdict JudgeStop(int32_t self, const ClusterDescription& cluster,
                      const std::vector<StatusRow>& rows, const PeerStopView& around) {
  const PeerStopStates& neighbours = around.states;
  if (neighbours.size() + 1 < kSurvivableReplicas) {
    return {{}, "a cluster of one or two nodes survives no stop, so waiting does not help"};
  }
  if (AllNodesStop(cluster, around)) return {{}, "all nodes are stopping"};
  StopVerdict verdict;
  Absences absences;
  size_t small = 0;
  for (const StatusRow& row : rows) {
    if (AlwaysNeeds(self, row.quorum)) {
      ++small;
      continue;
    }
    Absences own;
    const auto needs = row.state == StatusRow::State::kLeaderless ? LeaderlessNeeds : LedNeeds;
    if (!needs(self, row.quorum, neighbours, &own)) continue;
    verdict.partitions.push_back(row.partition.ToString());
    absences.merge(own);
  }
  if (verdict.partitions.empty()) {
    verdict.why = "every partition keeps its majority";
    if (small > 0) absl::StrAppend(&verdict.why, ", except ", small, " with one or two replicas");
    return verdict;
  }
  verdict.why = WhyNeeded(verdict.partitions, absences);
  verdict.drain = self > kSurvivableReplicas &&
                  std::any_of(absences.upper_bound(self), absences.end(), [&](const auto& absence) {
                    return StateOfNeighbour(neighbours, absence.first) == PeerStopState::kDown;
                  });
  return verdict;
}

}  // namespace quorum::client::quorumctl
