// The options of a seed as text.

#include <cstddef>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/sim/world/sim_options.h"

namespace quorum::sim {

std::string Describe(const SimOptions& options) {
  const auto ms = [](Duration duration) {
    return absl::StrCat(static_cast<double>(duration.count()) / 1e6, "ms");
  };
  std::string text = absl::StrCat(
      "seed=", options.seed, " voters=", options.voter_nodes, " observers=", options.observer_nodes,
      " partitions=", options.topics.partitions,
      " late_partitions=", options.topics.late_partitions,
      " topic_life=", ms(options.topics.life_mean), options.calm_start ? " calm start" : "",
      " lanes=", options.lanes, " shards<=", options.shards_max,
      " election=", ms(options.raft.election_timeout), " fetch=", ms(options.raft.fetch_timeout),
      " request=", ms(options.raft.request_timeout), " max_wait=", ms(options.raft.fetch_max_wait),
      " delay<=", ms(options.network.delay_max));
  absl::StrAppend(
      &text, " slow_ppm=", options.network.slow_ppm, " slow<=", ms(options.network.slow_max),
      " loss_ppm=", options.network.request_loss_ppm, "/", options.network.answer_loss_ppm,
      " duplicate_ppm=", options.network.duplicate_ppm,
      " misroute_ppm=", options.network.misroute_ppm, options.network.addresses ? " addresses" : "",
      options.network.bytes_per_second > 0 ? " thin-lines" : "",
      " resets=", ms(options.network.reset_every), " sync<=", ms(options.disk.sync_max),
      " slow_sync<=", ms(options.disk.slow_max), " worn_ppm=", options.disk.worn_ppm,
      " worn_sync=", ms(options.disk.worn_extra), " items=", options.round_items_max,
      " cache=", options.cache_bytes_max, " fetch_bytes=", options.fetch_bytes_max,
      " mailbox=", options.mailbox_max, " parked_fetches=", options.raft.parked_fetches_max,
      options.standing ? " standing" : "", " clients=", options.workload.clients, "x",
      options.workload.pipeline, options.workload.routed ? " routed" : "",
      " producers=", options.producers.idempotent, "+", options.producers.named_pairs, "x",
      options.producers.window, " conditional_ppm=", options.producers.conditional_ppm, "/",
      options.producers.fenced_ppm, " deposed_ppm=", options.producers.deposed_ppm,
      " expiry=", ms(options.producers.expiry), " safety=", ms(options.safety_length));
  const SnapshotOptions& snapshots = options.snapshots;
  absl::StrAppend(
      &text, " segment=", snapshots.segment_bytes, " piece=", snapshots.config.piece_bytes_max,
      " patience=", ms(snapshots.config.patience), " scrub=", ms(snapshots.config.scrub_period),
      " disturb_ppm=", snapshots.disturb_ppm,
      snapshots.begins_old ? absl::StrCat(" begins at level ", snapshots.old_level) : "");
  const VoterOptions& voters = options.voters;
  absl::StrAppend(
      &text, " commands=", ms(voters.command_every), " replicas>=", voters.replicas_min,
      " metadata_voters=", voters.metadata_voters, " racks=", voters.racks,
      " replace=", ms(voters.replace_after), " move=", ms(voters.move_after),
      " balance=", ms(voters.balance_after), " return=", ms(voters.leader_return_after),
      " moves<=", voters.moves_max, " aimed_ppm=", voters.disturb_ppm,
      options.generated_ids ? " generated-ids" : "", options.workload.tails ? " tails" : "",
      options.workload.same_keys_ppm > 0 ? " keys" : "", options.grows() ? " growth" : "");
  if (const LeadOptions& lead = options.lead; lead.members > 0) {
    absl::StrAppend(
        &text, " members=", lead.members, " groups=", lead.groups,
        " lead_timeout=", ms(lead.settings.timeout), lead.settings.leases() ? " leases" : "",
        lead.settings.standbys ? " standbys" : "", " member_faults=", ms(lead.fault_every),
        lead.liar_ppm > 0 ? " liars" : "", lead.stubborn_ppm > 0 ? " stubborn" : "",
        lead.late_bind_ppm > 0 ? " late-binds" : "");
  }
  if (const KeyOptions& keys = options.keys; keys.users > 0) {
    absl::StrAppend(
        &text, " users=", keys.users, keys.leases ? " leases" : "", " ttl<=", ms(keys.ttl_max),
        " sweep=", ms(keys.sweep), " tables=", keys.table_memory,
        " key_writes=", options.key_writes_max, " in_flight=", options.raft.appends_in_flight_max,
        " page=", keys.page_entries_max, " backlog=", keys.backlog_bytes_max,
        " memory=", keys.memory_max, keys.without_commit_ppm > 0 ? " without-commit" : "",
        keys.late_commit_ppm > 0 ? " late-commits" : "");
  }
  absl::StrAppend(&text, " faults:");
  if (options.beyond_tolerance) absl::StrAppend(&text, " BEYOND-TOLERANCE");
  for (size_t kind = 0; kind < kFaultKinds; ++kind) {
    if (options.fault_every[kind] == Duration::zero()) continue;
    absl::StrAppend(&text, " ", Name(static_cast<FaultKind>(kind)), "/",
                    ms(options.fault_every[kind]));
  }
  return text;
}

}  // namespace quorum::sim
