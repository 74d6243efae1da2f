#include "tests/sim/faults/faults.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorum::sim {

Faults::Faults(World* world, std::vector<std::unique_ptr<SimNode>>* nodes, Workload* workload,
               Topics* topics, Producers* producers, Prng prng)
    : world_(*world),
      nodes_(*nodes),
      workload_(*workload),
      topics_(*topics),
      producers_(*producers),
      prng_(prng),
      forgotten_prng_(Prng(world->options.seed).Fork("forgotten lives of directories")),
      voter_prng_(Prng(world->options.seed).Fork("faults of voter changes")) {
  for (const auto& node : nodes_) {
    node->Supervise([this, at = node.get()] { AfterCrash(*at); });
    node->WatchStarts([this, at = node.get()](PartitionId partition, auto change) {
      OnProgress(*at, partition, change);
    });
    node->WatchLeaders([this, at = node.get()](PartitionId partition, const auto& event) {
      OnLeaderStep(*at, partition, event);
    });
  }
}

void Faults::Start() {
  for (size_t kind = 0; kind < kFaultKinds; ++kind) Schedule(static_cast<FaultKind>(kind));
  if (!world_.options.snapshots.begins_old) return;
  for (const auto& node : nodes_) {
    After(prng_.Between(Duration::zero(), world_.options.safety_length / 2),
          [this, at = node.get()] { UpdateProgram(*at); });
  }
}

void Faults::After(Duration delay, std::function<void()> action) {
  world_.queue.After(delay, [this, action = std::move(action)] {
    if (!healed_) action();
  });
}

void Faults::Schedule(FaultKind kind) {
  const Duration every = world_.options.EveryOf(kind);
  if (every == Duration::zero()) return;
  After(prng_.Between(Duration::zero(), 2 * every), [this, kind] {
    Inject(kind);
    Schedule(kind);
  });
}

Duration Faults::DrawLength() {
  return prng_.Between(world_.options.raft.election_timeout / 10, world_.options.fault_length_max);
}

