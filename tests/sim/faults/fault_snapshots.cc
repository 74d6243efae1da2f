// Faults around images, installations and refills. An installation takes a moment and a refill is
// rare, so random faults would seldom hit them. The nodes therefore report these moments.
//
// A damaged image and a wrong fold count as a destroyed replica, because a partition tolerates them
// only in a minority of its voters.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/faults/faults.h"

namespace quorum::sim {

void Faults::InjectOther(FaultKind kind, SimNode& node) {
  if (kind == FaultKind::kAbsence) KeepAway(node);
  if (kind == FaultKind::kDamageImage) DamageImage(node);
  if (kind == FaultKind::kSkewFolds) SkewFolds(node);
  if (kind == FaultKind::kWrongClock) SetWrongClock(node);
  if (kind == FaultKind::kLittleRoom) LimitRoom(node);
  if (kind == FaultKind::kRefillRace) RaceRefill();
  if (kind == FaultKind::kDamageRow) DamageAnyRow(node);
  if (kind == FaultKind::kHiddenVoter) HideThirdVoter();
  if (kind == FaultKind::kDiskSetBack) SetDiskBack();
}

std::function<void()> Faults::CutOff(const SimNode& node, Duration length) {
  world_.tracer.Note(node.id(), "is cut off");
  const auto links = std::make_shared<Links>(AllLinksOf(node.id()));
  for (const auto& [from, to] : *links) world_.network.Cut(from, to);
  const auto mend = [this, links] {
    for (const auto& [from, to] : std::exchange(*links, {})) world_.network.Mend(from, to);
  };
  After(length, mend);
  return mend;
}

SimNode* Faults::LeaderOf(PartitionId partition) {
  for (const auto& node : nodes_) {
    const raft::Replica* replica = node->Find(partition);
    if (replica != nullptr && replica->is_ready_leader()) return node.get();
  }
  return nullptr;
}

void Faults::UpdateProgram(SimNode& node) {
  if (!node.UpdateProgram() || !node.up()) return;
  node.Crash(false);
  AfterCrash(node);
}

void Faults::KeepAway(SimNode& node) {
  CutOff(node, world_.options.snapshots.config.patience + 2 * DrawLength());
}

void Faults::DamageImage(SimNode& node) {
  const PartitionId partition = RandomPartition();
  if (!MayDestroy(partition, node.key()) || !node.images().Damage(partition, prng_)) return;
  world_.statistics.Add(Counter::kImagesDamaged);
  world_.tracer.Note(node.id(), absl::StrCat(ToText(partition), " an image is damaged"));
  MarkDestroyed(partition, node.key());
}

void Faults::SkewFolds(SimNode& node) {
  const PartitionId partition = RandomPartition();
  // The fault stays with the machine. If its usual disk came back, a majority could fold wrongly.
  if (swapped_.count(node.id()) > 0) return;
  // MayDestroy allows a replica that is destroyed already, even if it is the only voter. Its wrong
  // fold would then be the fold of a majority.
  if (!MayDestroy(partition, node.key()) || IsLost(partition.topic)) return;
  world_.tracer.Note(node.id(), absl::StrCat(ToText(partition), " its folds go wrong"));
  node.images().Skew(partition);
  skewed_.emplace(partition, node.id());
  MarkDestroyed(partition, node.key());
}

void Faults::SetWrongClock(SimNode& node) {
  constexpr int64_t kYearMs = int64_t{365} * 24 * 3'600'000;
  const int64_t jump_ms = prng_.Chance(500'000) ? kYearMs : -kYearMs;
  if (!wrong_clocks_.emplace(&node, jump_ms).second) return;
  world_.tracer.Note(node.id(),
                     jump_ms > 0 ? "its clock is a year ahead" : "its clock is a year behind");
  node.clock().JumpWallTime(jump_ms);
  After(6 * DrawLength(), [this, &node, jump_ms] {
    node.clock().JumpWallTime(-jump_ms);
    wrong_clocks_.erase(&node);
  });
}

void Faults::LimitRoom(SimNode& node) {
  world_.tracer.Note(node.id(), "has little room for images");
  node.images().SetRoom(prng_.Below(3'000));
  After(4 * DrawLength(), [&node] { node.images().SetRoom(std::nullopt); });
}

void Faults::RaceRefill() {
  const PartitionId partition = RandomPartition();
  const SimNode* leader = LeaderOf(partition);
  SimNode* victim = nullptr;
  SimNode* behind = nullptr;
  for (const ReplicaKey& voter : world_.catalog.partitions().at(partition).voters) {
    SimNode* node = &NodeOf(voter);
    if (node == leader || node->key() != voter) continue;
    (victim == nullptr && MayDestroy(partition, voter) ? victim : behind) = node;
  }
  if (leader == nullptr || victim == nullptr || behind == nullptr) return;
  const Duration election = world_.options.raft.election_timeout;
  races_[partition] = CutOff(*behind, 8 * election);
  After(3 * election, [this, partition, victim] {
    if (!victim->up() || world_.catalog.partitions().count(partition) == 0 ||
        !Damage(*victim, partition))
      return;
    // The next start finds the damage.
    victim->Crash(false);
    OnStopped(*victim);
    StartAgain(*victim);
    DemandRefill(*victim, partition, 8);
  });
}

void Faults::DamageMajority(const SimNode& spared, PartitionId partition) {
  if (partition == kMetadataPartition || world_.catalog.partitions().count(partition) == 0) return;
  const std::vector<ReplicaKey> voters = world_.catalog.Fact(partition).voters;
  if (voters.size() < 3 || IsLost(partition.topic)) return;
  for (const auto& node : nodes_) {
    const bool votes = std::find(voters.begin(), voters.end(), node->key()) != voters.end();
    if (!votes || node->id() == spared.id() || !node->up()) continue;
    if (!node->disk().FlipBitOfLog(partition, &prng_)) continue;
    world_.tracer.Note(node->id(), absl::StrCat(ToText(partition), " a bit of its log flips too"));
    MarkDamaged(*node, partition);
    node->Crash(false);
    OnStopped(*node);
    StartAgain(*node);
  }
}

void Faults::DemandRefill(SimNode& node, PartitionId partition, int tries) {
  const auto done = [this, &node, partition, tries](shard::RefillVerdict verdict) {
    if (verdict == shard::RefillVerdict::kBegun)
      return world_.statistics.Add(Counter::kRefillsDemanded);
    if (tries == 0) return;
    After(world_.options.raft.election_timeout / 4,
          [this, &node, partition, tries] { DemandRefill(node, partition, tries - 1); });
  };
  (void)node.Post(partition, shard::RefillCall{partition, done});
}

void Faults::OnProgress(SimNode& node, PartitionId partition,
                        std::optional<shard::StartChange> change) {
  const SimOptions& options = world_.options;
  const bool refills = change == shard::StartChange::kRefillBegun;
  if (refills && races_.count(partition) > 0) {
    const Duration turn = options.network.delay_max + options.disk.sync_max;
    After(prng_.Between(Duration::zero(), turn * prng_.Between(0, 3)),
          [this, partition, mend = races_.extract(partition).mapped()] {
            mend();
            if (const SimNode* leader = LeaderOf(partition))
              CutOff(*leader, 3 * world_.options.raft.fetch_timeout);
          });
    return;
  }

  uint64_t ppm = options.snapshots.disturb_ppm;
  if (refills) ppm *= 3;
  if (!change.has_value()) ppm /= 2;
  if (change == shard::StartChange::kTrimmed) ppm /= 20;
  if (world_.queue.now() < undisturbed_until_ || !prng_.Chance(ppm)) return;
  undisturbed_until_ = world_.queue.now() + 6 * options.raft.election_timeout;
  if (!change.has_value()) return After(Duration::zero(), [this, &node] { DisturbDownload(node); });
  After(prng_.Between(Duration::zero(), options.disk.sync_max), [this, &node] {
    if (!node.up()) return;
    world_.statistics.Add(Counter::kKillsInStartChanges);
    node.Crash(prng_.Chance(500'000));
    AfterCrash(node);
  });
}

void Faults::DisturbDownload(SimNode& node) {
  world_.statistics.Add(Counter::kDownloadsDisturbed);
  if (prng_.Chance(300'000)) return Crash(node, prng_.Chance(500'000));
  if (prng_.Chance(300'000)) {
    CutOff(node, DrawLength());
    return;
  }
  // The download must outlast the change of the leader.
  node.SlowDisk(world_.options.raft.election_timeout / 2);
  After(DrawLength(), [&node] { node.SlowDisk(Duration::zero()); });
  // The next leader may have an older start, and serve the replica from its log.
  for (const PartitionId& partition : node.Partitions()) {
    SimNode* leader = LeaderOf(partition);
    if (leader == nullptr || !node.Find(partition)->loading().has_value()) continue;
    shard::ResignCall call;
    call.partition = partition;
    call.done = [](raft::RaftError, const shard::LeaderHint&) {};
    (void)leader->Post(partition, std::move(call));
  }
}

}  // namespace quorum::sim
