// The checks of Diagnose (findings.h), and the number formatting that they share with the output of
// `quorumctl doctor`. Each check reads a Survey, the state collected from the cluster, and adds the
// problems that it finds.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/quorumctl/cli/disk_space.h"
#include "client/quorumctl/diagnosis/findings.h"
#include "client/quorumctl/diagnosis/survey.h"

namespace quorum::client::quorumctl {

using Findings = std::vector<Finding>;

// The reference is valid until the next finding is added.
Finding& AddFinding(Findings* found, Severity severity, const char* check, std::string summary,
                    const std::set<int32_t>& nodes = {});

// checks_of_nodes.cc
void CheckVersions(const Survey& survey, Findings* found);
void CheckClocks(const Survey& survey, Findings* found);
void CheckFsyncs(const Survey& survey, Findings* found);
void CheckDiskSpace(const Survey& survey, Findings* found);
void CheckCertificates(const Survey& survey, Findings* found);
// Must follow the other checks, because it skips nodes that already have a finding.
void CheckReadiness(const Survey& survey, Findings* found);
// Must follow the checks of nodes and partitions, because it replaces the findings whose advice
// cannot help.
void CheckRestoredDisks(const Survey& survey, Findings* found);

// checks_of_keys.cc
void CheckKeyTables(const Survey& survey, Findings* found);
void CheckLeases(const Survey& survey, Findings* found);
void CheckTenants(const Survey& survey, Findings* found);
void CheckHistories(const Survey& survey, Findings* found);

// checks_of_groups.cc
void CheckGroups(const Survey& survey, Findings* found);

// checks_of_links.cc
void CheckReachability(const Survey& survey, Findings* found);
void CheckLinks(const Survey& survey, Findings* found);
void CheckLargePackets(const Survey& survey, Findings* found);
void CheckPacketLoss(const Survey& survey, Findings* found);

// checks_of_partitions.cc
void CheckSnapshots(const Survey& survey, Findings* found);
void CheckPartitions(const Survey& survey, Findings* found);
void CheckReplication(const Survey& survey, Findings* found);
void CheckLogTimes(const Survey& survey, Findings* found);
void CheckRacks(const Survey& survey, Findings* found);

// At this clock skew, time-based retention stops (the alarm clocks_disagree).
inline constexpr double kClockFarApartSeconds = 600;
// The offset and the uncertainty (see SurveyedNode) of the median node clock. It is the reference,
// because this machine's clock may be the wrong one.
std::pair<Duration, Duration> MedianClock(const Survey& survey);

// True if the node has answered this process, another node or the controller, or if none of them
// has asked it.
bool SeemsToRun(const Survey& survey, const SurveyedNode& node);
// The ids of all such nodes.
std::set<int32_t> RunningNodes(const Survey& survey);

// The p75 latency of the node's recent fsyncs, in seconds. Empty if there are too few.
std::optional<double> RecentSyncSeconds(const SurveyedNode& node);

// "0.4 ms", "310 ms", "2.5 s", "12 minutes", "23 hours", "29 days".
std::string RoughTime(double seconds);
// "node 1", "nodes 1, 2", and for many "nodes 1, ... and 7 more".
std::string NodesNamed(const std::set<int32_t>& nodes);
// "1 partition", "2 partitions".
std::string Counted(size_t count, const std::string& noun);

// The space of the nodes that may take replicas.
NodeSpace SpaceOfNodes(const Survey& survey);

}  // namespace quorum::client::quorumctl
