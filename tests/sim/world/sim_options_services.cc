// The options of the seeds with members of Lead, with users of KeyService, and with consumers.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "base/lead_settings.h"
#include "base/prng.h"
#include "tests/sim/world/sim_options.h"

namespace quorum::sim {
namespace {

// Members and users need faults of leaders, and few other things of a cluster. So most of their
// seeds have few nodes and little upkeep. One seed in sixteen keeps its cluster as it was drawn.
void MakeMostSeedsCheap(Prng prng, SimOptions* options) {
  if (prng.Below(16) == 0) return;
  options->voter_nodes = std::min(options->voter_nodes, 3);
  const bool needs_spare =
      options->generated_ids || (options->voters.moves() && prng.Chance(500'000));
  options->observer_nodes =
      std::min(options->observer_nodes, std::max(3 - options->voter_nodes, needs_spare ? 1 : 0));
  options->calm_start = true;
  options->lanes = 1;
  options->shards_max = 1;
  options->round_items_max = std::max<size_t>(options->round_items_max, 10);
  options->fetch_entries_max = 1000;
  options->topics.partitions = std::min(options->topics.partitions, 3);
  options->raft.fetch_max_wait = options->raft.fetch_timeout * 19 / 40;
  options->voters.command_every *= 2;
  options->snapshots.config.point_interval_min *= 2;
  options->snapshots.metadata_segment_bytes *= 4;
  options->snapshots.renewal_period *= 2;
  options->safety_length =
      std::min(options->safety_length, options->raft.election_timeout * prng.Between(20, 40));
}

void ReduceOtherClients(Prng& prng, SimOptions* options) {
  const Duration election = options->raft.election_timeout;
  options->topics.late_partitions = 0;
  // The settings of Lead and of keys need their format levels.
  options->snapshots.begins_old = false;
  if (prng.Chance(750'000)) options->topics.life_mean = Duration::zero();
  options->workload.clients = 1;
  options->workload.pipeline = 1;
  options->workload.think_max = 4 * election;
  options->producers.idempotent = 0;
  options->producers.named_pairs = 0;
  options->raft.parked_fetches_max = raft::Config().parked_fetches_max;
  options->safety_length = std::min(options->safety_length, election * prng.Between(30, 60));
  options->voters.kills_leader = false;
}

void DrawMembers(Prng prng, SimOptions* options) {
  using std::chrono::milliseconds;
  const Duration election = options->raft.election_timeout;
  LeadOptions& lead = options->lead;
  lead.members = static_cast<int>(prng.Between(2, 4));
  lead.groups = lead.members == 4 && prng.Chance(400'000) ? 2 : 1;
  lead.round_trip = 4 * options->network.delay_max + options->disk.sync_max +
                    2 * options->disk.worn_extra + 8 * options->round_cost;
  // A topic's settings are whole milliseconds.
  const auto timeout = std::chrono::ceil<milliseconds>(std::max<Duration>(
      {election * prng.Between(4, 8), 8 * lead.round_trip, milliseconds(kLeadTimeoutMsMin)}));
  lead.settings = {timeout, prng.Chance(400'000) ? timeout : timeout * 3 / 100,
                   prng.Chance(400'000)};
  if (prng.Chance(700'000)) lead.fault_every = timeout * prng.Between(2, 12) / 10;
  if (prng.Chance(400'000)) lead.liar_ppm = 500'000;
  if (prng.Chance(400'000)) lead.stubborn_ppm = 500'000;
  if (prng.Chance(400'000)) lead.late_bind_ppm = 200'000;

  options->topics.partitions = static_cast<int>(prng.Between(1, 4));
  ReduceOtherClients(prng, options);
  MakeMostSeedsCheap(prng.Fork("cheap"), options);
}

void DrawConsumers(Prng prng, SimOptions* options) {
  DrawMembers(prng.Fork("group"), options);
  const Duration election = options->raft.election_timeout;
  options->consume = {std::exchange(options->lead.members, 0), static_cast<int>(prng.Between(0, 3)),
                      prng.Chance(400'000)};
  lead::Settings& settings = options->lead.settings;
  if (options->consume.calm || prng.Chance(700'000)) settings.grace = settings.timeout;
  options->safety_length = std::max(options->safety_length, 8 * settings.timeout);
  options->keys.leases = options->consume.holders > 0;
  options->keys.ttl_max = settings.timeout;
  options->keys.sweep = election;
  options->keys.grace_max = settings.timeout;
  options->workload.think_max = election;
  options->workload.routed = options->workload.tails = options->workload.gets = false;
  options->topics.life_mean = Duration::zero();
  options->calm_start = true;
  options->producers.table_max = ProducerOptions().table_max;
  options->producers.expiry = std::chrono::hours(3 * 365 * 24);
  for (const FaultKind kind :
       {FaultKind::kForgottenLife, FaultKind::kDiskSetBack, FaultKind::kLostMajority}) {
    options->fault_every[static_cast<size_t>(kind)] = Duration::zero();
  }
  // A group comes to rest only between faults.
  if (options->consume.calm) {
    for (Duration& every : options->fault_every) every *= 3;
  }
}

void DrawKeyUsers(Prng prng, SimOptions* options) {
  const Duration election = options->raft.election_timeout;
  KeyOptions& keys = options->keys;
  keys.users = static_cast<int>(prng.Between(2, 4));
  keys.think_max = election * prng.Between(4, 14);
  keys.leases = prng.Chance(600'000);
  // With rare sweeps, compactions overtake the tables, and a long lease outlives several reloads.
  const bool reloads = prng.Chance(150'000);
  keys.sweep = reloads ? 5 * election : election * prng.Between(2, 4) / 2;
  keys.ttl_max = election * (reloads ? 40 : prng.Between(2, 8));
  keys.grace_max = election * prng.Between(1, 4);
  if (prng.Chance(200'000)) keys.table_memory = prng.Below(2) * prng.Below(6'000);
  if (prng.Chance(600'000)) keys.page_entries_max = 1 + prng.Below(4);
  if (prng.Chance(300'000)) options->key_writes_max = 1 + prng.Below(40);

  options->topics.partitions = prng.Chance(500'000) ? 1 : static_cast<int>(prng.Between(2, 3));
  ReduceOtherClients(prng, options);
  // The real handlers would refuse the plain appends of the workload.
  options->workload.routed = false;
  // A reader cannot tell which directory has served it.
  for (const FaultKind kind : {FaultKind::kForgottenLife, FaultKind::kDiskSetBack}) {
    options->fault_every[static_cast<size_t>(kind)] = Duration::zero();
  }
  MakeMostSeedsCheap(prng.Fork("cheap"), options);
  options->safety_length = options->safety_length * 3 / 4;
  if (prng.Chance(600'000)) keys.backlog_bytes_max = 1 + prng.Below(600);
  if (prng.Chance(100'000)) keys.memory_max = 16 * (5'000 + prng.Below(5'000));
  if (prng.Chance(200'000)) keys.without_commit_ppm = 400'000;
  if (prng.Chance(500'000)) keys.late_commit_ppm = 300'000;
  if (prng.Chance(300'000)) keys.stamp_slots = 1;
  keys.warm_tables = prng.Chance(500'000);
  if (keys.late_commit_ppm == 0 && prng.Chance(500'000))
    options->producers.table_max = 1 + prng.Below(3);
  if (Prng locks = prng.Fork("lockers");
      options->seed >= kFirstLockSeed && keys.leases && locks.Chance(500'000)) {
    keys.lockers = static_cast<int>(locks.Between(2, 5));
  }
  if (Prng owners = prng.Fork("owners"); options->seed >= kFirstOwnerSeed) {
    keys.by_prefix = owners.Chance(500'000);
    // A topic with leases takes no plain append, and a tiny table of producers forgets a stamp.
    if (!keys.leases && options->producers.table_max >= 10'000) {
      keys.owners = static_cast<int>(owners.Between(2, 3));
      keys.owners_send_txns = owners.Chance(600'000);
    } else if (options->producers.table_max >= 10'000 && owners.Chance(300'000)) {
      keys.owners = 2;
      keys.owners_send_txns = true;
    }
  }
  // A partition must remember a stamp while its write is retried, and wrong clocks jump by a year
  // in each direction (docs/internals/keys.md, "Stamps").
  options->producers.expiry = std::chrono::hours(3 * 365 * 24);
  if (prng.Chance(80'000)) keys.producer_ids = static_cast<uint32_t>(prng.Below(3));
}

}  // namespace

void DrawServices(uint64_t seed, SimOptions* options) {
  if (seed >= kFirstConsumeSeed) return DrawConsumers(Prng(seed).Fork("consumers"), options);
  if (seed >= kFirstKeySeed) return DrawKeyUsers(Prng(seed).Fork("key users"), options);
  if (seed >= kFirstMemberSeed) DrawMembers(Prng(seed).Fork("members"), options);
}

}  // namespace quorum::sim
