#include "client/quorumctl/diagnosis/findings.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <initializer_list>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/diagnosis/checks.h"

namespace quorum::client::quorumctl {

std::vector<Finding> Diagnose(const Survey& survey) { return Diagnose(survey, survey); }

std::vector<Finding> Diagnose(const Survey& survey, const Survey& inspected) {
  Findings found;
  const auto run = [&](const Survey& on, std::initializer_list<decltype(&CheckLinks)> checks) {
    for (const auto check : checks) check(on, &found);
  };
  // Causes come before their effects.
  run(survey, {CheckReachability, CheckLinks});
  run(inspected, {CheckLargePackets});
  run(survey, {CheckPacketLoss, CheckDiskSpace, CheckKeyTables, CheckLeases, CheckFsyncs,
               CheckCertificates, CheckClocks, CheckLogTimes, CheckVersions, CheckSnapshots,
               CheckPartitions, CheckReplication, CheckRacks, CheckReadiness, CheckRestoredDisks});
  run(inspected, {CheckTenants, CheckHistories, CheckGroups});
  std::stable_sort(found.begin(), found.end(),
                   [](const Finding& a, const Finding& b) { return a.severity < b.severity; });
  return found;
}

const char* VerdictOn(const std::vector<Finding>& findings) {
  constexpr std::array kVerdicts = {"critical", "warning", "incomplete", "healthy"};
  static_assert(kVerdicts.size() == static_cast<size_t>(Severity::kNote) + 1);
  Severity worst = Severity::kNote;
  for (const Finding& finding : findings) worst = std::min(worst, finding.severity);
  return kVerdicts.at(static_cast<size_t>(worst));
}

Finding& AddFinding(Findings* found, Severity severity, const char* check, std::string summary,
                    const std::set<int32_t>& nodes) {
  return found->emplace_back(
      Finding{severity, check, {nodes.begin(), nodes.end()}, {}, std::move(summary), "", "", ""});
}

Finding& Finding::Advise(std::string new_advice, std::string new_command, std::string new_heading) {
  advice = std::move(new_advice);
  command = std::move(new_command);
  heading = std::move(new_heading);
  return *this;
}

const char* SeverityName(Severity severity) {
  constexpr std::array kNames = {"critical", "warning", "unchecked", "note"};
  static_assert(kNames.size() == static_cast<size_t>(Severity::kNote) + 1);
  return kNames.at(static_cast<size_t>(severity));
}

Json FindingJson(const Finding& finding) {
  Json partitions = Json::array();
  for (const PartitionName& name : finding.partitions) partitions.push_back(name.ToString());
  return {{"severity", SeverityName(finding.severity)},
          {"check", finding.check},
          {"nodeIds", finding.nodes},
          {"partitions", std::move(partitions)},
          {"summary", finding.summary},
          {"advice", finding.advice},
          {"command", finding.command},
          {"heading", finding.heading}};
}

std::optional<double> QuantileOf(const v1::DurationHistogram& times, double share) {
  const int bounds = times.bound_seconds_size();
  if (bounds == 0 || times.counts_size() != bounds + 1) return std::nullopt;
  double total = 0;
  for (const uint64_t count : times.counts()) total += static_cast<double>(count);
  if (total == 0) return std::nullopt;
  double rank = share * total;
  for (int i = 0; i < bounds; ++i) {
    const auto count = static_cast<double>(times.counts(i));
    const double lower = i == 0 ? 0 : times.bound_seconds(i - 1);
    if (count > 0 && rank <= count) return lower + (times.bound_seconds(i) - lower) * rank / count;
    rank -= count;
  }
  return times.bound_seconds(bounds - 1);
}

std::string RoughTime(double seconds) {
  if (seconds < 0.01) return absl::StrFormat("%.1f ms", seconds * 1000);
  if (seconds < 1) return absl::StrFormat("%.0f ms", seconds * 1000);
  if (seconds < 120) return absl::StrFormat("%.1f s", seconds);
  if (seconds < 2 * 3600) return absl::StrFormat("%.0f minutes", seconds / 60);
  if (seconds < 2 * 86400) return absl::StrFormat("%.0f hours", seconds / 3600);
  return absl::StrFormat("%.0f days", seconds / 86400);
}

std::string NodesNamed(const std::set<int32_t>& nodes) {
  constexpr size_t kNamedMax = 10;
  std::vector<int32_t> named(nodes.begin(), nodes.end());
  named.resize(std::min(named.size(), kNamedMax));
  const size_t more = nodes.size() - named.size();
  return absl::StrCat(nodes.size() == 1 ? "node " : "nodes ", absl::StrJoin(named, ", "),
                      more == 0 ? "" : absl::StrCat(" and ", more, " more"));
}

std::string Counted(size_t count, const std::string& noun) {
  return absl::StrCat(count, " ", noun, count == 1 ? "" : "s");
}

}  // namespace quorum::client::quorumctl
