// Diagnose: finds the problems in a survey of a cluster, and suggests fixes. `quorumctl doctor`
// and the console show the findings. docs/operations/monitoring.md, "Doctor" lists the checks.
//
// The texts of a finding are plain text with names and messages from the cluster. Escape them.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/partition_name.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/diagnosis/survey.h"

namespace quorum::client::quorumctl {

enum class Severity {
  // Clients are affected now, or will be after one more failure or within two days.
  kCritical,
  kWarning,
  // A check could not be made, so a problem may be hidden.
  kUnchecked,
  // Worth knowing, but no fault.
  kNote,
};

struct Finding {
  Severity severity = Severity::kWarning;
  // One of kChecks. Scripts rely on these names.
  std::string check;
  // The nodes at fault, if any. For a network link: the connecting node first.
  std::vector<int32_t> nodes;
  // The partitions, if the finding is about some. One finding stands for all with the same problem.
  std::vector<PartitionName> partitions;
  // The problem, and the fix.
  std::string summary;
  std::string advice;
  // A command that helps, without the options for the connection. May be empty.
  std::string command;
  // A heading of kTroubleshootingPage. May be empty.
  std::string heading;

  Finding& Advise(std::string new_advice, std::string new_command, std::string new_heading = "");
};

inline constexpr const char* kChecks[] = {"nodes",        "versions", "clocks", "syncs",
                                          "room",         "links",    "racks",  "partitions",
                                          "certificates", "groups"};
inline constexpr char kTroubleshootingPage[] = "docs/operations/troubleshooting.md";

// The worst findings come first. A healthy cluster has none, or only notes. One survey is enough,
// because the nodes report their recent fsyncs.
std::vector<Finding> Diagnose(const Survey& survey);
// The same, but large probes and the results of Surveyor::Inspect come from an earlier survey.
std::vector<Finding> Diagnose(const Survey& survey, const Survey& inspected);

// "critical", "warning", "incomplete" or "healthy". Notes do not count.
const char* VerdictOn(const std::vector<Finding>& findings);

// "critical", "warning", "unchecked" or "note".
const char* SeverityName(Severity severity);

// {severity, check, nodeIds, partitions, summary, advice, command, heading}
Json FindingJson(const Finding& finding);

// The `share` quantile (0 to 1) in seconds, estimated like Prometheus's histogram_quantile. Empty
// if the histogram is empty or malformed.
std::optional<double> QuantileOf(const v1::DurationHistogram& times, double share);

}  // namespace quorum::client::quorumctl
