// The Prometheus page of a node, in the text format: the current values of the counters of its
// shards, its store and the process. Nothing is collected between two requests.
//
// Thread: any.

#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/throttle_cause.h"
#include "base/time.h"
#include "base/tls/certificate.h"
#include "service/rpc/call_meter.h"
#include "service/rpc/key_stats.h"
#include "service/rpc/lead_stats.h"
#include "service/server/health/history_report.h"
#include "service/server/health/node_meters.h"
#include "service/server/health/partition_facts.h"
#include "service/server/health/shard_stats.h"
#include "service/shard/api/disk_room.h"
#include "service/transport/peers/margin_answers.h"
#include "service/transport/peers/voter_margin.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/log_writer_thread.h"

namespace quorum::server {

// The state of the certificates and keys of a node with TLS, and how it has judged its callers.
struct CredentialStats {
  // Each names a file that the node has refused, or that lacks a host, and says why.
  std::vector<std::string> faults;
  tls::Validities validities;
  // Why the node has refused the credentials of callers in the last minutes.
  std::vector<std::string> refusals;
  // By the value of their label.
  std::map<std::string, uint64_t> decisions;
  std::map<std::string, uint64_t> plaintext_calls;
};

struct NodeStats {
  std::string cluster_id;
  ReplicaKey self;
  Incarnation incarnation;
  // Seconds since the Unix epoch.
  double started_at = 0;
  std::vector<const ShardStats*> shards;
  storage::LogWriterThread::Counts writer;
  // See RecentSyncs.
  Histogram::Counts recent_syncs;
  MeterReadings meters;
  std::vector<MethodReading> calls;
  // The open tails of all TailMany streams.
  uint64_t many_tails = 0;
  LeadStats lead;
  KeyStats keys;
  // So many topics of `keys` get series of their own.
  size_t key_topics_max = 0;
  // See HealthWatch::reachable.
  std::map<NodeId, transport::PeerReach> reachable;
  // See HealthWatch::CountUnreached.
  size_t unreached_partitions = 0;
  // How long the present sync has taken so far.
  Duration sync_outstanding = Duration::zero();
  // How often the disk did not answer in time.
  uint64_t disk_stalls = 0;
  storage::DiskSpace disk_space;
  shard::DiskRoom disk_room = shard::DiskRoom::kPlenty;
  uint64_t lost_vital_files = 0;
  std::vector<LostSnapshot> lost_snapshots;
  Duration silence_timeout = Duration::zero();
  // See DiskSpaceMonitor::low_water_mark.
  uint64_t disk_low_water_mark = 0;
  // Some seconds old.
  storage::DiskUse disk_use;
  // See Census.
  uint64_t uncompacted_bytes = 0;
  uint64_t plain_bytes = 0;
  // The led partitions whose producer table is full, by the name of their topic.
  std::vector<std::pair<std::string, uint32_t>> full_producer_tables;
  // Of the partitions that are led here.
  std::vector<HistoryRow> histories;
  // The part of the low-water mark that is kept for a compaction.
  uint64_t compaction_reserve = 0;
  storage::EngineBacklog backlog;
  // The committed level in this node's copy of the catalog.
  uint32_t format_level = 0;
  // See CatalogView::FoundingNumber.
  uint32_t founding_number = 0;
  // The number of suspicious states that were logged (QUORUM_BUG).
  uint64_t bugs = 0;
  bool ready = false;
  // See NodeHealth::WhyNotReady.
  std::string why_not_ready;
  // See KnownStarts::refused_by.
  std::set<ReplicaKey> refused_by;
  // The sum over all partitions of the cluster whose leaders have reported.
  transport::VoterMargin margin;
  // By this node's copy of the catalog: the partitions whose voters change, and this node's state.
  uint32_t moving_partitions = 0;
  bool draining = false;
  bool drained = false;
  bool stoppable = false;
  // See controller::CatalogCounts.
  uint32_t rack_at_risk = 0;
  // False only for a directory that was formatted with --join and has read nothing of a cluster.
  bool has_met_cluster = false;
  // Log lines and connections that were dropped because there was no room for them.
  uint64_t dropped_log_lines = 0;
  uint64_t dropped_connections = 0;
  // Absent without TLS.
  std::optional<CredentialStats> credentials;
  // Calls that were answered with an error, by reason.
  std::vector<std::pair<std::string, uint64_t>> errors;
  // By ThrottleCause.
  std::array<uint64_t, kThrottleCauses> throttled{};
  // The memory that calls of clients hold and may hold, for each use.
  struct Memory {
    std::string use;
    uint64_t held = 0;
    uint64_t max = 0;
  };
  std::vector<Memory> memory;
  // Each with the name of its topic. Empty if the node has too many replicas.
  std::vector<std::pair<std::string, PartitionFacts>> partitions;
};

std::string MetricsPage(const NodeStats& stats);

}  // namespace quorum::server
