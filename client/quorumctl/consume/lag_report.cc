#include "client/quorumctl/consume/lag_report.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/table.h"

namespace quorum::client::quorumctl {
namespace {

std::string AgeText(int64_t age_ms) {
  return absl::FormatDuration(absl::Milliseconds(age_ms < 1000 ? age_ms : age_ms / 1000 * 1000));
}

std::string GaugeHead(const char* name, const char* help) {
  return absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " gauge\n");
}

// Such as `cluster="prod",zone="a"`.
std::string LabelList(const ReportLabels& labels) {
  return absl::StrJoin(labels, ",", [](std::string* out, const auto& label) {
    const std::string value = absl::StrReplaceAll(label.second, {{"\\", "\\\\"}, {"\"", "\\\""}});
    absl::StrAppend(out, label.first, "=\"", value, "\"");
  });
}

std::string ReportGauge(const std::string& labels, const char* name, const char* help,
                        int64_t value) {
  return absl::StrCat(GaugeHead(name, help), name, labels.empty() ? "" : "{" + labels + "}", " ",
                      value, "\n");
}

// `value_of` returns "" for a partition without a sample. No topic's name needs escapes in a label.
std::string PartitionGauge(const std::vector<GroupLag>& groups, const std::string& labels,
                           const char* name, const char* help,
                           std::string (*value_of)(const PartitionLag&)) {
  std::string lines = GaugeHead(name, help);
  for (const GroupLag& lag : groups) {
    for (size_t index = 0; index < lag.partitions.size(); ++index) {
      const std::string value = value_of(lag.partitions[index]);
      if (value.empty()) continue;
      absl::StrAppend(&lines, name, "{group=\"", lag.group.name(), "\",topic=\"", lag.input.name(),
                      "\",partition=\"", index, labels.empty() ? "\"" : "\",", labels, "} ", value,
                      "\n");
    }
  }
  return lines;
}

std::string AgeSample(const PartitionLag& lag) {
  if (!lag.is_measured()) return "";
  return absl::StrFormat("%d.%03d", lag.age_ms / 1000, lag.age_ms % 1000);
}

std::string BehindSample(const PartitionLag& lag) { return Cell(lag.is_measured(), lag.behind); }

std::string BlockedSample(const PartitionLag& lag) {
  return lag.state() > LagState::kBehind ? "1" : "0";
}

}  // namespace

std::string PartitionLagTable(const GroupLag& lag) {
  Table table(
      {"PARTITION", "STATE", Numeric("OFFSET"), Numeric("BEHIND"), Numeric("AGE"), "OWNER"});
  for (size_t index = 0; index < lag.partitions.size(); ++index) {
    const PartitionLag& one = lag.partitions[index];
    table.AddRow({absl::StrCat(lag.input.name(), ":", index), LagStateName(one.state()),
                  one.position.has_value() ? absl::StrCat(one.position->offset.value()) : "",
                  Cell(one.is_measured(), one.behind),
                  one.is_measured() && one.behind > 0 ? AgeText(one.age_ms) : "",
                  text::Escaped(one.owner)});
  }
  return table.ToString();
}

std::string GroupLagTable(const std::vector<GroupLag>& groups) {
  Table table({"GROUP", "TOPIC", "STATE", Numeric("BEHIND"), Numeric("AGE"), Numeric("OWNERS")});
  for (const GroupLag& lag : groups) {
    LagState worst = LagState::kCurrent;
    bool is_measured = false;
    int64_t behind = 0;
    int64_t age_ms = 0;
    std::set<std::string> owners;
    for (const PartitionLag& one : lag.partitions) {
      worst = std::max(worst, one.state());
      if (!one.owner.empty()) owners.insert(one.owner);
      if (!one.is_measured()) continue;
      is_measured = true;
      behind += one.behind;
      age_ms = std::max(age_ms, one.age_ms);
    }
    table.AddRow({text::Escaped(lag.group.name()), text::Escaped(lag.input.name()),
                  LagStateName(worst), Cell(is_measured, behind), behind > 0 ? AgeText(age_ms) : "",
                  Cell(!lag.owners_error.has_value(), owners.size())});
  }
  return table.ToString();
}

std::string AddReportLabel(const std::string& label, ReportLabels* labels) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(label, absl::MaxSplits('=', 1));
  const auto& [name, value] = parts;
  const auto fits = [](unsigned char one) { return absl::ascii_isalnum(one) || one == '_'; };
  const bool is_name = !name.empty() && absl::ascii_isalpha(static_cast<unsigned char>(name[0])) &&
                       absl::c_all_of(name, fits);
  if (!is_name || value.empty() || !text::IsPrintableUtf8(value)) {
    return absl::StrCat("\"", label, "\" is not NAME=VALUE, such as cluster=prod");
  }
  const bool is_own = name == "group" || name == "topic" || name == "partition";
  if (is_own || !labels->insert(parts).second)
    return "the series have the label " + name + " already";
  return "";
}

std::string LagMetrics(const std::vector<GroupLag>& groups, bool is_complete, int64_t now_ms,
                       const ReportLabels& labels) {
  const std::string list = LabelList(labels);
  return absl::StrCat(
      PartitionGauge(groups, list, "quorumctl_consumer_lag_seconds",
                     "The age of the first unread record, or 0.", AgeSample),
      PartitionGauge(groups, list, "quorumctl_consumer_lag_offsets",
                     "The offsets from the first unread record to the end.", BehindSample),
      PartitionGauge(groups, list, "quorumctl_consumer_blocked",
                     "1 if the partition is blocked, gone, uncovered or unknown.", BlockedSample),
      ReportGauge(list, "quorumctl_lag_complete", "0 if a failure may have hidden a group.",
                  is_complete ? 1 : 0),
      ReportGauge(list, "quorumctl_lag_timestamp_seconds", "The time of this report.",
                  now_ms / 1000));
}

}  // namespace quorum::client::quorumctl
