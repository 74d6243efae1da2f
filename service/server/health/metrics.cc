#include "service/server/health/metrics.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <limits>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "base/meters/histogram.h"
#include "base/text/shown.h"
#include "service/server/health/key_report.h"
#include "service/server/process/version.h"

namespace quorum::server {
namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;
using Labels = std::vector<ClientMetric::Label>;

double SecondsOf(Duration time) { return std::chrono::duration<double>(time).count(); }

class Page {
 public:
  // Starts a metric family. Row adds rows to the newest one.
  void Counter(const char* name, const char* help) { Open(name, help, MetricType::Counter); }
  void Gauge(const char* name, const char* help) { Open(name, help, MetricType::Gauge); }
  void Durations(const char* name, const char* help) { Open(name, help, MetricType::Histogram); }

  template <typename Number>
  void Row(Number value, Labels labels = {}) {
    ClientMetric& metric = families_.back().metric.emplace_back();
    metric.label = std::move(labels);
    metric.counter.value = static_cast<double>(value);
    metric.gauge.value = static_cast<double>(value);
  }

  void Row(const Histogram::Counts& counts, Labels labels) {
    ClientMetric& metric = families_.back().metric.emplace_back();
    metric.label = std::move(labels);
    metric.histogram.sample_sum = counts.seconds;
    for (size_t i = 0; i < counts.buckets.size(); ++i) {
      ClientMetric::Bucket& bucket = metric.histogram.bucket.emplace_back();
      bucket.cumulative_count = metric.histogram.sample_count += counts.buckets[i];
      bucket.upper_bound = i < Histogram::kBounds ? SecondsOf(Histogram::Bound(i))
                                                  : std::numeric_limits<double>::infinity();
    }
  }

  std::string Text() const { return prometheus::TextSerializer().Serialize(families_); }

 private:
  void Open(const char* name, const char* help, MetricType type) {
    families_.push_back({name, help, type, {}});
  }

