#include "service/server/health/node_report.h"

#include <google/protobuf/util/time_util.h>

#include <chrono>
#include <cmath>
#include <cstddef>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/text/shown.h"
#include "service/server/process/version.h"
#include "service/transport/peers/envelope_codec.h"

namespace quorum::server {
namespace {

using google::protobuf::util::TimeUtil;
using NodeAnswer = v1::DescribeNodeResponse;

// Paths and old cluster ids may be any bytes, and a client refuses a string that is not UTF-8.
using text::AsUtf8;

void ReportTimes(const Histogram::Counts& counts, v1::DurationHistogram* times) {
  for (size_t i = 0; i < Histogram::kBounds; ++i) {
    times->add_bound_seconds(std::chrono::duration<double>(Histogram::Bound(i)).count());
  }
  for (const uint64_t count : counts.buckets) times->add_counts(count);
  times->set_sum_seconds(counts.seconds);
}

NodeAnswer::Room ReportedRoom(shard::DiskRoom room) {
  if (room == shard::DiskRoom::kPlenty) return NodeAnswer::ROOM_PLENTY;
  return room == shard::DiskRoom::kLow ? NodeAnswer::ROOM_LOW : NodeAnswer::ROOM_NONE;
}

void ReportDisk(const NodeStats& stats, NodeAnswer::Disk* disk) {
  disk->set_size_bytes(stats.disk_space.size);
  disk->set_free_bytes(stats.disk_space.free);
  disk->set_low_water_bytes(stats.disk_low_water_mark);
  disk->set_room(ReportedRoom(stats.disk_room));
  disk->set_live_bytes(stats.disk_use.blobs_live + stats.disk_use.images);
  disk->set_garbage_bytes(stats.disk_use.blobs_garbage);
  disk->set_plain_bytes(stats.plain_bytes);
  disk->set_uncompacted_bytes(stats.uncompacted_bytes);
  disk->set_compaction_reserve_bytes(stats.compaction_reserve);
  ReportTimes(stats.writer.sync_times, disk->mutable_sync_times());
  ReportTimes(stats.recent_syncs, disk->mutable_recent_sync_times());
  *disk->mutable_sync_outstanding() =
      TimeUtil::NanosecondsToDuration(stats.sync_outstanding.count());
}

void ReportWork(const NodeStats& stats, NodeAnswer* report) {
  ReportTimes(stats.meters.stages[static_cast<size_t>(shard::AppendStage::kWhole)],
              report->mutable_append_times());
  for (const ShardStats* shard : stats.shards) {
    report->set_appended_record_count(report->appended_record_count() + shard->appended_records);
    report->set_appended_bytes(report->appended_bytes() + shard->appended_bytes);
    report->set_replica_count(report->replica_count() + shard->replicas);
    report->set_leaderless_replica_count(report->leaderless_replica_count() +
                                         shard->without_leader_contact);
    report->set_quarantined_replica_count(report->quarantined_replica_count() + shard->quarantined);
    for (size_t i = 0; i < kRoles.size(); ++i) {
      if (kRoles[i] != raft::RoleKind::kLeader) continue;
      report->set_leading_replica_count(report->leading_replica_count() + shard->roles[i]);
    }
  }
  uint64_t tails = stats.many_tails;
  for (const MethodReading& row : stats.calls) {
    if (row.method == "quorum.v1.LogService/Tail") tails += row.open;
  }
  report->mutable_key_tables()->set_size_bytes(stats.keys.table_bytes);
  report->mutable_key_tables()->set_limit_bytes(stats.keys.table_bytes_max);
  report->mutable_key_tables()->set_too_large_count(stats.keys.too_large);
  report->set_open_tail_count(tails);
}

void ReportCredentials(const CredentialStats& credentials, NodeAnswer* report) {
  report->set_credentials_stale(!credentials.faults.empty());
  for (const std::string& fault : credentials.faults) {
    report->add_credential_faults(AsUtf8(fault));
  }
  for (const std::string& refusal : credentials.refusals) {
    report->add_refused_credentials(AsUtf8(refusal));
  }
  for (const auto& [path, validity] : credentials.validities) {
    NodeAnswer::Certificate* certificate = report->add_certificates();
    certificate->set_file(AsUtf8(path));
    certificate->mutable_start_time()->set_seconds(validity.start_ms / 1000);
    certificate->mutable_expire_time()->set_seconds(validity.end_ms / 1000);
  }
}

void ReportLosses(const NodeStats& stats, NodeAnswer* report) {
  constexpr int kLostSnapshotsMax = 1'000;
  report->set_lost_vital_file_count(stats.lost_vital_files);
  for (const LostSnapshot& lost : stats.lost_snapshots) {
    if (report->lost_snapshots_size() == kLostSnapshotsMax) break;
    NodeAnswer::LostSnapshot& entry = *report->add_lost_snapshots();
    entry.set_topic(lost.topic);
    entry.set_partition(lost.index);
    entry.set_has_keys(lost.has_keys);
  }
}

}  // namespace

v1::DescribeNodeResponse NodeReport(const NodeStats& stats) {
  NodeAnswer report;
  report.set_cluster_id(AsUtf8(stats.cluster_id));
  report.set_node_id(stats.self.id.value());
  report.set_directory_id(stats.self.directory.ToString());
  report.set_incarnation(stats.incarnation.value());
  report.set_software_version(kSoftwareVersion);
  *report.mutable_start_time() =
      TimeUtil::MillisecondsToTimestamp(std::llround(stats.started_at * 1000));
  if (!stats.ready) {
    for (const auto line : absl::StrSplit(stats.why_not_ready, '\n', absl::SkipEmpty())) {
      report.add_not_ready_reasons(AsUtf8(line));
    }
    if (report.not_ready_reasons().empty()) report.add_not_ready_reasons("the node is starting");
  }
  ReportLosses(stats, &report);
  for (const auto& [topic, index] : stats.full_producer_tables) {
    if (report.full_producer_tables_size() == 100) break;
    report.add_full_producer_tables(absl::StrCat(topic, ":", index));
  }
  for (const ReplicaKey& voter : stats.refused_by) {
    transport::EncodeKey(voter, report.add_refused_by());
  }
  ReportDisk(stats, report.mutable_disk());
  ReportWork(stats, &report);
  for (const auto& [node, reach] : stats.reachable) {
    NodeAnswer::Peer* peer = report.add_peers();
    peer->set_node_id(node.value());
    peer->set_reached(reach.reached);
    peer->set_recent_answer_count(reach.answers);
    peer->set_late_answer_count(reach.late);
  }
  if (stats.credentials.has_value()) ReportCredentials(*stats.credentials, &report);
  report.set_suspected_bug_count(stats.bugs);
  return report;
}

v1::DescribeNodeResponse::Details NodeDetails(const NodeStats& stats,
                                              const std::map<std::string, std::string>& flags,
                                              const std::vector<std::string>& warnings) {
  NodeAnswer::Details details;
  for (const auto& [name, value] : flags) (*details.mutable_flags())[name] = AsUtf8(value);
  details.set_metrics(AsUtf8(MetricsPage(stats)));
  for (const std::string& line : warnings) details.add_warnings(AsUtf8(line));
  return details;
}

}  // namespace quorum::server
