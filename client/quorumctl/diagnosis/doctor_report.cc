#include "client/quorumctl/diagnosis/doctor_report.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/stamp/commit.h"
#include "base/text/shown.h"
#include "base/tls/certificate.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/diagnosis/checks.h"
#include "client/version.h"

namespace quorum::client::quorumctl {
namespace {

// The cells CLOCK to CERTIFICATE.
std::vector<std::string> CellsOfReport(const SurveyedNode& node, int64_t now_ms) {
  if (!node.report.has_value()) return std::vector<std::string>(5);
  const v1::DescribeNodeResponse& report = *node.report;
  const double offset = std::chrono::duration<double>(node.clock_offset).count();
  const bool in_doubt = std::chrono::abs(node.clock_offset) <= node.clock_uncertainty;
  const std::optional<double> sync = RecentSyncSeconds(node);
  const auto reached = std::count_if(report.peers().begin(), report.peers().end(),
                                     [](const auto& peer) { return peer.reached(); });
  std::optional<int64_t> left;
  for (const auto& certificate : report.certificates()) {
    left = std::min(left.value_or(INT64_MAX), certificate.expire_time().seconds() - now_ms / 1000);
  }
  std::string end;
  if (left.has_value()) end = *left > 0 ? RoughTime(static_cast<double>(*left)) : "expired";
  return {in_doubt ? "same" : (offset < 0 ? "-" : "+") + RoughTime(std::abs(offset)),
          sync.has_value() ? RoughTime(*sync) : "",
          RoughSize(static_cast<double>(report.disk().free_bytes())),
          absl::StrCat(reached, " of ", report.peers_size()), end};
}

std::string TableOfNodes(const Survey& survey) {
  Table table({Numeric("NODE"), "ADDRESS", "VERSION", "RACK", Numeric("CLOCK"), Numeric("FSYNC"),
               Numeric("FREE"), Numeric("REACHES"), Numeric("CERTIFICATE")});
  for (const SurveyedNode& node : survey.nodes) {
    std::vector<std::string> cells = {absl::StrCat(node.entry.node_id()), text::Shown(node.address),
                                      text::Shown(node.version()), text::Shown(node.entry.rack())};
    for (std::string& cell : CellsOfReport(node, survey.taken_ms)) cells.push_back(std::move(cell));
    table.AddRow(std::move(cells));
  }
  return table.ToString();
}

std::string TextOfFinding(const Finding& finding, bool has_colour) {
  Colour colour = finding.severity == Severity::kCritical ? Colour::kRed : Colour::kYellow;
  if (finding.severity == Severity::kNote) colour = Colour::kNone;
  std::string text =
      absl::StrCat(Coloured(SeverityName(finding.severity), colour, has_colour), ": ",
                   MessageLine(finding.summary), "\n  do:  ", MessageLine(finding.advice), "\n");
  if (!finding.command.empty())
    absl::StrAppend(&text, "  run: ", MessageLine(finding.command), "\n");
  if (finding.heading.empty()) return text;
  return absl::StrCat(text, "  see: ", kTroubleshootingPage, ", \"", finding.heading, "\"\n");
}

size_t CountOf(Severity severity, const std::vector<Finding>& findings) {
  return static_cast<size_t>(std::count_if(
      findings.begin(), findings.end(), [&](const Finding& f) { return f.severity == severity; }));
}

std::string LastLineOfDoctor(const Survey& survey, const std::vector<Finding>& findings) {
  const size_t critical = CountOf(Severity::kCritical, findings);
  const size_t problems = critical + CountOf(Severity::kWarning, findings);
  const bool lacks_groups = survey.groups.has_value() &&
                            (!survey.groups->is_complete || survey.groups->unreadable_count > 0);
  const bool whole = CountOf(Severity::kUnchecked, findings) == 0 && !lacks_groups;
  if (problems == 0 && whole) {
    return "no problem in nodes, versions, clocks, fsync latency, disk space, links, racks, "
           "partitions, certificates, tenants or consumer groups";
  }
  return absl::StrCat(problems == 0 ? "no problem found" : Counted(problems, "problem"),
                      critical == 0 ? "" : absl::StrCat(", ", critical, " critical"),
                      whole ? "" : "; some checks were skipped");
}

}  // namespace

Json DoctorJson(const Survey& survey, const std::vector<Finding>& findings, bool with_details) {
  Json json = {{"verdict", VerdictOn(findings)}, {"findings", Json::array()}};
  for (const Finding& finding : findings) json["findings"].push_back(FindingJson(finding));
  json["cluster"] = ToJson(survey.cluster);
  json["nodes"] = Json::array();
  for (const SurveyedNode& node : survey.nodes) {
    Json entry = {{"nodeId", node.entry.node_id()}, {"address", node.address}};
    if (node.error.has_value()) entry["error"] = node.error->ToString();
    if (node.report.has_value()) {
      entry["clockOffsetMs"] = node.clock_offset / std::chrono::milliseconds(1);
      entry["clockDoubtMs"] = node.clock_uncertainty / std::chrono::milliseconds(1);
      entry["report"] = ToJson(*node.report);
      if (!with_details) entry["report"].erase("details");
    }
    json["nodes"].push_back(std::move(entry));
  }
  return json;
}

std::string DoctorText(const Survey& survey, const std::vector<Finding>& findings,
                       bool has_colour) {
  std::string text = absl::StrCat("cluster ", text::Shown(survey.cluster.cluster_id()), ": ",
                                  Counted(survey.nodes.size(), "node"));
  if (!survey.partitions_error.has_value()) {
    absl::StrAppend(&text, ", ", Counted(survey.partitions.size(), "partition"));
  }
  absl::StrAppend(&text, "\n\n", TableOfNodes(survey), "\n");
  for (const Finding& finding : findings) {
    absl::StrAppend(&text, TextOfFinding(finding, has_colour), "\n");
  }
  return absl::StrCat(text, LastLineOfDoctor(survey, findings), "\n");
}

Json BundleJson(const Survey& survey, const std::vector<Finding>& findings) {
  Json json = Merged({{"quorumctl", absl::StrCat(kVersion, " (commit ", BuildCommit(), ")")},
                      {"time", tls::ShownTime(survey.taken_ms)}},
                     DoctorJson(survey, findings, /*with_details=*/true));
  json["partitions"] = Json::array();
  for (const StatusRow& row : survey.partitions) {
    json["partitions"].push_back(
        Merged({{"topic", row.partition.topic}, {"state", StateName(row)}}, ToJson(row.quorum)));
  }
  return json;
}

ExitCode DoctorExitCode(const std::vector<Finding>& findings) {
  if (CountOf(Severity::kCritical, findings) + CountOf(Severity::kWarning, findings) > 0) {
    return ExitCode::kUnhealthy;
  }
  return CountOf(Severity::kUnchecked, findings) > 0 ? ExitCode::kIncomplete : ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
