// Survey: a best-effort snapshot of a cluster's state: its nodes, each node's DescribeNode
// response, and the quorums of all partitions. Each part may be missing, because a survey is needed
// most when the cluster is in trouble. Diagnose (findings.h) analyzes it.
//
//   Surveyor surveyor(options);
//   for (const Finding& finding : Diagnose(surveyor.Take({}))) ...
//
// Thread: one thread at a time. Nothing here prints or ends the process.

#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "base/tls/certificate.h"
#include "client/admin.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/quorum_client.h"
#include "client/quorumctl/cluster/key_usage.h"
#include "client/quorumctl/cluster/status_rows.h"
#include "client/quorumctl/diagnosis/group_survey.h"
#include "client/quorumctl/diagnosis/short_histories.h"

namespace quorum::client::quorumctl {

struct SurveyedNode {
  // Prefers the node's own report: `entry` is stale if the metadata log has had no leader since the
  // node's start.
  const std::string& version() const {
    return report.has_value() ? report->software_version() : entry.software_version();
  }
  // Adds the cause of a failed TLS handshake, if there is one, to the error of an unreached node.
  void Explain(const std::string& fault);

  // Its registration in the cluster metadata.
  ClusterDescription::Node entry;
  // The address that was queried. Empty if the node was not queried: ClientOptions::direct allows
  // only the bootstrap addresses, and the node has not answered at any of them.
  std::string address;
  // A node that was queried has one of these two.
  std::optional<v1::DescribeNodeResponse> report;
  std::optional<Error> error;
  // The argument of Explain.
  std::string handshake_fault;
  // It has stopped answering this Surveyor so recently that other nodes may not have noticed.
  bool has_just_stopped = false;
  // The clock of the node minus that of this process. It may be wrong by `clock_uncertainty` in
  // both directions, because the call takes time. Only with a report.
  Duration clock_offset = Duration::zero();
  Duration clock_uncertainty = Duration::zero();
};

struct Survey {
  // The wall clock of this process at the beginning, in milliseconds since 1970.
  int64_t taken_ms = 0;
  // If no node has described the cluster, `cluster` is that of the Surveyor's last good survey, or
  // empty.
  std::optional<Error> cluster_error;
  ClusterDescription cluster;
  // In the order of `cluster`.
  std::vector<SurveyedNode> nodes;
  // `partitions` is empty if `partitions_error` is set. Otherwise it is sorted by SortRows.
  std::optional<Error> partitions_error;
  std::vector<StatusRow> partitions;
  // The validity periods of the certificates in the caller's own TLS directory.
  tls::Validities own_certificates;

  // Only after Surveyor::Inspect, and only without a `cluster_error`.
  std::vector<ShortHistory> short_histories;
  TenantLimits tenant_limits;
  std::optional<GroupSurvey> groups;
};

// The keys that the nodes of the survey report.
std::vector<KeyUsage> KeyUsageIn(const Survey& survey, const TenantLimits& tenant_limits = {});

// The failure that leaves nothing to diagnose: no node answers, or each one denies the caller.
std::optional<Error> WhyNoVerdict(const Survey& survey);

struct SurveyOptions {
  // For each of the three steps: the cluster, the nodes together, and each call for partitions.
  Duration timeout = std::chrono::seconds(5);
  // False leaves `partitions` empty, which saves most of the work in a large cluster.
  bool with_partitions = true;
  // See DescribeNodeRequest.
  bool with_details = false;
  bool with_large_probes = false;
  // Limits `partitions` to one topic.
  std::optional<std::string> topic = std::nullopt;
};

// Keeps its connections from one survey to the next.
class Surveyor {
 public:
  explicit Surveyor(ClientOptions options);

  Survey Take(const SurveyOptions& options);

  // Adds the costly parts to this Surveyor's last survey: the faults of TLS handshakes, histories,
  // tenants and consumer groups. `timeout` is for each call, and for all calls about groups.
  void Inspect(Duration timeout, Survey* survey);

 private:
  const QuorumClient& ClientOf(const std::string& address);
  std::vector<SurveyedNode> AskNodes(const SurveyOptions& options);
  void MarkJustStopped(Survey* survey);
  void AskControllerAgain(const SurveyOptions& options, Survey* survey);
  void ProbeLinks(const SurveyOptions& options, Survey* survey);
  void AskPartitions(const SurveyOptions& options, Survey* survey);

  const ClientOptions options_;
  QuorumClient client_;
  ClusterDescription cluster_;
  // By address. Each calls only that address.
  std::map<std::string, QuorumClient> node_clients_;
  // For each node that has ever reported: when its silence was noticed, or empty if it reports.
  std::map<int32_t, std::optional<MonoTime>> silent_since_;
};

}  // namespace quorum::client::quorumctl
