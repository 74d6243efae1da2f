// The options of a seed as text.

#include <cstddef>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/sim/world/sim_options.h"

namespace quorum::sim {
namespace {

std::string InMs(Duration duration) {
  return absl::StrCat(static_cast<double>(duration.count()) / 1e6, "ms");
}

std::string DescribeKeys(const SimOptions& options) {
  const KeyOptions& keys = options.keys;
  return absl::StrCat(
      " users=", keys.users, keys.leases ? " leases" : "", " ttl<=", InMs(keys.ttl_max),
      " sweep=", InMs(keys.sweep), " tables=", keys.table_memory,
      " key_writes=", options.key_writes_max, " in_flight=", options.raft.appends_in_flight_max,
      " page=", keys.page_entries_max, " backlog=", keys.backlog_bytes_max,
      " memory=", keys.memory_max, keys.without_commit_ppm > 0 ? " without-commit" : "",
      keys.late_commit_ppm > 0 ? " late-commits" : "",
      keys.lockers > 0 ? absl::StrCat(" lockers=", keys.lockers) : "",
      keys.owners > 0 ? absl::StrCat(" owners=", keys.owners) : "",
      keys.owners_send_txns ? " if-owner" : "", keys.by_prefix ? " by-prefix" : "");
}

}  // namespace

std::string Describe(const SimOptions& options) {
  std::string text = absl::StrCat(
      "seed=", options.seed, " voters=", options.voter_nodes, " observers=", options.observer_nodes,
      " partitions=", options.topics.partitions,
      " late_partitions=", options.topics.late_partitions,
      " topic_life=", InMs(options.topics.life_mean), options.calm_start ? " calm start" : "",
      " lanes=", options.lanes, " shards<=", options.shards_max,
      " election=", InMs(options.raft.election_timeout),
      " fetch=", InMs(options.raft.fetch_timeout), " request=", InMs(options.raft.request_timeout),
      " max_wait=", InMs(options.raft.fetch_max_wait), " delay<=", InMs(options.network.delay_max));
  absl::StrAppend(
      &text, " slow_ppm=", options.network.slow_ppm, " slow<=", InMs(options.network.slow_max),
      " loss_ppm=", options.network.request_loss_ppm, "/", options.network.answer_loss_ppm,
      " duplicate_ppm=", options.network.duplicate_ppm,
      " misroute_ppm=", options.network.misroute_ppm, options.network.addresses ? " addresses" : "",
      options.network.bytes_per_second > 0 ? " thin-lines" : "",
      " resets=", InMs(options.network.reset_every), " sync<=", InMs(options.disk.sync_max),
      " slow_sync<=", InMs(options.disk.slow_max), " worn_ppm=", options.disk.worn_ppm,
      " worn_sync=", InMs(options.disk.worn_extra), " items=", options.round_items_max,
      " cache=", options.cache_bytes_max, " fetch_bytes=", options.fetch_bytes_max,
      " mailbox=", options.mailbox_max, " parked_fetches=", options.raft.parked_fetches_max,
      options.standing ? " standing" : "", " clients=", options.workload.clients, "x",
      options.workload.pipeline, options.workload.routed ? " routed" : "",
      " producers=", options.producers.idempotent, "+", options.producers.named_pairs, "x",
      options.producers.window, " conditional_ppm=", options.producers.conditional_ppm, "/",
      options.producers.fenced_ppm, " deposed_ppm=", options.producers.deposed_ppm,
      " expiry=", InMs(options.producers.expiry), " safety=", InMs(options.safety_length));
  const SnapshotOptions& snapshots = options.snapshots;
  absl::StrAppend(
      &text, " segment=", snapshots.segment_bytes, " piece=", snapshots.config.piece_bytes_max,
      " patience=", InMs(snapshots.config.patience), " scrub=", InMs(snapshots.config.scrub_period),
      " disturb_ppm=", snapshots.disturb_ppm,
      snapshots.begins_old ? absl::StrCat(" begins at level ", snapshots.old_level) : "");
  const VoterOptions& voters = options.voters;
  absl::StrAppend(
      &text, " commands=", InMs(voters.command_every), " replicas>=", voters.replicas_min,
      " metadata_voters=", voters.metadata_voters, " racks=", voters.racks,
      " replace=", InMs(voters.replace_after), " move=", InMs(voters.move_after),
      " balance=", InMs(voters.balance_after), " return=", InMs(voters.leader_return_after),
      " moves<=", voters.moves_max, " aimed_ppm=", voters.disturb_ppm,
      options.generated_ids ? " generated-ids" : "", options.workload.tails ? " tails" : "",
      options.workload.same_keys_ppm > 0 ? " keys" : "", options.grows() ? " growth" : "");
  if (const LeadOptions& lead = options.lead; lead.members > 0) {
    absl::StrAppend(
        &text, " members=", lead.members, " groups=", lead.groups,
        " lead_timeout=", InMs(lead.settings.timeout), lead.settings.leases() ? " leases" : "",
        lead.settings.standbys ? " standbys" : "", " member_faults=", InMs(lead.fault_every),
        lead.liar_ppm > 0 ? " liars" : "", lead.stubborn_ppm > 0 ? " stubborn" : "",
        lead.late_bind_ppm > 0 ? " late-binds" : "");
  }
  if (const ConsumeOptions& consume = options.consume; consume.workers > 0) {
    absl::StrAppend(&text, " workers=", consume.workers, " holders=", consume.holders,
                    consume.calm ? " calm" : "", " timeout=", InMs(options.lead.settings.timeout),
                    " grace=", InMs(options.lead.settings.grace));
  }
  if (options.keys.users > 0) text += DescribeKeys(options);
  absl::StrAppend(&text, " faults:");
  if (options.beyond_tolerance) absl::StrAppend(&text, " BEYOND-TOLERANCE");
  for (size_t kind = 0; kind < kFaultKinds; ++kind) {
    if (options.fault_every[kind] == Duration::zero()) continue;
    absl::StrAppend(&text, " ", Name(static_cast<FaultKind>(kind)), "/",
                    InMs(options.fault_every[kind]));
  }
  return text;
}

}  // namespace quorum::sim
