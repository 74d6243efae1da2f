#include "tests/sim/world/sim_node.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/format_level.h"

namespace quorum::sim {
namespace {

constexpr char kClusterId[] = "simulated";

// With a random generator of its own, so that worn disks do not change the other events of a seed.
Duration DrawWornExtra(const SimOptions& options, NodeId id) {
  Prng prng = Prng(options.seed).Fork(absl::StrCat("worn disk ", id.value()));
  return prng.Chance(options.disk.worn_ppm) ? options.disk.worn_extra : Duration::zero();
}

std::string FirstAddressOf(NodeId node) { return absl::StrCat("node-", node.value()); }

}  // namespace

SimNode::SimNode(World* world, NodeId id, int shards, Prng prng)
    : world_(*world),
      id_(id),
      shard_count_(static_cast<size_t>(shards)),
      prng_(prng),
      clock_(&world->queue),
      disk_(&clock_),
      key_{id, DirectoryId{prng_.Next() | 1, prng_.Next()}},
      address_(FirstAddressOf(id)),
      worn_extra_(DrawWornExtra(world->options, id)) {
  world_.network.Register(id_, this);
  world_.network.Listen(id_, address_);
  Housekeep();
}

SimNode::~SimNode() { CancelCalls(/*power_cut=*/false); }

size_t SimNode::SlotOf(PartitionId partition) const {
  return SlotOf(shard::LaneOf(partition, world_.options.lanes));
}

shard::ShardConfig SimNode::MakeConfig(const storage::RecoveredStore& store) {
  shard::ShardConfig config;
  config.raft = world_.options.raft;
  config.cluster_id = kClusterId;
  config.self = key_;
  config.incarnation = store.node.incarnation;
  config.format_level = store.format_level;
  config.snapshots = world_.options.snapshots.config;
  config.lane_count = world_.options.lanes;
  // Some starts share no fetch sessions, like a node that was rolled back to an older release.
  if (config.incarnation.value() % 4 != 3) config.shard_count = static_cast<uint32_t>(shard_count_);
  // They know no standing Fetch either.
  config.standing_round_trip = Duration::zero();
  if (config.shard_count == 0 || !world_.options.standing) config.standing_round_trip.reset();
  config.seed = prng_.Next();
  config.mailbox_max = world_.options.mailbox_max;
  config.round_items_max = world_.options.round_items_max;
  config.cache_bytes_max = world_.options.cache_bytes_max;
  config.fetch_bytes_max = world_.options.fetch_bytes_max;
  config.windows = world_.options.windows;
  config.fetch_entries_max = world_.options.fetch_entries_max;
  config.key_writes_max = world_.options.key_writes_max;
  config.unsynced_bytes_max = world_.options.unsynced_bytes_max;
  // Some starts compress nothing, so that logs have both forms.
  config.compresses_batches = !old_program_ && world_.options.compressed_bytes_min.has_value() &&
                              config.incarnation.value() % 5 != 4;
  config.compressed_bytes_min = world_.options.compressed_bytes_min.value_or(0);
  config.gated_max = kGatedMax;
  config.fetched_unsynced_bytes_max = world_.options.fetched_unsynced_bytes_max();
  config.producers.expiry = world_.options.producers.expiry;
  config.producers.producers_max = world_.options.producers.table_max;
  config.disk_room = disk_room_;
  return config;
}

void SimNode::OpenShards(const storage::RecoveredStore& store) {
  std::vector<std::vector<storage::RecoveredReplica>> replicas(shard_count_);
  for (const storage::RecoveredReplica& replica : store.replicas) {
    replicas[SlotOf(replica.partition)].push_back(replica);
  }
  starts_ = store.starts;
  carried_from_.clear();
  slots_.resize(shard_count_);
  loops_.assign(shard_count_ + 1, Loop());
  shard::ShardSeams seams{
      clock_, *this, disk_, *this, *this, *store.starts, pulse_.emplace(), windows_.emplace(),
      images_};
  if (world_.options.raft.silence_timeout.has_value()) {
    seams.silence =
        &silence_.emplace(world_.options.false_suspicion_ppm, &healed_, Prng(prng_.Next()));
  }
  for (size_t i = 0; i < shard_count_; ++i) {
    slots_[i] = std::make_unique<shard::Shard>(MakeConfig(store), seams,
                                               [this, i] { ScheduleRun(i, WorldTime::zero()); });
  }
  for (size_t i = 0; i < shard_count_; ++i) {
    slots_[i]->Open(replicas[i]);
    world_.oracle.AfterRound(process());
    world_.voters.AfterRound(process());
    world_.snapshots.AfterRound(key_, clock_.WallTimeMs());
    ScheduleRun(i, WorldTime::zero());
  }
}

void SimNode::Start() {
  CHECK(!up());
  if (vacant()) return;
  ++life_;
  world_.statistics.Add(Counter::kRestarts);
  const uint64_t syncs = disk_.syncs();
  storage::RecoveredStore store;
  const auto error = disk_.Recover({kClusterId, id_}, &store);
  if (error.has_value() && disk_.fenced()) {
    world_.tracer.Note(id_, "refuses to start: it is fenced");
    return;
  }
  if (error.has_value()) {
    world_.failure.Report("restart", "node ", id_.value(), " refuses to start: ", error->reason,
                          " ", error->message);
    return;
  }
  world_.tracer.Note(id_, absl::StrCat("starts, incarnation ", store.node.incarnation.value()));
  sync_scheduled_ = false;
  disk_.SetObservers([this] { ScheduleSync(); }, [this] { ScheduleReads(); });
  // The image store may have begun to clean up.
  if (disk_.HasPending()) ScheduleSync();
  if (disk_.HasPendingReads()) ScheduleReads();
  if (!forgetful_) {
    world_.oracle.OnStarted(process(), disk_.image(), disk_.syncs() > syncs);
    world_.catalog.OnStarted(key_, disk_.image());
    world_.snapshots.OnStarted(key_, store.format_level);
    images_.OnStarted(store);
    for (const storage::RecoveredReplica& replica : store.replicas) {
      if (world_.oracle.IsLeftBehind(key_, replica.partition)) continue;
      world_.snapshots.CheckStart(key_, replica.partition, replica.start);
    }
  }
  has_old_catalog_ = world_.oracle.IsLeftBehind(key_, kMetadataPartition);
  OpenAddresses(store);
  hints_.emplace();
  OpenShards(store);
  if (!forgetful_) world_.voters.OnStarted(Identity());
  OpenController(store);
  world_.calls.OnStarted(id_, [this]() -> CallListener& { return Frontend(); });
  if (world_.options.keys.leases) Frontend();
}

SimFrontend& SimNode::Frontend() {
  if (frontend_ != nullptr) return *frontend_;
  const auto post = [this](PartitionId partition, shard::ShardCall call) {
    for (const auto& watch : call_watchers_) watch(call);
    return Post(partition, std::move(call));
  };
  const SimFrontend::Parts parts{{kClusterId, key_, world_.options.lanes},
                                 post,
                                 controller_->view(),
                                 *controller_,
                                 *hints_,
                                 *addresses_,
                                 *liveness_,
                                 clock_,
                                 paused_until_,
                                 on_lead_step_};
  frontend_ = std::make_unique<SimFrontend>(
      &world_, parts,
      Prng(world_.options.seed).Fork(absl::StrCat("frontend ", id_.value(), " ", life_)));
  return *frontend_;
}

void SimNode::CancelCalls(bool power_cut) {
  world_.calls.OnEnded(id_, power_cut);
  if (frontend_ != nullptr) frontend_->End();
}

// Does the same as the server: it takes the first addresses from the voters that founded the
// cluster.
void SimNode::OpenAddresses(const storage::RecoveredStore& store) {
  addresses_ = std::make_unique<AddressBook>();
  liveness_.emplace(*addresses_);
  addresses_->SetSelf({key_, store.node.incarnation, address_});
  for (const storage::RecoveredReplica& replica : store.replicas) {
    if (replica.partition != kMetadataPartition) continue;
    for (const Voter& voter : replica.voters.Latest()) {
      addresses_->Learn({voter.key, Incarnation(0), FirstAddressOf(voter.key.id)});
    }
  }
}

void SimNode::Move() {
  CHECK(!up());
  address_ = absl::StrCat(FirstAddressOf(id_), "-", ++moves_);
  world_.network.Listen(id_, address_);
  world_.statistics.Add(Counter::kMovedNodes);
  world_.tracer.Note(id_, absl::StrCat("moves to ", address_));
}

shard::PeerIdentity SimNode::Identity() const {
  CHECK(up());
  const StartChain& own = starts_->own();
  return {key_, own.present.number, own.present.nonce, starts_->own_write(), own.past};
}

void SimNode::Receive(const shard::PeerIdentity& from, const ReplicaKey& to, PartitionId partition,
                      shard::LaneRequestBody body) {
  if (!up()) return;
  const Lane lane = shard::LaneOf(partition, world_.options.lanes);
  const shard::Envelope envelope{kClusterId, from, {to, std::nullopt}, lane};
  (void)slots_[SlotOf(partition)]->Post(shard::LaneRequest{envelope, std::move(body)},
                                        [](const shard::LaneResponse&) {});
}

void SimNode::End(const storage::CrashOutcome& outcome, bool power_cut) {
  CHECK(up());
  CancelCalls(power_cut);
  ++life_;
  slots_.clear();
  after_next_submit_ = nullptr;
  shards_shutting_down_ = 0;
  paused_until_ = WorldTime::zero();
  world_.network.EndCallsOf(id_, power_cut);
  world_.sessions.OnStopped(id_);
  disk_.Crash(outcome);
  // The controller ends after the shards, the disk and the network, because these may still
  // complete its calls.
  controller_.reset();
  frontend_.reset();
  loops_.clear();
  stalled_until_ = WorldTime::zero();
  leads_catalog_ = false;
  observed_.clear();
  if (power_cut) disk_.PowerCut();
  if (!forgetful_) world_.oracle.OnStopped(key_, disk_.image());
}

void SimNode::Crash(bool power_cut) {
  // Of the write sets that the disk has not confirmed, some are on the platter, some are only in
  // the page cache, and the rest are lost. A power cut also loses the page cache.
  const size_t pending = disk_.PendingWriteSets();
  storage::CrashOutcome outcome;
  outcome.synced = prng_.Below(pending + 1);
  outcome.written = outcome.synced + prng_.Below(pending - outcome.synced + 1);
  if (power_cut) outcome.written = outcome.synced;
  world_.tracer.Note(
      id_, absl::StrCat(power_cut ? "loses power" : "crashes", "; of ", pending, " write sets ",
                        outcome.synced, " are synced, ", outcome.written, " written"));
  world_.statistics.Add(power_cut ? Counter::kPowerCuts : Counter::kCrashes);
  if (outcome.written < pending) world_.statistics.Add(Counter::kCrashesWithLostData);
  End(outcome, power_cut);
}

void SimNode::CrashInWrite(bool power_cut, std::function<void()> crashed) {
  after_next_submit_ = [this, power_cut, crashed = std::move(crashed)] {
    world_.queue.After(prng_.Between(Duration::zero(), DrawDiskTime()),
                       [this, power_cut, crashed, life = life_] {
                         if (life != life_) return;
                         Crash(power_cut);
                         crashed();
                       });
  };
}

void SimNode::ShutDown(Duration limit, std::function<void()> stopped) {
  const uint64_t life = life_;
  const auto stop = [this, life, stopped](bool handed_over) {
    if (life != life_) return;
    if (handed_over) world_.statistics.Add(Counter::kHandOvers);
    world_.tracer.Note(id_, handed_over ? "stops, handed over" : "stops");
    if (frontend_ != nullptr && !paused()) frontend_->Stop();
    storage::CrashOutcome outcome;
    outcome.synced = disk_.PendingWriteSets();
    outcome.written = outcome.synced;
    End(outcome, false);
    stopped();
  };
  world_.tracer.Note(id_, "shuts down");
  shards_shutting_down_ = slots_.size();
  for (const auto& shard : slots_) {
    (void)shard->Post(shard::ShutdownCall{[this, stop] {
      if (--shards_shutting_down_ > 0) return;
      world_.queue.After(Duration::zero(), [stop] { stop(true); });
    }});
  }
  world_.queue.After(limit, [stop] { stop(false); });
}

void SimNode::Pause(Duration length) {
  world_.tracer.Note(id_, "pauses");
  paused_until_ = std::max(paused_until_, world_.queue.now() + length);
  world_.voters.OnPaused(id_, paused_until_);
}

void SimNode::Wipe() {
  CHECK(!up());
  world_.tracer.Note(id_, "is wiped");
  world_.oracle.OnWiped(key_);
  key_ = ReplicaKey{id_, DirectoryId{prng_.Next() | 1, prng_.Next()}};
  forgetful_ = false;
  Format(std::nullopt);
}

SimNode::SpareDisk SimNode::Unplug() {
  CHECK(!up() && !forgetful_);
  disk_.PowerCut();
  return SpareDisk{key_, disk_.SaveDirectory(), images_.marks()};
}

void SimNode::PlugIn(SpareDisk disk) {
  CHECK(!up());
  world_.tracer.Note(id_, absl::StrCat("gets the disk ", ToText(disk.key)));
  key_ = disk.key;
  disk_.RestoreDirectory(std::move(disk.directory));
  images_.OnPlugged(std::move(disk.images));
}

void SimNode::Forget() {
  CHECK(!up());
  world_.tracer.Note(id_, "has forgotten its replicas, and keeps its name");
  // After a crash, the page cache may still hold writes of the replicas.
  disk_.PowerCut();
  disk_.ForgetReplicas();
  world_.oracle.OnStopped(key_, disk_.image());
}

void SimNode::FoundAgain(const std::optional<VoterSet>& founding_voters, uint64_t starts) {
  CHECK(!up());
  world_.tracer.Note(id_, "is wiped, and founded again under its old directory id");
  world_.oracle.OnWiped(key_);
  Format(founding_voters);
  forgetful_ = true;
  StartInVain(starts);
}

void SimNode::Restore(storage::MemoryDisk::Directory image, uint64_t starts) {
  CHECK(!up());
  world_.tracer.Note(id_, "is restored from an older image");
  world_.oracle.OnWiped(key_);
  disk_.RestoreDirectory(std::move(image));
  images_.OnWiped();
  forgetful_ = true;
  StartInVain(starts);
}

void SimNode::StartInVain(uint64_t starts) {
  for (uint64_t i = 0; i < starts; ++i) {
    storage::RecoveredStore store;
    CHECK(!disk_.Recover({kClusterId, id_}, &store).has_value());
  }
}

void SimNode::Format(const std::optional<VoterSet>& founding_voters) {
  disk_.Wipe();
  images_.OnWiped();
  storage::FormatPlan plan;
  plan.identity.cluster_id = kClusterId;
  plan.identity.node = id_;
  plan.identity.directory = key_.directory;
  plan.identity.lanes = world_.options.lanes;
  plan.initial_voters = founding_voters;
  plan.founding_level = old_program_ ? world_.options.snapshots.old_level : kFormatLevelMax;
  CHECK(!disk_.Format(plan).has_value());
}

void SimNode::Occupy(const DirectoryId& directory) {
  CHECK(vacant());
  key_.directory = directory;
  Format(std::nullopt);
  Start();
}

void SimNode::SetClockRate(int64_t rate_ppm) {
  clock_.SetRate(rate_ppm);
  RunAllSoon();
}

void SimNode::SetDiskStuck(bool stuck) {
  disk_.SetStuck(stuck);
  if (stuck) return;
  if (disk_.HasPending()) ScheduleSync();
  if (disk_.HasPendingReads()) ScheduleReads();
}

void SimNode::Heal() {
  healed_ = true;
  paused_until_ = WorldTime::zero();
  stalled_until_ = WorldTime::zero();
  after_next_submit_ = nullptr;
  disk_extra_ = Duration::zero();
  SetDiskFree(std::nullopt);
  images_.Heal();
  SetClockRate(1'000'000);
  SetDiskStuck(false);
}

void SimNode::ScheduleRun(size_t index, WorldTime at) {
  Loop& loop = loops_[index];
  const WorldTime stalled = index == shard_count_ ? stalled_until_ : WorldTime::zero();
  const WorldTime when =
      std::max({at, world_.queue.now(), loop.busy_until, paused_until_, stalled});
  if (loop.scheduled && loop.run_at <= when) return;
  // The queue cannot remove events. A new generation makes the event for the later round invalid.
  loop.scheduled = true;
  loop.run_at = when;
  const uint64_t generation = ++loop.generation;
  world_.queue.At(when, [this, index, generation, life = life_] {
    if (life == life_ && loops_[index].generation == generation) RunLoop(index);
  });
}

void SimNode::RunLoop(size_t index) {
  Loop& loop = loops_[index];
  loop.scheduled = false;
  const WorldTime stalled = index == shard_count_ ? stalled_until_ : WorldTime::zero();
  if (world_.queue.now() < std::max(paused_until_, stalled)) {
    ScheduleRun(index, WorldTime::zero());
    return;
  }
  world_.statistics.Add(Counter::kRounds);
  world_.tracer.Mix(static_cast<uint64_t>(world_.queue.now().count()));
  loop.busy_until = world_.queue.now() + world_.options.round_cost;
  const MonoTime next = index == shard_count_ ? RunController() : RunShard(index);
  if (next != kNever) ScheduleRun(index, clock_.WorldTimeOf(next));
}

MonoTime SimNode::RunShard(size_t index) {
  ++rounds_;
  const MonoTime next = slots_[index]->RunOnce();
  world_.oracle.AfterRound(process());
  world_.catalog.Advance();
  world_.voters.AfterRound(process());
  world_.clients.AfterRound();
  world_.producers.AfterRound();
  world_.snapshots.AfterRound(key_, clock_.WallTimeMs());
  return next;
}

void SimNode::RunAllSoon() {
  for (size_t i = 0; i < loops_.size(); ++i) ScheduleRun(i, WorldTime::zero());
  if (frontend_ != nullptr) frontend_->scheduler().Wake();
}

shard::ShardApi* SimNode::ShardOf(Lane lane) { return up() ? slots_[SlotOf(lane)].get() : nullptr; }

bool SimNode::HasMissedRecovery(PartitionId partition) const {
  const raft::Replica* replica = Find(partition);
  return replica != nullptr && world_.oracle.IsBeforeRecovery(partition, replica->election().epoch);
}

bool SimNode::Post(PartitionId partition, shard::ShardCall call) {
  const bool is_own = std::holds_alternative<shard::DiscoveryCall>(call);
  if (!is_own && HasMissedRecovery(partition)) return false;
  return up() && slots_[SlotOf(partition)]->Post(std::move(call));
}

const raft::Replica* SimNode::Find(PartitionId partition) const {
  return up() ? slots_[SlotOf(partition)]->Find(partition) : nullptr;
}

const LogStart* SimNode::FindStart(PartitionId partition) const {
  return up() ? slots_[SlotOf(partition)]->FindStart(partition) : nullptr;
}

std::vector<PartitionId> SimNode::Partitions() const {
  std::vector<PartitionId> all;
  for (const auto& shard : slots_) {
    const std::vector<PartitionId> some = shard->Partitions();
    all.insert(all.end(), some.begin(), some.end());
  }
  return all;
}

}  // namespace quorum::sim
