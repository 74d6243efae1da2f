// Draws the options of a seed.
//
// Many seeds are known to find a particular bug (pinned_seeds.txt, plants.cc). They go on finding
// it only while they draw the same options. But a random generator returns other values as soon as
// one more value is drawn before them. So each option that was added later draws from a generator
// of its own, made with Prng::Fork and a name. Some of these names sound odd: they were chosen
// because the known seeds keep their effect with them.

#include "tests/sim/world/sim_options.h"

#include <algorithm>
#include <chrono>

#include "base/check.h"
#include "base/prng.h"

namespace quorum::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

struct FaultProfile {
  const char* name;
  // How many seeds have this kind of fault. Zero if DrawFaults does not choose the kind by itself,
  // because it belongs to another option.
  uint64_t enabled_ppm;
  // The range of the mean time between two faults, in election timeouts.
  int64_t every_min;
  int64_t every_max;
};

constexpr FaultProfile kProfiles[] = {
    {"crash", 650'000, 8, 60},
    {"power-cut", 500'000, 10, 60},
    {"power-cut-all", 300'000, 20, 80},
    {"pause", 400'000, 10, 60},
    {"cut-one-way", 500'000, 6, 50},
    {"cut-both-ways", 400'000, 6, 50},
    {"isolate", 400'000, 10, 60},
    {"split", 300'000, 15, 60},
    {"swizzle", 250'000, 20, 80},
    {"slow-disk", 400'000, 10, 60},
    {"stuck-disk", 250'000, 15, 80},
    {"clock", 300'000, 10, 60},
    {"resign", 400'000, 5, 40},
    {"shutdown", 300'000, 15, 60},
    {"damage", 200'000, 15, 60},
    {"wipe", 250'000, 15, 60},
    {"bury", 250'000, 10, 60},
    {"stall-controller", 250'000, 10, 60},
    {"empty-voters", 0, 8, 30},
    {"forgetful-disks", 0, 8, 20},
    {"depose", 0, 5, 20},
    {"forge", 0, 1, 8},
    {"move", 0, 8, 40},
    {"move-all", 0, 15, 60},
    {"forgotten-life", 0, 20, 40},
    {"full-disks", 0, 10, 40},
    {"absence", 400'000, 20, 50},
    {"damage-image", 150'000, 5, 30},
    {"skew-folds", 150'000, 3, 20},
    {"wrong-clock", 150'000, 10, 40},
    {"little-room", 150'000, 10, 40},
    {"refill-race", 200'000, 10, 30},
    {"old-disk", 0, 8, 20},
    {"lost-majority", 0, 8, 25},
    {"damage-row", 0, 4, 25},
    {"hidden-voter", 0, 1, 1},
    {"disk-set-back", 0, 4, 15},
};
static_assert(std::size(kProfiles) == kFaultKinds);

// One of the values, drawn evenly.
template <typename T, size_t kSize>
T Pick(Prng& prng, const T (&values)[kSize]) {
  return values[prng.Below(kSize)];
}

raft::Config DrawRaft(Prng& prng) {
  constexpr int64_t kElectionMs[] = {50, 100, 200, 500, 1000};
  raft::Config config;
  config.election_timeout = milliseconds(Pick(prng, kElectionMs));
  const Duration election = config.election_timeout;
  config.fetch_timeout = election * prng.Between(3, 5) / 2;
  config.election_backoff_max = election;
  config.request_timeout = config.fetch_timeout * prng.Between(1, 4) / 4;
  config.retry_backoff = election / prng.Between(10, 40);
  config.fetch_max_wait = config.fetch_timeout * prng.Between(5, 19) / 40;
  config.timer_grid = prng.Chance(200'000) ? Duration::zero() : election / 100;
  if (prng.Chance(100'000)) config.appends_in_flight_max = 3;
  CHECK(raft::Validate(config).empty()) << raft::Validate(config);
  return config;
}

NetworkOptions DrawNetwork(Prng& prng, Duration election) {
  constexpr int64_t kDelayParts[] = {1000, 200, 50, 10};
  constexpr uint64_t kLossPpm[] = {0, 0, 1'000, 10'000, 50'000, 150'000};
  NetworkOptions network;
  network.delay_min = microseconds(20);
  network.delay_max = network.delay_min + election / Pick(prng, kDelayParts);
  if (prng.Chance(400'000)) {
    network.slow_ppm = 1'000 + prng.Below(50'000);
    network.slow_max = election * prng.Between(1, 40) / 10;
  }
  network.request_loss_ppm = Pick(prng, kLossPpm);
  network.answer_loss_ppm = Pick(prng, kLossPpm);
  if (prng.Chance(400'000)) network.duplicate_ppm = 1'000 + prng.Below(80'000);
  network.refuse_ppm = prng.Below(1'000'001);
  return network;
}

void DrawStandingFetch(Prng prng, SimOptions* options) {
  if (!prng.Chance(400'000)) return;
  options->standing = true;
  options->little_credit = prng.Fork("credit").Chance(150'000);
  if (prng.Chance(500'000)) options->network.garble_ppm = 100'000;
  if (prng.Chance(300'000)) return;
  // A leader sends ahead only if one session gets several appends within a round trip.
  options->lanes = 1;
  Duration& delay_max = options->network.delay_max;
  delay_max = std::max(delay_max, options->raft.election_timeout / 25);
}

DiskOptions DrawDisk(Prng& prng, Duration election) {
  constexpr int64_t kSyncParts[] = {1000, 200, 50, 10, 4};
  DiskOptions disk;
  disk.sync_min = microseconds(50);
  disk.sync_max = disk.sync_min + election / Pick(prng, kSyncParts);
  if (prng.Chance(400'000)) {
    disk.slow_ppm = 1'000 + prng.Below(100'000);
    disk.slow_max = election * prng.Between(1, 20) / 10;
  }
  disk.single_ppm = prng.Chance(500'000) ? prng.Below(1'000'001) : 0;
  disk.crash_in_write_ppm = 200'000 + prng.Below(800'001);
  return disk;
}

void DrawWornDisks(Prng prng, const raft::Config& raft, DiskOptions* disk) {
  if (!prng.Chance(150'000)) return;
  disk->worn_ppm = prng.Chance(300'000) ? 1'000'000 : 400'000 + prng.Below(400'000);
  // If all disks were slower than this, leaders would lose their role again and again, because a
  // follower syncs twice between two fetches.
  disk->worn_extra = raft.fetch_timeout * prng.Between(40, 60) / 100;
}

WorkloadOptions DrawWorkload(Prng& prng, Duration election) {
  WorkloadOptions workload;
  workload.clients = static_cast<int>(prng.Between(1, 5));
  workload.pipeline = prng.Chance(500'000) ? 1 : static_cast<int>(prng.Between(2, 8));
  workload.think_max = election * prng.Between(1, 40) / 20;
  workload.records_max = static_cast<int>(prng.Between(1, 5));
  workload.payload_bytes_max = static_cast<int>(prng.Between(8, 200));
  workload.conditional_ppm = prng.Chance(500'000) ? prng.Below(500'000) : 0;
  workload.fenced_ppm = prng.Chance(300'000) ? prng.Below(300'000) : 0;
  workload.no_deadline_ppm = prng.Below(500'000);
  workload.deadline_max = election * prng.Between(2, 12);
  return workload;
}

TopicOptions DrawTopics(Prng& prng, Duration election) {
  TopicOptions topics;
  topics.partitions = prng.Chance(500'000) ? static_cast<int>(prng.Between(1, 3))
                                           : static_cast<int>(prng.Between(4, 20));
  topics.late_partitions = static_cast<int>(prng.Between(0, topics.partitions / 2));
  topics.wide_ppm = prng.Chance(500'000) ? 1'000'000 : 500'000;
  if (prng.Chance(500'000)) topics.life_mean = election * prng.Between(10, 60);
  topics.deadline_max = election * prng.Between(4, 20);
  return topics;
}

ProducerOptions DrawProducers(Prng& prng, Duration election) {
  ProducerOptions producers;
  producers.idempotent = static_cast<int>(prng.Below(4));
  producers.named_pairs = static_cast<int>(prng.Below(3));
  producers.window = prng.Chance(300'000) ? 1 : static_cast<int>(prng.Between(2, 5));
  producers.begin_anew_ppm = 10'000 + prng.Below(150'000);
  // In half of the seeds, partitions forget producers within the run, or when a wall clock jumps.
  if (prng.Chance(500'000)) {
    producers.expiry = election * prng.Between(20, 100);
    producers.expiry += std::chrono::seconds(prng.Between(0, 60));
  }
  return producers;
}

void DrawProducerConditions(Prng prng, ProducerOptions* producers) {
  if (!prng.Chance(500'000)) return;
  producers->conditional_ppm = 100'000 + prng.Below(800'000);
  if (prng.Chance(700'000)) producers->fenced_ppm = prng.Below(300'000);
}

void DrawFaults(Prng& prng, SimOptions* options) {
  // One seed in ten has a single kind of fault, so that each kind also happens alone. One seed in
  // twenty has no faults.
  const bool none = prng.Chance(options->beyond_tolerance ? 500'000 : 50'000);
  const bool single = prng.Chance(100'000);
  constexpr size_t kDrawn = static_cast<size_t>(FaultKind::kDepose);
  const uint64_t only = prng.Below(kDrawn);
  for (size_t kind = 0; kind < kDrawn; ++kind) {
    const FaultProfile& profile = kProfiles[kind];
    const bool enabled = prng.Chance(profile.enabled_ppm);
    const Duration every =
        options->raft.election_timeout * prng.Between(profile.every_min, profile.every_max);
    if (none || profile.enabled_ppm == 0 || (single ? kind != only : !enabled)) continue;
    options->fault_every[kind] = every;
  }
  const auto add = [&](FaultKind kind) {
    const FaultProfile& profile = kProfiles[static_cast<size_t>(kind)];
    options->fault_every[static_cast<size_t>(kind)] =
        options->raft.election_timeout * prng.Between(profile.every_min, profile.every_max);
  };
  if (options->late_birth_ppm > 0 && !none) add(FaultKind::kEmptyVoters);
  if (options->beyond_tolerance) add(FaultKind::kForgetfulDisks);
  options->fault_length_max = options->raft.election_timeout * prng.Between(1, 8);
}

// Some seeds cut leaders off until they are replaced, and have clients that still ask them.
void DrawDeposed(Prng prng, SimOptions* options) {
  if (!prng.Chance(300'000)) return;
  options->producers.deposed_ppm = 200'000 + prng.Below(500'000);
  options->workload.think_max =
      std::min(options->workload.think_max, options->raft.election_timeout / 2);
  constexpr size_t kKind = static_cast<size_t>(FaultKind::kDepose);
  options->fault_every[kKind] =
      options->raft.election_timeout *
      prng.Between(kProfiles[kKind].every_min, kProfiles[kKind].every_max);
}

// In some seeds, leaders let only a few readers wait, and more readers than that come
// (workload.cc).
void DrawReaders(Prng prng, SimOptions* options) {
  if (!prng.Chance(100'000)) return;
  // Observers wait in the same places, so there must be enough for all of them.
  options->raft.parked_fetches_max = 8 + prng.Below(4);
}

void Enable(FaultKind kind, Prng& prng, SimOptions* options) {
  const FaultProfile& profile = kProfiles[static_cast<size_t>(kind)];
  options->fault_every[static_cast<size_t>(kind)] =
      options->raft.election_timeout * prng.Between(profile.every_min, profile.every_max);
}

// Forged messages, and messages that reach a wrong node.
void DrawLies(Prng prng, SimOptions* options) {
  if (!prng.Chance(200'000)) return;
  Enable(FaultKind::kForge, prng, options);
  if (prng.Chance(500'000)) options->network.misroute_ppm = 1'000 + prng.Below(30'000);
}

// Nodes that restart under another address, one at a time or all together.
void DrawMoves(Prng prng, SimOptions* options) {
  if (!prng.Chance(200'000)) return;
  options->network.addresses = true;
  Enable(FaultKind::kMove, prng, options);
  if (prng.Chance(700'000)) Enable(FaultKind::kMoveAll, prng, options);
}

// Data directories that forget something but keep their id (forgotten_lives.cc).
void DrawForgottenLives(Prng prng, SimOptions* options) {
  if (options->beyond_tolerance || options->voter_nodes < 3 || !prng.Chance(300'000)) return;
  Enable(FaultKind::kForgottenLife, prng, options);
}

// Connections that break between living processes.
void DrawResets(Prng prng, Duration election, NetworkOptions* network) {
  if (!prng.Chance(400'000)) return;
  network->reset_every = election * prng.Between(2, 30);
  network->refused_max = election * prng.Between(1, 8) / 2;
}

// Disks that fill up and have room again later.
void DrawFullDisks(Prng prng, SimOptions* options) {
  if (!prng.Chance(250'000)) return;
  Enable(FaultKind::kFullDisks, prng, options);
}

// Most bugs need a rare order of faults, and few need much load. So most seeds are made small, and
// more of them fit into the same time. One seed in sixteen stays as it was drawn.
void MakeMostSeedsSmall(Prng prng, SimOptions* options) {
  if (prng.Below(16) == 0) return;
  const Duration election = options->raft.election_timeout;
  options->safety_length = std::min(options->safety_length, election * prng.Between(30, 70));
  TopicOptions& topics = options->topics;
  topics.partitions = std::min(topics.partitions, static_cast<int>(prng.Between(2, 6)));
  topics.late_partitions = std::min(topics.late_partitions, topics.partitions / 2);
  WorkloadOptions& workload = options->workload;
  workload.clients = std::min(workload.clients, 2);
  workload.pipeline = std::min(workload.pipeline, 2);
  workload.think_max = std::max(workload.think_max, election * prng.Between(2, 6) / 4);
  if (prng.Chance(850'000)) options->raft.parked_fetches_max = raft::Config().parked_fetches_max;
}

shard::SnapshotConfig DrawSnapshotConfig(Prng& prng, const raft::Config& raft) {
  constexpr size_t kPieceBytes[] = {200, 600, 2'000, 100'000};
  const Duration election = raft.election_timeout;
  shard::SnapshotConfig config;
  config.piece_bytes_max = Pick(prng, kPieceBytes);
  config.memory = config.piece_bytes_max * (2 + prng.Below(8));
  config.downloads_per_peer_max = 1 + prng.Below(4);
  config.request_cost_min = config.piece_bytes_max;
  const int64_t pieces_per_second = prng.Between(10, 100) * (std::chrono::seconds(1) / election);
  config.rate = config.piece_bytes_max * static_cast<uint64_t>(pieces_per_second);
  config.retry = election * prng.Between(2, 4) / 4;
  config.linger = election * prng.Between(1, 3);
  config.patience = election * prng.Between(2, 12);
  config.point_interval_min = election * prng.Between(3, 8);
  config.early_fold_bytes_min = 256;
  config.early_folds_max = 2;
  config.paced_fold_rate = config.rate / 16;
  config.clock_age_max = 30 * raft.fetch_timeout;
  config.points_max = 4 + prng.Below(6);
  return config;
}

// About how many bytes the clients append in the run, if there are no faults.
uint64_t EstimateBytes(const SimOptions& options) {
  const WorkloadOptions& workload = options.workload;
  const int writers = workload.clients * workload.pipeline + options.producers.idempotent +
                      options.producers.named_pairs;
  const Duration turn = workload.think_max / 2 + options.network.delay_max + options.disk.sync_max +
                        2 * options.disk.worn_extra;
  const int batch_bytes = 50 + (workload.records_max + 1) * (workload.payload_bytes_max + 30) / 4;
  return static_cast<uint64_t>(options.safety_length / turn * writers * batch_bytes);
}

void DrawSnapshots(Prng prng, SimOptions* options) {
  SnapshotOptions& snapshots = options->snapshots;
  snapshots.config = DrawSnapshotConfig(prng, options->raft);
  snapshots.segment_bytes = 100 + EstimateBytes(*options) / (30 + prng.Below(150));
  snapshots.metadata_segment_bytes = 200 + prng.Below(2'000);
  snapshots.fold_dead_min = 5 + prng.Below(50);
  snapshots.renewal_period = options->raft.fetch_timeout * 5 / 2;
  snapshots.inline_bytes_max = prng.Chance(500'000) ? 0 : prng.Below(2'000);
  snapshots.keys = 2 + prng.Below(20);
  const uint64_t age = prng.Below(1'000'000);
  snapshots.begins_old = age < 200'000;
  snapshots.old_level = age < 120'000 ? 0 : 1;
  snapshots.restore_ppm = prng.Chance(300'000) ? 500'000 : 0;
  // No pinned seed has these remainders, so each still runs as when it found its bug.
  snapshots.compaction_lags = options->seed % 20 == 17;
  // The lowest seeds find rare planted bugs, so they stay as they are too.
  snapshots.histories =
      options->seed > 1'000 && (options->seed % 10 == 1 || options->seed % 10 == 7);

  // Seeds with one kind of fault, or none, stay so.
  const auto kinds = std::count_if(options->fault_every.begin(), options->fault_every.end(),
                                   [](Duration every) { return every != Duration::zero(); });
  if (kinds > 1 && !options->beyond_tolerance) {
    constexpr auto kLast = static_cast<size_t>(FaultKind::kRefillRace);
    for (auto kind = static_cast<size_t>(FaultKind::kAbsence); kind <= kLast; ++kind) {
      if (prng.Chance(kProfiles[kind].enabled_ppm))
        Enable(static_cast<FaultKind>(kind), prng, options);
    }
    if (prng.Chance(500'000)) snapshots.disturb_ppm = 50'000 + prng.Below(250'000);
  }
  const bool damages = options->Has(FaultKind::kDamage) || options->Has(FaultKind::kDamageImage);
  if (prng.Chance(damages ? 700'000 : 50'000)) {
    snapshots.config.scrub_period = options->raft.election_timeout * prng.Between(10, 25);
  }
}

void DrawOperator(Prng& prng, SimOptions* options) {
  const Duration election = options->raft.election_timeout;
  VoterOptions& voters = options->voters;
  voters.command_every = election * prng.Between(2, 10);
  // A disk may be lost only while each of its partitions has three voters.
  voters.replicas_min = prng.Chance(options->Has(FaultKind::kWipe) ? 800'000 : 300'000) ? 3 : 1;
  if (prng.Chance(400'000)) voters.move_after = options->raft.fetch_timeout * prng.Between(2, 5);
  // Nodes with worn disks seem dead from time to time, so that balancing may begin at any moment.
  const bool worn = options->disk.worn_ppm > 0;
  if (prng.Chance(400'000) && !worn) voters.balance_after = election * prng.Between(2, 6);
  if (prng.Chance(200'000)) voters.racks = static_cast<int>(prng.Between(2, 3));
  voters.kills_leader = prng.Chance(400'000) && !worn;
  // Replicas need a node to move to.
  if (options->observer_nodes == 0 && prng.Chance(500'000)) options->observer_nodes = 1;
}

void DrawVoters(Prng prng, SimOptions* options) {
  constexpr uint32_t kMetadataVoters[] = {1, 3, 3, 3, 5};
  const Duration election = options->raft.election_timeout;
  VoterOptions& voters = options->voters;
  voters.replace_after = election * prng.Between(0, 6);
  if (options->beyond_tolerance) return;
  voters.metadata_voters = Pick(prng, kMetadataVoters);
  voters.moves_max = prng.Chance(200'000) ? 1 + prng.Below(2) : 500;
  if (prng.Chance(250'000)) voters.leader_return_after = election * prng.Between(2, 8);
  if (prng.Chance(600'000)) voters.disturb_ppm = 50'000 + prng.Below(300'000);
  if (options->Has(FaultKind::kWipe) && prng.Chance(500'000)) {
    Enable(FaultKind::kOldDisk, prng, options);
  }
  if (prng.Chance(600'000)) DrawOperator(prng, options);
}

// Partitions that lose their majority, and are recovered (fault_recovery.cc).
void DrawLostMajority(Prng prng, SimOptions* options) {
  if (!prng.Chance(150'000) || options->beyond_tolerance) return;
  Enable(FaultKind::kLostMajority, prng, options);
  if (options->voter_nodes + options->observer_nodes < 3) ++options->observer_nodes;
}

// Topics begin small, and more seeds recover, because a recovery can lose added partitions.
void DrawGrowth(Prng prng, SimOptions* options) {
  options->topics.partitions = std::min(options->topics.partitions, 2);
  options->topics.late_partitions = 0;
  options->unsynced_bytes_max = 1 << 20;
  if (!options->Has(FaultKind::kLostMajority)) DrawLostMajority(prng, options);
}

void DrawDiskFaults(Prng prng, SimOptions* options) {
  if (options->beyond_tolerance || options->voter_nodes + options->observer_nodes < 3) return;
  if (prng.Chance(150'000)) Enable(FaultKind::kDamageRow, prng, options);
  // Only these seeds often let a partition grow from two voters to three.
  const bool has_pairs = options->voters.replicas_min == 1 || options->voter_nodes < 3;
  if (prng.Chance(500'000) && options->voters.moves() && has_pairs) {
    Enable(FaultKind::kHiddenVoter, prng, options);
  }
  if (prng.Chance(120'000)) Enable(FaultKind::kDiskSetBack, prng, options);
}

// A directory that has forgotten something may serve any records, and a reader cannot tell which
// node relays them.
void DrawTails(Prng prng, SimOptions* options) {
  options->workload.tails =
      prng.Chance(140'000) && options->seed < kFirstMemberSeed && !options->beyond_tolerance &&
      !options->Has(FaultKind::kForgottenLife) && !options->Has(FaultKind::kDiskSetBack);
}

// As with tails, a reader cannot tell which directory has served a Get.
void DrawKeys(Prng prng, SimOptions* options) {
  if (!prng.Chance(250'000) || options->seed >= kFirstMemberSeed) return;
  options->workload.same_keys_ppm = 50'000 + prng.Below(600'000);
  if (prng.Chance(500'000)) options->key_writes_max = 1 + prng.Below(40);
  options->workload.gets = !options->beyond_tolerance && !options->Has(FaultKind::kForgottenLife) &&
                           !options->Has(FaultKind::kDiskSetBack);
}

void DrawGeneratedIds(Prng prng, SimOptions* options) {
  if (!prng.Chance(150'000) || options->beyond_tolerance) return;
  options->generated_ids = true;
  options->observer_nodes = std::max(options->observer_nodes, 1);
}

// The batches of the simulator are small, so the limits of its lines are small too.
void DrawLines(Prng prng, SimOptions* options) {
  if (!prng.Chance(250'000)) return;
  options->windows.grant_min = static_cast<size_t>(prng.Between(30, 200));
  options->windows.window_first = 4 * options->windows.grant_min;
  if (!prng.Chance(600'000)) return;
  const int64_t per_timeout = prng.Between(2'000, 40'000);
  options->network.bytes_per_second = static_cast<uint64_t>(
      per_timeout * Duration(std::chrono::seconds(1)) / options->raft.fetch_timeout);
}

void DrawBounds(Prng& prng, SimOptions* options) {
  constexpr size_t kRoundItems[] = {1, 3, 10, 4096, 4096, 4096};
  constexpr size_t kBytes[] = {100, 1'000, 10'000, 1'000'000, 1'000'000};
  options->round_items_max = Pick(prng, kRoundItems);
  options->cache_bytes_max = Pick(prng, kBytes);
  options->fetch_bytes_max = Pick(prng, kBytes);
  options->fetch_entries_max = prng.Chance(150'000) ? 1 + prng.Below(3) : 1000;
  // The records that create a topic of four partitions must fit into one batch of the catalog. So
  // must the records that mark these partitions as created.
  options->unsynced_bytes_max = prng.Chance(100'000) ? 4'000 : 1 << 20;
  options->mailbox_max = prng.Chance(100'000) ? 20 : 100'000;
}

void DrawCompression(Prng prng, SimOptions* options) {
  const uint64_t seed = options->seed;
  // The lowest seeds find rare planted bugs, so they stay as they are.
  if (seed % kFirstMemberSeed > 1'000 &&
      (seed % 10 == 1 || seed % 10 == 7 || seed % 20 == 0 || seed % 20 == 4)) {
    options->compressed_bytes_min = prng.Chance(700'000) ? 1 : 200;
  }
}

}  // namespace

const char* Name(FaultKind kind) { return kProfiles[static_cast<size_t>(kind)].name; }

SimOptions DrawOptions(uint64_t seed) {
  constexpr int kVoterNodes[] = {1, 2, 3, 3, 3, 3, 4, 5, 5};
  Prng prng = Prng(seed).Fork("options");
  SimOptions options;
  options.seed = seed;
  options.voter_nodes = Pick(prng, kVoterNodes);
  options.observer_nodes = static_cast<int>(prng.Below(3));
  options.calm_start = prng.Chance(700'000);
  options.lanes = static_cast<uint32_t>(prng.Between(1, 3));
  options.shards_max = static_cast<int>(prng.Between(1, 2));
  options.late_birth_ppm = prng.Chance(400'000) ? 200'000 : 0;
  options.beyond_tolerance =
      options.voter_nodes >= 3 && prng.Chance(50'000) && seed < kFirstMemberSeed;
  options.raft = DrawRaft(prng);
  const Duration election = options.raft.election_timeout;
  options.round_cost = election / prng.Between(1000, 10'000);
  DrawBounds(prng, &options);
  options.network = DrawNetwork(prng, election);
  DrawStandingFetch(Prng(seed).Fork("spare polls"), &options);
  options.disk = DrawDisk(prng, election);
  DrawWornDisks(Prng(seed).Fork("worn disks"), options.raft, &options.disk);
  options.workload = DrawWorkload(prng, election);
  options.topics = DrawTopics(prng, election);
  options.producers = DrawProducers(prng, election);
  DrawProducerConditions(Prng(seed).Fork("conditional"), &options.producers);
  DrawFaults(prng, &options);
  DrawDeposed(Prng(seed).Fork("deposed"), &options);
  DrawFullDisks(Prng(seed).Fork("full disks"), &options);
  DrawReaders(Prng(seed).Fork("readers"), &options);
  DrawLies(Prng(seed).Fork("imposture"), &options);
  DrawMoves(Prng(seed).Fork("by departure"), &options);
  DrawForgottenLives(Prng(seed).Fork("forgotten lives"), &options);
  DrawResets(Prng(seed).Fork("resets"), election, &options.network);
  options.workload.routed = Prng(seed).Fork("detour by forwarded").Chance(250'000);
  options.workload.linearizable = Prng(seed).Fork("questions high best").Chance(250'000);
  if (options.beyond_tolerance) {
    options.topics.partitions = std::min(options.topics.partitions, 2);
    options.topics.life_mean = Duration::zero();
    options.topics.wide_ppm = 1'000'000;
    options.calm_start = true;
  }
  options.topics.late_partitions =
      std::min(options.topics.late_partitions, options.topics.partitions / 2);
  // More partitions cause more events in the same time, so such runs are shorter.
  options.safety_length = election * prng.Between(50, 120);
  if (options.topics.partitions > 6) options.safety_length = options.safety_length / 2;
  MakeMostSeedsSmall(Prng(seed).Fork("size"), &options);
  DrawSnapshots(Prng(seed).Fork("snapshots"), &options);
  DrawVoters(Prng(seed).Fork("voters"), &options);
  DrawLostMajority(Prng(seed).Fork("lost majority 177107"), &options);
  if (options.grows()) DrawGrowth(Prng(seed).Fork("growth"), &options);
  DrawGeneratedIds(Prng(seed).Fork("generated ids 57948"), &options);
  DrawDiskFaults(Prng(seed).Fork("disk faults"), &options);
  DrawLines(Prng(seed).Fork("thin lines"), &options);
  DrawKeys(Prng(seed).Fork("keys"), &options);
  DrawTails(Prng(seed).Fork("tails 5643571"), &options);
  DrawServices(seed, &options);
  DrawCompression(Prng(seed).Fork("compression"), &options);
  if (Prng silence = Prng(seed).Fork("silence 7700");
      seed >= kFirstSilenceSeed && silence.Chance(500'000)) {
    options.raft.silence_timeout = options.raft.fetch_timeout * silence.Between(3, 6) / 8;
    if (silence.Chance(600'000) && !options.calm_start) options.false_suspicion_ppm = 20'000;
  }
  return options;
}

}  // namespace quorum::sim