void Faults::Inject(FaultKind kind) {
  SimNode& node = RandomNode();
  switch (kind) {
    case FaultKind::kCrash:
      return Crash(node, false);
    case FaultKind::kPowerCut:
      return Crash(node, true);
    case FaultKind::kPowerCutAll:
      return PowerCutAll();
    case FaultKind::kPause:
      world_.statistics.Add(Counter::kPauses);
      return node.Pause(DrawLength());
    case FaultKind::kCutOneWay:
      return CutOneLink(false);
    case FaultKind::kCutBothWays:
      return CutOneLink(true);
    case FaultKind::kIsolate:
      return Isolate();
    case FaultKind::kSplit:
      return Split();
    case FaultKind::kSwizzle:
      return Swizzle();
    case FaultKind::kSlowDisk:
      node.SlowDisk(DrawLength() / 4);
      return After(DrawLength(), [&node] { node.SlowDisk(Duration::zero()); });
    case FaultKind::kStuckDisk:
      return StickDisk(node);
    case FaultKind::kClock:
      return ChangeClock(node);
    case FaultKind::kResign:
      return Resign();
    case FaultKind::kShutdown:
      return ShutDown(node);
    case FaultKind::kDamage:
      if (prng_.Chance(100'000)) return DamageMajority(node, RandomPartition());
      Damage(node, RandomPartition());
      return;
    case FaultKind::kWipe:
      return Wipe(node);
    case FaultKind::kBury:
      return MoveObserver();
    case FaultKind::kStallController:
      return node.StallController(DrawLength());
    case FaultKind::kEmptyVoters:
      return EmptyVoters();
    case FaultKind::kForgetfulDisks:
      return ForgetfulDisks();
    case FaultKind::kDepose:
      return Depose();
    case FaultKind::kFullDisks:
      return FillDisks();
    case FaultKind::kForge:
      return Forge();
    case FaultKind::kMove:
      return Move(node);
    case FaultKind::kMoveAll:
      for (const auto& each : nodes_) Move(*each);
      return;
    case FaultKind::kForgottenLife:
      return ForgetLives();
    case FaultKind::kOldDisk:
      return BringBackOldDisk();
    case FaultKind::kLostMajority:
      return LoseMajority();
    default:
      return InjectOther(kind, node);
  }
}

void Faults::Heal() {
  healed_ = true;
  world_.network.Heal();
  for (const auto& [node, jump_ms] : wrong_clocks_) node->clock().JumpWallTime(-jump_ms);
  for (const auto& node : nodes_) {
    node->Heal();
    if (swapped_.count(node->id()) > 0) SwapDisks(*node);
    // The cluster never counts a directory that has forgotten something, so the node gets a new
    // one.
    if (node->forgetful()) {
      if (node->up()) {
        node->Crash(false);
        OnStopped(*node);
      }
      node->Wipe();
    }
    StartAgain(*node);
  }
}

void Faults::DisturbOnce(Duration length) {
  if (prng_.Chance(500'000)) return;
  const Links links = AllLinksOf(RandomNode().id());
  for (const auto& [from, to] : links) world_.network.Cut(from, to);
  world_.queue.After(length, [this, links] {
    for (const auto& [from, to] : links) world_.network.Mend(from, to);
  });
}

void Faults::RestartLater(SimNode& node) {
  const auto start = [this, &node] { StartAgain(node); };
  // A shutdown that began before the heal may end after it. After() would then never start the
  // node.
  if (healed_) return world_.queue.After(Duration::zero(), start);
  const bool at_once = prng_.Chance(300'000);
  After(at_once ? Duration::zero() : DrawLength(), start);
}

void Faults::StartAgain(SimNode& node) {
  if (node.up()) return;
  node.Start();
  if (node.up() || !node.disk().fenced()) return;
  if (swapped_.count(node.id()) > 0) {
    world_.statistics.Add(Counter::kRetiredReturns);
    return SwapDisks(node);
  }
  node.Wipe();
  node.Start();
}

void Faults::OnStopped(const SimNode& node) {
  workload_.OnStopped(node.id());
  topics_.OnStopped(node.id());
  producers_.OnStopped(node.id());
}

void Faults::AfterCrash(SimNode& node) {
  OnStopped(node);
  RestartLater(node);
}

void Faults::Crash(SimNode& node, bool power_cut) {
  if (!node.up()) return;
  if (prng_.Chance(world_.options.disk.crash_in_write_ppm)) {
    node.CrashInWrite(power_cut, [this, &node] { AfterCrash(node); });
    return;
  }
  node.Crash(power_cut);
  AfterCrash(node);
}

void Faults::PowerCutAll() {
  for (const auto& node : nodes_) {
    if (!node->up()) continue;
    node->Crash(true);
    AfterCrash(*node);
  }
}

void Faults::CutForAWhile(const Links& links) {
  world_.statistics.Add(Counter::kCuts);
  std::string text = "cut:";
  for (const auto& [from, to] : links) {
    absl::StrAppend(&text, " ", from.value(), ">", to.value());
    world_.network.Cut(from, to);
  }
  world_.tracer.Note(NodeId(0), text);
  After(DrawLength(), [this, links] {
    world_.tracer.Note(NodeId(0), "mended");
    for (const auto& [from, to] : links) world_.network.Mend(from, to);
  });
}

void Faults::CutOneLink(bool both_ways) {
  const NodeId from = RandomNode().id();
  const NodeId to = RandomNode().id();
  if (from == to) return;
  Links links{{from, to}};
  if (both_ways) links.emplace_back(to, from);
  CutForAWhile(links);
}

void Faults::Isolate() {
  const NodeId victim = RandomNode().id();
  const uint64_t direction = prng_.Below(3);
  Links links;
  for (const auto& node : nodes_) {
    if (node->id() == victim) continue;
    if (direction != 0) links.emplace_back(victim, node->id());
    if (direction != 1) links.emplace_back(node->id(), victim);
  }
  CutForAWhile(links);
}

void Faults::Split() {
  std::vector<bool> left;
  for (size_t i = 0; i < nodes_.size(); ++i) left.push_back(prng_.Chance(500'000));
  Links links;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    for (size_t j = 0; j < nodes_.size(); ++j) {
      if (left[i] != left[j]) links.emplace_back(nodes_[i]->id(), nodes_[j]->id());
    }
  }
  CutForAWhile(links);
}

// Cuts off some nodes one after the other. They come back in another order.
void Faults::Swizzle() {
  for (const auto& node : nodes_) {
    if (!prng_.Chance(600'000)) continue;
    Links links;
    for (const auto& other : nodes_) {
      if (other->id() == node->id()) continue;
      links.emplace_back(node->id(), other->id());
      links.emplace_back(other->id(), node->id());
    }
    After(DrawLength(), [this, links] { CutForAWhile(links); });
  }
}

void Faults::StickDisk(SimNode& node) {
  world_.statistics.Add(Counter::kStuckDisks);
  world_.tracer.Note(node.id(), "the disk is stuck");
  node.SetDiskStuck(true);
  After(2 * DrawLength(), [this, &node] {
    world_.tracer.Note(node.id(), "the disk works again");
    node.SetDiskStuck(false);
  });
}

// Other programs fill the disk of one node, or the disks of all nodes.
void Faults::FillDisks() {
  const bool all = prng_.Chance(500'000);
  const size_t only = prng_.Below(nodes_.size());
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!all && i != only) continue;
    SimNode& node = *nodes_[i];
    const auto free = static_cast<uint64_t>(prng_.Below(node.disk_free_min() * 5 / 4));
    world_.statistics.Add(Counter::kFullDisks);
    world_.tracer.Note(node.id(), absl::StrCat("its disk has ", free, " bytes left"));
    node.SetDiskFree(free);
    After(4 * DrawLength(), [this, &node] {
      world_.tracer.Note(node.id(), "its disk has room again");
      node.SetDiskFree(std::nullopt);
    });
  }
}

void Faults::ChangeClock(SimNode& node) {
  world_.statistics.Add(Counter::kClockChanges);
  if (prng_.Chance(500'000)) {
    node.clock().JumpWallTime(prng_.Between(-600'000, 600'000));
    return;
  }
  // Leases need rates that differ by less than 10 %.
  const bool leases = world_.options.keys.leases;
  node.SetClockRate(leases ? prng_.Between(955'000, 1'045'000) : prng_.Between(500'000, 2'000'000));
  After(DrawLength(), [&node] { node.SetClockRate(1'000'000); });
}

PartitionId Faults::RandomPartition() {
  const auto& partitions = world_.catalog.partitions();
  auto chosen = partitions.begin();
  std::advance(chosen, static_cast<int64_t>(prng_.Below(partitions.size())));
  return chosen->first;
}

void Faults::Resign() {
  const PartitionId partition = RandomPartition();
  std::optional<ReplicaKey> preferred;
  if (prng_.Chance(500'000)) preferred = RandomNode().key();
  for (const auto& node : nodes_) {
    shard::ResignCall call;
    call.partition = partition;
    call.preferred = preferred;
    call.done = [this](raft::RaftError error, const shard::LeaderHint&) {
      if (error == raft::RaftError::kNone) world_.statistics.Add(Counter::kResignations);
    };
    (void)node->Post(partition, std::move(call));
  }
}

void Faults::ShutDown(SimNode& node) {
  if (!node.up()) return;
  node.ShutDown(2 * world_.options.raft.fetch_timeout, [this, &node] { AfterCrash(node); });
}

void Faults::OnPartition(const PartitionFact& fact) {
  if (healed_ || !prng_.Chance(world_.options.late_birth_ppm)) return;
  SimNode& late = NodeOf(fact.voters[prng_.Below(fact.voters.size())]);
  if (!late.up() || late.controller()->leads()) return;
  late.StallController(prng_.Between(Duration::zero(), world_.options.safety_length / 2));
}

// A node with a corrupt copy of the catalog counts as lost for every partition, also for those that
// will be placed on it later.
bool Faults::IsDestroyed(PartitionId partition, const ReplicaKey& key) const {
  return corrupt_logs_.count({partition, key}) > 0 ||
         corrupt_logs_.count({kMetadataPartition, key}) > 0 || IsBeyondRebuild(partition, key);
}

bool Faults::IsBeyondRebuild(PartitionId partition, const ReplicaKey& key) const {
  return lost_.count(key) > 0 || destroyed_.count({partition, key}) > 0 ||
         world_.catalog.IsRetired(key);
}

bool Faults::Survives(PartitionId partition, const std::vector<ReplicaKey>& voters,
                      const std::optional<ReplicaKey>& also) const {
  const auto destroyed = std::count_if(voters.begin(), voters.end(), [&](const ReplicaKey& key) {
    return key == also || IsDestroyed(partition, key);
  });
  return static_cast<size_t>(destroyed) <= (voters.size() - 1) / 2;
}

bool Faults::IsLost(PartitionId partition, bool counts_corrupt_logs) const {
  if (world_.catalog.WasDeleted(partition.topic) || HasLostBackup(partition)) return true;
  const auto is_gone = [&](const Voter& voter) {
    return counts_corrupt_logs ? IsDestroyed(partition, voter.key)
                               : IsBeyondRebuild(partition, voter.key);
  };
  for (const VoterSet* voters : world_.oracle.SetsInUse(partition)) {
    const auto gone = static_cast<size_t>(std::count_if(voters->begin(), voters->end(), is_gone));
    if (gone > (voters->size() - 1) / 2) return true;
  }
  return false;
}

bool Faults::IsLost(TopicId topic, bool counts_corrupt_logs) const {
  if (world_.catalog.WasDeleted(topic)) return true;
  for (const auto& [partition, fact] : world_.catalog.partitions()) {
    if (partition.topic == topic && IsLost(partition, counts_corrupt_logs)) return true;
  }
  return false;
}

bool Faults::AwaitsRebuild() const {
  for (const auto& [partition, fact] : world_.catalog.partitions()) {
    if (IsLost(partition) && !IsLost(partition, /*counts_corrupt_logs=*/false)) return true;
  }
  return false;
}

void Faults::NoteRebuilds() {
  for (auto mark = corrupt_logs_.begin(); mark != corrupt_logs_.end();) {
    const auto& [partition, key] = *mark;
    const SimNode& node = NodeOf(key);
    const raft::Replica* replica = node.key() == key ? node.Find(partition) : nullptr;
    const bool rebuilt = replica != nullptr && !replica->quarantine().has_value() &&
                         !replica->election().promised_end.has_value() && replica->was_in_step() &&
                         !world_.oracle.partitions().at(partition).replicas.at(key).damaged;
    mark = rebuilt ? corrupt_logs_.erase(mark) : std::next(mark);
  }
}

bool Faults::MayDestroy(PartitionId partition, const ReplicaKey& key) const {
  if (IsDestroyed(partition, key)) return true;
  const auto survives = [&](const std::vector<ReplicaKey>& voters) {
    return !Has(voters, key) || Survives(partition, voters, key);
  };
  const std::vector<const VoterSet*> sets = world_.oracle.SetsInUse(partition);
  return survives(world_.catalog.Fact(partition).voters) &&
         std::all_of(sets.begin(), sets.end(),
                     [&](const VoterSet* voters) { return survives(KeysOf(*voters)); });
}

bool Faults::MayDamage(const SimNode& node, PartitionId partition) const {
  return partition == kMetadataPartition ? MayDestroyAll(node) : MayDestroy(partition, node.key());
}

void Faults::MarkDamaged(const SimNode& node, PartitionId partition) {
  world_.oracle.OnDamaged(node.key(), partition);
  corrupt_logs_.emplace(partition, node.key());
}

bool Faults::Damage(SimNode& node, PartitionId partition) {
  if (!MayDamage(node, partition) || !node.disk().FlipBitOfLog(partition, &prng_)) return false;
  world_.tracer.Note(node.id(), absl::StrCat(ToText(partition), " a bit of its log flips"));
  MarkDamaged(node, partition);
  return true;
}

void Faults::MarkDestroyed(PartitionId partition, const ReplicaKey& key) {
  destroyed_.emplace(partition, key);
}

bool Faults::MayDestroyAll(const SimNode& node) const {
  if (node.vacant() || swapped_.count(node.id()) > 0) return false;
  for (const auto& [partition, fact] : world_.catalog.partitions()) {
    if (!MayDestroy(partition, node.key())) return false;
  }
  return true;
}

void Faults::MarkDestroyed(const SimNode& node) { lost_.insert(node.key()); }

void Faults::Wipe(SimNode& node) {
  if (MayDestroyAll(node)) LoseDisk(node);
}

void Faults::LoseDisk(SimNode& node) {
  if (node.up()) {
    node.Crash(true);
    AfterCrash(node);
  }
  world_.statistics.Add(Counter::kWipes);
  MarkDestroyed(node);
  if (!node.forgetful()) spare_disks_.insert_or_assign(node.id(), node.Unplug());
  node.Wipe();
}

// Closes an observer of a partition, or opens a new one.
void Faults::MoveObserver() {
  const PartitionId partition = RandomPartition();
  const PartitionFact& fact = world_.catalog.partitions().at(partition);
  SimNode& node = RandomNode();
  if (partition == kMetadataPartition || fact.NamesNode(node.id()) || !node.up()) return;
  if (!world_.options.HasObservers()) return;
  world_.statistics.Add(Counter::kObserversMoved);
  if (node.Find(partition) != nullptr) return node.CloseObserver(partition);
  node.OpenObserver(partition, fact.voters);
}

}  // namespace quorum::sim