  std::vector<MetricFamily> families_;
};

// The sum over all shards.
uint64_t Sum(const NodeStats& stats, Counter ShardStats::*member) {
  uint64_t sum = 0;
  for (const ShardStats* shard : stats.shards) sum += (shard->*member).load();
  return sum;
}

template <typename Counters>
uint64_t Sum(const NodeStats& stats, Counters ShardStats::*member, size_t index) {
  uint64_t sum = 0;
  for (const ShardStats* shard : stats.shards) sum += (shard->*member)[index].load();
  return sum;
}

// The highest value of all shards, for a member in milliseconds.
double MostSeconds(const NodeStats& stats, Counter ShardStats::*member) {
  uint64_t most = 0;
  for (const ShardStats* shard : stats.shards) most = std::max(most, (shard->*member).load());
  return static_cast<double>(most) / 1000;
}

// Messages of peers that this node did not use.
void AddDistrust(const NodeStats& stats, Page* page) {
  page->Counter("quorum_refused_claims_total",
                "Leaders and epochs that peers named and that replicas of this node ignored.");
  page->Row(Sum(stats, &ShardStats::refused_claims));
  page->Counter("quorum_refused_answers_total",
                "Peer responses that replicas of this node could not use.");
  page->Row(Sum(stats, &ShardStats::refused_answers));
  page->Counter("quorum_misrouted_answers_total",
                "Responses dropped because the wrong node sent them.");
  page->Row(Sum(stats, &ShardStats::misrouted_answers));
  page->Counter("quorum_damaged_fetches_total", "Fetch responses with corrupt records.");
  page->Row(Sum(stats, &ShardStats::damaged_fetches));
}

void AddProtocol(const NodeStats& stats, Page* page) {
  page->Counter("quorum_elections_total", "Elections begun by replicas of this node.");
  page->Row(Sum(stats, &ShardStats::elections));
  page->Counter("quorum_elections_won_total", "Elections won by replicas of this node.");
  page->Row(Sum(stats, &ShardStats::elections_won));
  page->Counter("quorum_suspicions_total",
                "Times that a leader's node was silent for longer than --silence-timeout-ms.");
  page->Row(Sum(stats, &ShardStats::suspicions));
  page->Gauge("quorum_silence_timeout_seconds", "The silence timeout in force; 0 if it is off.");
  page->Row(std::chrono::duration<double>(stats.silence_timeout).count());
  page->Counter("quorum_votes_total", "Votes and pre-votes answered, by answer.");
  page->Row(Sum(stats, &ShardStats::votes_granted), {{"answer", "granted"}});
  page->Row(Sum(stats, &ShardStats::votes_refused), {{"answer", "refused"}});
  page->Counter("quorum_role_changes_total", "Role changes of replicas of this node.");
  page->Row(Sum(stats, &ShardStats::role_changes));
  page->Counter("quorum_truncations_total", "Truncations of logs that diverged from the leader's.");
  page->Row(Sum(stats, &ShardStats::truncations));
  page->Counter("quorum_refusals_total",
                "Requests of clients and peers refused by replicas, by reason.");
  for (size_t i = 0; i < kRefusals.size(); ++i) {
    page->Row(Sum(stats, &ShardStats::refusals, i), {{"reason", raft::Name(kRefusals[i])}});
  }
  page->Counter("quorum_call_errors_total",
                "Calls answered with an error, by the reason of their ErrorInfo or gRPC code.");
  for (const auto& [reason, count] : stats.errors) page->Row(count, {{"reason", reason}});
  page->Counter("quorum_throttled_total",
                "Attempts that a limit of this node refused with THROTTLED, by that limit.");
  for (size_t i = 0; i < kThrottleCauses; ++i) {
    page->Row(stats.throttled[i], {{"cause", kThrottleCauseNames[i]}});
  }
}

void AddAppends(const NodeStats& stats, Page* page) {
  page->Counter("quorum_appends_total", "Batches appended by leaders of this node.");
  page->Row(Sum(stats, &ShardStats::appended_batches));
  page->Counter("quorum_appended_records_total", "Records appended by leaders of this node.");
  page->Row(Sum(stats, &ShardStats::appended_records));
  page->Counter("quorum_appended_bytes_total",
                "Bytes of the records appended by leaders of this node.");
  page->Row(Sum(stats, &ShardStats::appended_bytes));
  page->Counter("quorum_append_duplicates_total",
                "Retries answered with the offset of the batch that was in the log already.");
  page->Row(Sum(stats, &ShardStats::duplicates));
  page->Counter("quorum_append_refusals_total",
                "Batches refused because of their producer or their condition, by reason.");
  for (size_t i = 0; i < kAppendRefusals.size(); ++i) {
    page->Row(Sum(stats, &ShardStats::append_refusals, i),
              {{"reason", shard::Name(kAppendRefusals[i])}});
  }
}

void AddLatencies(const NodeStats& stats, Page* page) {
  constexpr const char* kStages[shard::kAppendStages] = {"queue", "own_sync", "majority", "whole"};
  page->Durations("quorum_append_duration_seconds", "Appends at leaders of this node, by stage.");
  for (size_t i = 0; i < shard::kAppendStages; ++i) {
    page->Row(stats.meters.stages[i], {{"stage", kStages[i]}});
  }
  page->Durations("quorum_sync_duration_seconds", "Writes including their fsync, by file.");
  page->Row(stats.writer.sync_times, {{"file", "log"}});
  page->Row(stats.writer.floor_sync_times, {{"file", "acked_floor"}});
  page->Gauge("quorum_sync_outstanding_seconds", "How long the current fsync has taken so far.");
  page->Row(SecondsOf(stats.sync_outstanding));
  page->Durations("quorum_fetch_duration_seconds",
                  "From sending records to a follower until it acknowledges their fsync.");
  for (const auto& [peer, counts] : stats.meters.fetches) page->Row(counts, {{"peer", peer}});
  page->Durations("quorum_call_duration_seconds",
                  "Calls and streams that have ended, by method and gRPC code.");
  for (const MethodReading& row : stats.calls) {
    for (const auto& [code, counts] : row.by_code) {
      page->Row(counts, {{"method", row.method}, {"code", code}});
    }
  }
}

void AddKeys(const KeyStats& keys, Page* page) {
  page->Gauge("quorum_key_tables", "Partitions whose keys this node has in memory.");
  page->Row(keys.tables);
  page->Gauge("quorum_key_table_bytes", "Memory of this node's key tables.");
  page->Row(keys.table_bytes);
  page->Gauge("quorum_key_table_limit_bytes",
              "Memory limit of the tables of keys: --table-memory.");
  page->Row(keys.table_bytes_max);
  page->Gauge("quorum_key_tables_too_large",
              "Partitions whose key table did not fit within the last minute.");
  page->Row(keys.too_large);
  page->Gauge("quorum_leased_keys", "Keys with a TTL in the partitions that this node leads.");
  page->Row(keys.leased_keys);
  page->Counter("quorum_key_expiries_total", "Keys that this node has deleted after their TTL.");
  page->Row(keys.expiries);
  page->Gauge(
      "quorum_key_expiry_delay_seconds",
      "How long the oldest key of the partitions that this node leads has outlived its TTL.");
  page->Row(std::chrono::duration<double>(keys.overdue).count());
  page->Gauge("quorum_lock_waiters", "Waiters for locks in the partitions that this node leads.");
  page->Row(keys.lock_waiters);
  page->Counter("quorum_stalled_watches_total",
                "Watches ended because their clients had stopped reading.");
  page->Row(keys.stalled_watches);
  page->Counter("quorum_repeated_key_writes_total",
                "Attempts of writes of keys that followed an unknown outcome.");
  page->Row(keys.repeated_writes);
  page->Counter("quorum_unstamped_key_writes_total",
                "Writes of keys that committed without a producer stamp.");
  page->Row(keys.unstamped_writes);
  page->Counter("quorum_unstamped_key_write_failures_total",
                "Writes of keys whose outcome is unknown, because they had no producer stamp.");
  page->Row(keys.unknown_unstamped_writes);
}

void AddKeysByTopic(const NodeStats& stats, Page* page) {
  const std::vector<KeyTotals> rows = KeyTotalsByTopic(stats.keys, stats.key_topics_max);
  page->Gauge("quorum_topic_keys", "Keys in this node's key tables.");
  for (const KeyTotals& row : rows) page->Row(row.keys, {{"topic", row.name}});
  page->Gauge("quorum_topic_key_bytes", "Memory of this node's key tables.");
  for (const KeyTotals& row : rows) page->Row(row.bytes, {{"topic", row.name}});
  page->Gauge("quorum_topic_leased_keys", "Keys with a TTL in this node's key tables.");
  for (const KeyTotals& row : rows) page->Row(row.leases, {{"topic", row.name}});
  page->Gauge("quorum_key_watchers", "Open Watch calls.");
  for (const KeyTotals& row : rows) page->Row(row.watchers, {{"topic", row.name}});
  page->Gauge("quorum_key_limit_used_ratio",
              "Use of the fullest limit on table memory or leases; calls can fail at 1.");
  for (const KeyTotals& row : rows) page->Row(row.ratio, {{"topic", row.name}});
}

void AddTraffic(const NodeStats& stats, Page* page) {
  page->Gauge("quorum_open_calls",
              "Calls and streams that are open, by method. "
              "Forwarded calls count on both nodes, and a TailMany is one call.");
  uint64_t tails = stats.many_tails;
  for (const MethodReading& row : stats.calls) {
    page->Row(row.open, {{"method", row.method}});
    if (row.method == "quorum.v1.LogService/Tail") tails += row.open;
  }
  page->Gauge("quorum_open_tails",
              "Open Tail streams and tails of TailMany, also those that another node relays. "
              "These count on both nodes.");
  page->Row(tails);
  page->Counter("quorum_topic_appended_records_total",
                "Records appended by leaders of this node, by topic.");
  for (const auto& row : stats.meters.topics) page->Row(row.records, {{"topic", row.name}});
  page->Counter("quorum_topic_appended_bytes_total",
                "Bytes of the records appended by leaders of this node, by topic.");
  for (const auto& row : stats.meters.topics) page->Row(row.bytes, {{"topic", row.name}});
  page->Gauge("quorum_peer_reachable",
              "1 if the peer has answered this node's last probe. "
              "Checked every second, with a 2 s timeout.");
  for (const auto& [peer, reach] : stats.reachable) {
    page->Row(reach.reached ? 1.0 : 0.0, {{"peer", absl::StrCat(peer.value())}});
  }
}

// Logs that begin above zero (docs/internals/snapshots.md).
void AddStarts(const NodeStats& stats, Page* page) {
  page->Counter("quorum_trims_total", "Log trims and snapshot adoptions by replicas.");
  page->Row(Sum(stats, &ShardStats::trims));
  page->Counter("quorum_snapshot_installs_total", "Logs that were replaced by a snapshot.");
  page->Row(Sum(stats, &ShardStats::installs));
  page->Counter("quorum_snapshot_downloaded_bytes_total",
                "Bytes of snapshots loaded from other nodes.");
  page->Row(Sum(stats, &ShardStats::downloaded_bytes));
  page->Counter("quorum_folds_total", "Snapshots built by compaction.");
  page->Row(Sum(stats, &ShardStats::folds));
  page->Counter("quorum_folded_bytes_total", "Bytes of the snapshots built by compaction.");
  page->Row(Sum(stats, &ShardStats::folded_bytes));
  page->Counter("quorum_refills_total", "Rebuilds of quarantined replicas from their leaders.");
  page->Row(Sum(stats, &ShardStats::refills));
  page->Gauge("quorum_loading_replicas", "Replicas that load a snapshot, or wait for their turn.");
  page->Row(Sum(stats, &ShardStats::loading));
  page->Gauge("quorum_refilling_replicas",
              "Replicas that still lack records that they had acknowledged.");
  page->Row(Sum(stats, &ShardStats::refilling));
  page->Counter("quorum_scrubbed_bytes_total", "Bytes that the scrub has read and checked.");
  page->Row(Sum(stats, &ShardStats::scrubbed_bytes));
  page->Gauge("quorum_scrub_lag_seconds", "How far the scrub is behind --scrub-period-ms.");
  page->Row(MostSeconds(stats, &ShardStats::scrub_lag_ms));
  page->Gauge("quorum_alarms", "Replicas whose log cannot be trimmed, by cause.");
  for (size_t i = 0; i < kAlarms.size(); ++i) {
    page->Row(Sum(stats, &ShardStats::alarms, i), {{"alarm", kAlarms[i].second}});
  }
  page->Gauge("quorum_format_level", "The format level of the cluster, as far as this node knows.");
  page->Row(stats.format_level);
  page->Gauge("quorum_format_level_max", "The highest format level that this program supports.");
  page->Row(kFormatLevelMax);
}

void AddHistory(const NodeStats& stats, Page* page) {
  page->Counter("quorum_history_losses_total",
                "Compactions that have removed the whole history of a partition, by cause.");
  for (size_t i = 0; i < kHistoryLosses.size(); ++i) {
    page->Row(Sum(stats, &ShardStats::history_losses, i), {{"cause", kHistoryLosses[i].first}});
  }
  page->Gauge(
      "quorum_history_reach_seconds",
      "The shortest history of the partitions that this node leads, once one is compacted.");
  for (const HistoryRow& row : stats.histories) {
    if (row.reach_seconds.has_value()) page->Row(*row.reach_seconds, {{"topic", row.topic}});
  }
  page->Gauge("quorum_history_shortfall_seconds",
              "How much of history.ms those partitions lack because of history.bytes.");
  for (const HistoryRow& row : stats.histories) {
    page->Row(row.shortfall_seconds, {{"topic", row.topic}});
  }
}

// Voters that change (docs/internals/voters.md).
void AddVoters(const NodeStats& stats, Page* page) {
  page->Counter("quorum_voter_changes_total",
                "Voters that leaders of this node have added or removed.");
  page->Row(Sum(stats, &ShardStats::voters_added), {{"change", "added"}});
  page->Row(Sum(stats, &ShardStats::voters_removed), {{"change", "removed"}});
  page->Gauge("quorum_partitions_moving",
              "Partitions of the cluster whose voters are not yet those of their assignment.");
  page->Row(stats.moving_partitions);
  page->Gauge("quorum_partitions_rack_at_risk",
              "Partitions that the loss of one rack would stop, although the cluster's racks allow "
              "a safer assignment. Only the controller counts them.");
  page->Row(stats.rack_at_risk);
  page->Gauge("quorum_waiting_plans",
              "Partitions led by this node whose next change of the voters waits, by reason.");
  for (size_t i = 0; i < kPlanWaits.size(); ++i) {
    page->Row(Sum(stats, &ShardStats::waiting_plans, i), {{"reason", kPlanWaits[i].second}});
  }
  page->Gauge("quorum_joining_replicas", "Replicas that are assigned and do not vote yet.");
  page->Row(Sum(stats, &ShardStats::joining));
  page->Gauge("quorum_draining", "1 if the replicas of this node must move to other nodes.");
  page->Row(stats.draining ? 1.0 : 0.0);
  page->Gauge("quorum_drained", "1 if this node is draining and has no replica left.");
  page->Row(stats.drained ? 1.0 : 0.0);
  page->Gauge("quorum_stoppable", "1 if no partition loses its majority when this node stops.");
  page->Row(stats.stoppable ? 1.0 : 0.0);
  page->Gauge("quorum_has_met_cluster",
              "0 if the data directory was made to join a cluster, and holds nothing of one yet.");
  page->Row(stats.has_met_cluster ? 1.0 : 0.0);
}

uint64_t DiskRoomNumber(shard::DiskRoom room) {
  if (room == shard::DiskRoom::kPlenty) return 2;
  return room == shard::DiskRoom::kLow ? 1 : 0;
}

void AddDisk(const NodeStats& stats, Page* page) {
  page->Counter("quorum_fsyncs_total", "Fsyncs of this node's files, by file.");
  page->Row(stats.writer.syncs, {{"file", "log"}});
  page->Row(stats.writer.floor_syncs, {{"file", "acked_floor"}});
  page->Counter("quorum_write_sets_total", "Rounds of node shards that had something to write.");
  page->Row(stats.writer.write_sets);
  page->Counter("quorum_written_bytes_total", "Bytes handed to the write-ahead log.");
  page->Row(stats.writer.bytes);
  page->Gauge("quorum_disk_size_bytes", "Size of the file system of the data directory.");
  page->Row(stats.disk_space.size);
  page->Gauge("quorum_disk_free_bytes",
              "Free bytes of the data directory's file system, for a user that is not root.");
  page->Row(stats.disk_space.free);
  page->Gauge("quorum_disk_low_water_bytes",
              "--disk-free-min-bytes plus the largest snapshot that this node may have to build.");
  page->Row(stats.disk_low_water_mark);
  page->Gauge("quorum_stored_bytes", "Bytes in the data directory, by what holds them.");
  page->Row(stats.disk_use.wal, {{"holder", "wal"}});
  page->Row(stats.disk_use.tables, {{"holder", "tables"}});
  page->Row(stats.disk_use.blobs_live, {{"holder", "log"}});
  page->Row(stats.disk_use.blobs_garbage, {{"holder", "garbage"}});
  page->Row(stats.disk_use.images, {{"holder", "images"}});
  page->Row(stats.disk_use.reserve, {{"holder", "reserve"}});
  page->Gauge("quorum_disk_room",
              "2: enough; 1: below the low-water mark; 0: no records are taken.");
  page->Row(DiskRoomNumber(stats.disk_room));
  page->Counter("quorum_disk_stalls_total", "Fsyncs that took longer than the fetch timeout.");
  page->Row(stats.disk_stalls);
  page->Counter("quorum_rocksdb_stall_seconds_total",
                "How long writes have waited for flushes and compactions. "
                "Sampled every 10 s.");
  page->Row(stats.backlog.stall_seconds);
  page->Gauge("quorum_rocksdb_pending_compaction_bytes",
              "RocksDB's estimate of the bytes that compactions must still rewrite. "
              "Sampled every 10 s.");
  page->Row(stats.backlog.pending_compaction_bytes);
  page->Gauge("quorum_rocksdb_running_compactions", "Compactions that run now.");
  page->Row(stats.backlog.running_compactions);
}

void AddState(const NodeStats& stats, Page* page) {
  page->Gauge("quorum_replicas", "Replicas open on this node.");
  page->Row(Sum(stats, &ShardStats::replicas));
  page->Gauge("quorum_replicas_by_role", "Replicas open on this node, by role.");
  for (size_t i = 0; i < kRoles.size(); ++i) {
    page->Row(Sum(stats, &ShardStats::roles, i), {{"role", raft::Name(kRoles[i])}});
  }
  page->Gauge("quorum_quarantined_replicas", "Replicas that neither vote nor serve.");
  page->Row(Sum(stats, &ShardStats::quarantined));
  page->Gauge(
      "quorum_leaderless_partitions",
      "Partitions whose voter here hears no leader, or of which this node reaches no replica.");
  page->Row(Sum(stats, &ShardStats::without_leader_contact) + stats.unreached_partitions);
  page->Gauge("quorum_partitions_short_of_voters",
              "Partitions of the cluster with fewer live voters than voters or assigned replicas. "
              "It lags up to 1 s per 32 nodes, and excludes leaderless partitions.");
  page->Row(stats.margin.short_of_voters);
  page->Gauge("quorum_partitions_at_last_majority",
              "Partitions of the cluster that would lose their majority with one more node. "
              "It lags up to 1 s per 32 nodes, and excludes leaderless partitions.");
  page->Row(stats.margin.at_last_majority);
  page->Gauge("quorum_catching_up_replicas",
              "Voters that have not caught up with their leader since startup.");
  page->Row(Sum(stats, &ShardStats::catching_up));
  page->Gauge("quorum_replica_lag_seconds_max",
              "How long the worst voter has been behind its leader's high watermark.");
  page->Row(MostSeconds(stats, &ShardStats::lag_ms));
  page->Gauge("quorum_unsynced_bytes", "Bytes of records that await their fsync.");
  page->Row(Sum(stats, &ShardStats::unsynced_bytes));
  page->Gauge("quorum_call_memory_bytes", "Memory that calls of clients hold, by use.");
  for (const NodeStats::Memory& row : stats.memory) page->Row(row.held, {{"use", row.use}});
  page->Gauge("quorum_call_memory_max_bytes",
              "Memory that calls of clients may hold (--memory-max), by use; above it, they are "
              "throttled.");
  for (const NodeStats::Memory& row : stats.memory) page->Row(row.max, {{"use", row.use}});
  page->Gauge("quorum_waiting_calls", "Appends and fetches that wait for an answer.");
  page->Row(Sum(stats, &ShardStats::waiters));
  page->Gauge("quorum_ready", "1 if the node is ready (/readyz).");
  page->Row(stats.ready ? 1.0 : 0.0);
  page->Counter("quorum_bugs_total", "Suspected bugs; each was logged.");
  page->Row(stats.bugs);
  page->Counter("quorum_dropped_log_lines_total",
                "Log lines that were dropped because nobody read the log.");
  page->Row(stats.dropped_log_lines);
  page->Counter(
      "quorum_dropped_connections_total",
      "Connections that were closed at the file descriptor limit or the handshake timeout.");
  page->Row(stats.dropped_connections);
  page->Gauge("quorum_node_info", "Always 1; the labels identify this node.");
  // Earlier releases took any bytes as a cluster id. Prometheus refuses a page that is not UTF-8.
  Labels labels = {{"cluster_id", text::AsUtf8(stats.cluster_id)},
                   {"node_id", absl::StrCat(stats.self.id.value())},
                   {"directory_id", stats.self.directory.ToString()},
                   {"incarnation", absl::StrCat(stats.incarnation.value())},
                   {"version", kSoftwareVersion}};
  if (stats.founding_number != 0) {
    labels.push_back({"founding_number", absl::StrCat(stats.founding_number)});
  }
  page->Row(1.0, std::move(labels));
}

void AddLead(const LeadStats& lead, Page* page) {
  page->Gauge("quorum_lead_streams",
              "Open streams of members and watchers, relayed ones included. "
              "These count on both nodes.");
  page->Row(lead.streams);
  page->Gauge("quorum_lead_groups", "Groups with members that this node coordinates.");
  page->Row(lead.groups);
  page->Gauge("quorum_lead_members", "Members of the groups that this node coordinates.");
  page->Row(lead.members);
  page->Gauge(
      "quorum_lead_partitions",
      "Partitions of the groups that this node coordinates, by whether they have an owner.");
  page->Row(lead.owned, {{"state", "owned"}});
  page->Row(lead.unowned, {{"state", "unowned"}});
  page->Counter("quorum_lead_grants_total", "Partitions that this node has granted to members.");
  page->Row(lead.grants);
}

void AddPartitions(const NodeStats& stats, Page* page) {
  using Facts = const PartitionFacts&;
  // Adds a row for each partition for which `value` returns a number.
  const auto gauge = [&](const char* name, const char* help, auto value) {
    page->Gauge(name, help);
    for (const auto& [topic, facts] : stats.partitions) {
      const std::optional known = value(facts);
      if (!known.has_value()) continue;
      page->Row(*known, {{"topic", topic}, {"partition", absl::StrCat(facts.partition.index)}});
    }
  };
  gauge("quorum_partition_leader_id", "The node that leads (current-leader); -1 when unknown.",
        [](Facts facts) { return facts.leader.has_value() ? facts.leader->value() : -1; });
  gauge("quorum_partition_leader_epoch", "The current leader epoch (current-epoch).",
        [](Facts facts) { return facts.epoch.value(); });
  gauge("quorum_partition_leading", "1 on the node whose replica leads.",
        [](Facts facts) { return facts.role == raft::RoleKind::kLeader ? 1 : 0; });
  gauge("quorum_partition_high_watermark",
        "All records below this offset are committed (high-watermark).",
        [](Facts facts) -> std::optional<int64_t> {
          if (!facts.high_watermark.has_value()) return std::nullopt;
          return facts.high_watermark->value();
        });
  gauge("quorum_partition_log_end", "The end of this node's log (log-end-offset).",
        [](Facts facts) { return facts.log_end.value(); });
  gauge("quorum_partition_log_start", "The start of this node's log (log-start-offset).",
        [](Facts facts) { return facts.log_start.value(); });
  gauge("quorum_partition_image_bytes", "The size of this replica's snapshot.",
        [](Facts facts) { return facts.image_bytes; });
  gauge("quorum_partition_lag_seconds",
        "How long this replica has been behind its leader's high watermark.",
        [](Facts facts) { return static_cast<double>(facts.lag.count()) / 1e9; });
  gauge("quorum_partition_voters", "The number of voters, by this replica's log.",
        [](Facts facts) { return facts.voters == 0 ? std::nullopt : std::optional(facts.voters); });
  gauge("quorum_partition_assigned_replicas", "The assigned replication factor.",
        [](Facts facts) { return facts.assigned; });
}

double Seconds(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

// The number of entries in /proc/self/fd, without the one that this function opens.
uint64_t OpenFiles() {
  std::error_code error;
  std::filesystem::directory_iterator entry("/proc/self/fd", error);
  uint64_t count = 0;
  for (; !error && entry != end(entry); entry.increment(error)) ++count;
  return count > 0 ? count - 1 : 0;
}

void AddCredentials(const CredentialStats& credentials, Page* page) {
  page->Gauge("quorum_credentials_stale",
              "1 if this node has refused a TLS or JWKS file, or a renewal has dropped a host.");
  page->Row(!credentials.faults.empty());
  page->Gauge("quorum_certificate_expiry_seconds",
              "The earliest expiry of a certificate in use, by file, since the Unix epoch.");
  for (const auto& [path, validity] : credentials.validities) {
    page->Row(validity.end_ms / 1000, {{"file", text::Escaped(path)}});
  }
  page->Gauge("quorum_certificate_renewal_seconds",
              "The start of the last fifth of a certificate's lifetime, since the Unix epoch.");
  for (const auto& [path, validity] : credentials.validities) {
    page->Row(validity.renewal_ms() / 1000, {{"file", text::Escaped(path)}});
  }
  page->Counter("quorum_access_decisions_total", "Client requests, by authorization decision.");
  for (const auto& [name, count] : credentials.decisions) page->Row(count, {{"decision", name}});
  page->Counter("quorum_plaintext_calls_total", "Requests that came without TLS, by their caller.");
  for (const auto& [name, count] : credentials.plaintext_calls)
    page->Row(count, {{"caller", name}});
}

// These names are the same in Prometheus clients of all languages.
void AddProcess(const NodeStats& stats, Page* page) {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  page->Counter("process_cpu_seconds_total", "User and system time.");
  page->Row(Seconds(usage.ru_utime) + Seconds(usage.ru_stime));
  uint64_t virtual_pages = 0;
  uint64_t resident_pages = 0;
  std::ifstream("/proc/self/statm") >> virtual_pages >> resident_pages;
  const uint64_t page_size = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  page->Gauge("process_resident_memory_bytes", "Resident memory.");
  page->Row(resident_pages * page_size);
  page->Gauge("process_virtual_memory_bytes", "Virtual memory.");
  page->Row(virtual_pages * page_size);
  page->Gauge("process_open_fds", "Open file descriptors.");
  page->Row(OpenFiles());
  page->Gauge("process_start_time_seconds", "Start of the process, since the Unix epoch.");
  page->Row(stats.started_at);
}

}  // namespace

std::string MetricsPage(const NodeStats& stats) {
  Page page;
  AddProtocol(stats, &page);
  AddDistrust(stats, &page);
  AddAppends(stats, &page);
  AddLatencies(stats, &page);
  AddTraffic(stats, &page);
  AddKeys(stats.keys, &page);
  AddKeysByTopic(stats, &page);
  AddDisk(stats, &page);
  AddStarts(stats, &page);
  AddHistory(stats, &page);
  AddState(stats, &page);
  AddVoters(stats, &page);
  AddLead(stats.lead, &page);
  if (!stats.partitions.empty()) AddPartitions(stats, &page);
  if (stats.credentials.has_value()) AddCredentials(*stats.credentials, &page);
  AddProcess(stats, &page);
  return page.Text();
}

}  // namespace quorum::server
