// Faults around changes of the voters. A voter set is uncommitted for one round trip, and a
// hand-over takes as long, so random faults would seldom hit them. The nodes therefore report these
// moments from inside of the round, before the first message about them has left.

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/faults/faults.h"

namespace quorum::sim {

void Faults::OnLeaderStep(SimNode& leader, PartitionId partition, const raft::TraceEvent& event) {
  // Such a run may have two catalogs, and partitions that the oracles do not know.
  if (world_.options.beyond_tolerance) return;
  const bool appends = event.kind == raft::TraceKind::kVoterChange;
  if (appends) WatchSkew(partition, leader.Find(partition)->voters().Latest());
  const bool leaves = !appends && !world_.catalog.Fact(partition).NamesVoter(leader.key());
  if (leaves) world_.statistics.Add(Counter::kPlanHandOvers);
  if (appends ? !event.peer.has_value() : !leaves) return;
  if (appends && kills_) return Kill(leader, partition, *event.peer);

  const SimOptions& options = world_.options;
  if (healed_ || world_.queue.now() < changes_undisturbed_until_) return;
  if (!voter_prng_.Chance(options.voters.disturb_ppm)) return;
  // A fault may undo the change, which is then made again.
  changes_undisturbed_until_ = world_.queue.now() + 4 * options.raft.election_timeout;
  world_.statistics.Add(Counter::kChangesDisturbed);
  if (appends) return DisturbChange(leader, partition, *event.peer);
  DisturbHandOver(leader, partition);
}

void Faults::OnPlan(PartitionId partition) {
  if (healed_ || !voter_prng_.Chance(world_.options.voters.disturb_ppm / 2)) return;
  const std::vector<ReplicaKey>& voters = world_.catalog.Fact(partition).voters;
  const ReplicaKey behind = voters[voter_prng_.Below(voters.size())];
  if (LeaderOf(partition) == &NodeOf(behind)) return;
  const Duration election = world_.options.raft.election_timeout;
  NodeOf(behind).StallController(5 * election);
  After(voter_prng_.Between(election / 2, 2 * election), [this, partition, behind] {
    SimNode* leader = LeaderOf(partition);
    if (leader == nullptr) return;
    const auto done = [](raft::RaftError, const shard::LeaderHint&) {};
    (void)leader->Post(partition, shard::ResignCall{partition, behind, done});
  });
}

// A wrong fold outlasts the fault, because its image stays on the disk.
void Faults::WatchSkew(PartitionId partition, const VoterSet& voters) {
  const auto skewed = std::count_if(voters.begin(), voters.end(), [&](const Voter& voter) {
    return skewed_.count({partition, voter.key.id}) > 0;
  });
  if (static_cast<size_t>(skewed) >= voters.Majority())
    world_.failure.Abandon(Counter::kWrongFoldsOfMajorities);
}

Duration Faults::DrawTurn() {
  const SimOptions& options = world_.options;
  return voter_prng_.Between(Duration::zero(),
                             2 * options.network.delay_max + options.disk.sync_max);
}

std::function<void()> Faults::HideChange(const SimNode& leader, PartitionId partition,
                                         NodeId changed) {
  std::vector<NodeId> hidden = {changed};
  for (const Voter& voter : leader.Find(partition)->voters().Latest()) {
    if (voter.key != leader.key() && voter_prng_.Chance(300'000)) hidden.push_back(voter.key.id);
  }
  for (const NodeId node : hidden) {
    world_.tracer.Note(leader.id(), absl::StrCat("cannot reach node ", node.value()));
    world_.network.Cut(leader.id(), node);
  }
  return [this, hidden, from = leader.id()] {
    for (const NodeId node : hidden) world_.network.Mend(from, node);
  };
}

void Faults::CrashSoon(SimNode& node, Duration delay) {
  After(delay, [this, &node] {
    if (!node.up()) return;
    node.Crash(voter_prng_.Chance(500'000));
    AfterCrash(node);
  });
}

void Faults::DisturbChange(SimNode& leader, PartitionId partition, const ReplicaKey& changed) {
  const Duration length = 2 * world_.options.raft.fetch_timeout;
  switch (voter_prng_.Below(5)) {
    case 0:
      return CrashSoon(leader, DrawTurn());
    case 1:
      // The leader keeps the record alone, and must truncate it later.
      CutOff(leader, length);
      return;
    case 2:
      After(length, HideChange(leader, partition, changed.id));
      return CrashSoon(leader, DrawTurn());
    case 3:
      return After(length, HideChange(leader, partition, changed.id));
    default:
      return CrashSoon(NodeOf(changed), DrawTurn());
  }
}

// Either the old leader fails, or its successor does, before or after it has removed the old one.
void Faults::DisturbHandOver(SimNode& leader, PartitionId partition) {
  if (voter_prng_.Chance(300'000)) return CrashSoon(leader, DrawTurn());
  const Duration delay = DrawTurn() * voter_prng_.Between(1, 6);
  After(delay, [this, partition] {
    for (const auto& node : nodes_) {
      const raft::Replica* replica = node->Find(partition);
      if (replica == nullptr || replica->role() != raft::RoleKind::kLeader) continue;
      CrashSoon(*node, Duration::zero());
    }
  });
}

void Faults::Kill(SimNode& leader, PartitionId partition, const ReplicaKey& changed) {
  const std::function<void()> mend =
      voter_prng_.Chance(700'000) ? HideChange(leader, partition, changed.id) : [] {};
  world_.queue.After(DrawTurn(), [this, &leader, mend] {
    // EndKill may have come first, and then nobody would start the node again.
    if (leader.up() && std::exchange(kills_, false)) {
      world_.statistics.Add(Counter::kLeadersKilled);
      leader.Crash(voter_prng_.Chance(500'000));
      OnStopped(leader);
      killed_ = &leader;
    }
    mend();
  });
}

void Faults::EndKill() {
  kills_ = false;
  if (killed_ != nullptr) StartAgain(*std::exchange(killed_, nullptr));
}

void Faults::BringBackOldDisk() {
  for (const auto& [id, spare] : spare_disks_) {
    if (world_.catalog.IsRetired(spare.key) && BringBack(spare)) return;
  }
}

bool Faults::BringBack(const SimNode::SpareDisk& spare) {
  SimNode& node = NodeOf(spare.key);
  const bool busy = !node.up() || node.forgetful() || node.disk().fenced();
  if (busy || swapped_.count(node.id()) > 0 || WouldReviveCatalog(spare)) return false;
  SwapDisks(node);
  // The new directory is silent for so long that an unknown one could take its place.
  const Duration length =
      world_.options.voters.replace_after + 3 * world_.options.raft.fetch_timeout;
  After(length, [this, &node] {
    if (swapped_.count(node.id()) > 0) SwapDisks(node);
  });
  return true;
}

void Faults::SwapDisks(SimNode& node) {
  if (node.up()) {
    node.Crash(true);
    OnStopped(node);
  }
  if (swapped_.erase(node.id()) == 0) swapped_.insert(node.id());
  // A limit of the room belongs to the disk that goes.
  node.images().SetRoom(std::nullopt);
  node.PlugIn(std::exchange(spare_disks_.at(node.id()), node.Unplug()));
  node.Start();
}

}  // namespace quorum::sim
