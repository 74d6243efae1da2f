// The checks of the partitions: their leaders, their voters, and the racks of these.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/diagnosis/checks.h"

namespace quorum::client::quorumctl {
namespace {

using RowState = StatusRow::State;

// "3 partitions (a:0, a:1, b:0)", with at most five names.
std::string PartitionsNamed(const std::vector<PartitionName>& partitions) {
  constexpr size_t kNamedMax = 5;
  std::vector<std::string> names;
  for (size_t i = 0; i < std::min(partitions.size(), kNamedMax); ++i) {
    names.push_back(partitions[i].ToString());
  }
  if (partitions.size() > kNamedMax) names.emplace_back("...");
  return absl::StrCat(Counted(partitions.size(), "partition"), " (", absl::StrJoin(names, ", "),
                      ")");
}

// The assigned nodes that are down. Without a leader, nobody knows more.
void AddMissingNodes(const StatusRow& row, const std::set<int32_t>& running,
                     std::set<int32_t>* nodes) {
  for (const auto& replica : row.quorum.target_replicas()) {
    if (running.count(replica.node_id()) == 0) nodes->insert(replica.node_id());
  }
}

// Returns a finding without texts about the partitions in this state, or null if there are none.
Finding* AddPartitionsIn(const Survey& survey, RowState state, Severity severity, Findings* found) {
  const std::set<int32_t> running = RunningNodes(survey);
  Finding finding;
  std::set<int32_t> nodes;
  for (const StatusRow& row : survey.partitions) {
    if (row.state != state) continue;
    finding.partitions.push_back(row.partition);
    if (state > RowState::kShortOfVoters) continue;
    AddMissingNodes(row, running, &nodes);
    if (state == RowState::kLeaderless) continue;
    for (const auto& voter : row.quorum.current_voters()) {
      if (!IsSound(voter)) nodes.insert(voter.node_id());
    }
  }
  if (finding.partitions.empty()) return nullptr;
  finding.severity = severity;
  finding.check = "partitions";
  finding.nodes.assign(nodes.begin(), nodes.end());
  finding.summary = PartitionsNamed(finding.partitions);
  finding.command = "quorumctl status";
  return &found->emplace_back(std::move(finding));
}

// Only a replica can describe a quorum. If none runs, the catalog still names their nodes.
std::string CommandForLeaderless(const Survey& survey) {
  const StatusRow& row =
      *std::find_if(survey.partitions.begin(), survey.partitions.end(),
                    [](const StatusRow& each) { return each.state == RowState::kLeaderless; });
  std::set<int32_t> missing;
  AddMissingNodes(row, RunningNodes(survey), &missing);
  if (!missing.empty() && static_cast<int>(missing.size()) == row.quorum.target_replicas_size()) {
    return "quorumctl topic describe " + row.partition.topic;
  }
  return absl::StrCat("quorumctl quorum describe ", row.partition.ToString(), " --stale-ok");
}

std::string NodesOfFinding(const Finding& finding) {
  return NodesNamed({finding.nodes.begin(), finding.nodes.end()});
}

// Without the list of partitions, the nodes still know how many of their own lack a leader.
void CheckWithoutList(const Survey& survey, Findings* found) {
  Finding& unchecked = found->emplace_back();
  unchecked.severity = Severity::kUnchecked;
  unchecked.check = "partitions";
  unchecked.summary =
      "the partitions and their racks were not checked: " + survey.partitions_error->ToString();
  unchecked.advice = "start the nodes that are down, because the list needs the catalog";
  unchecked.command = "quorumctl cluster describe";
  unchecked.heading = "Doctor leaves checks out";
  if (IsDenial(*survey.partitions_error)) {
    unchecked.advice = "get the role observe";
    unchecked.command = "quorumctl access whoami";
  }
  std::set<int32_t> nodes;
  uint64_t most = 0;
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value() || node.report->leaderless_replica_count() == 0) continue;
    nodes.insert(node.entry.node_id());
    most = std::max(most, node.report->leaderless_replica_count());
  }
  if (nodes.empty()) return;
  Finding& finding = found->emplace_back();
  finding.severity = Severity::kCritical;
  finding.check = "partitions";
  finding.summary =
      absl::StrCat("no leader of ", Counted(most, "partition"), " is heard by ", NodesNamed(nodes));
  finding.advice = "start the voters that are down; if their disks are lost, recover";
  finding.command = "quorumctl cluster describe";
  finding.heading = "A partition has no leader";
}

// The failure domain of each node that may get replicas, or has some.
struct RackMap {
  std::map<int32_t, std::string> rack_of;
  // Those that may get more.
  std::vector<int32_t> candidates;
};

// Picks as many nodes as `voters` has, and at most `per_rack` of one rack. Keeps the voters that
// fit. The result is shorter if there are too few racks.
std::vector<int32_t> SpreadOverRacks(const std::vector<int32_t>& voters,
                                     const std::vector<int32_t>& others, const RackMap& racks,
                                     size_t per_rack) {
  std::vector<int32_t> picked;
  std::map<std::string, size_t> used;
  for (const std::vector<int32_t>* nodes : {&voters, &others}) {
    for (const int32_t node : *nodes) {
      if (picked.size() == voters.size()) return picked;
      if (std::find(picked.begin(), picked.end(), node) != picked.end()) continue;
      const auto rack = racks.rack_of.find(node);
      if (rack == racks.rack_of.end() || ++used[rack->second] <= per_rack) picked.push_back(node);
    }
  }
  return picked;
}

}  // namespace

void CheckPartitions(const Survey& survey, Findings* found) {
  if (survey.partitions_error.has_value()) return CheckWithoutList(survey, found);
  if (Finding* f = AddPartitionsIn(survey, RowState::kLeaderless, Severity::kCritical, found)) {
    f->summary.insert(0, "no leader in ");
    f->advice = f->nodes.empty() ? "mend the links and the disks of their voters"
                                 : absl::StrCat("start ", NodesOfFinding(*f),
                                                "; if the disks are lost, recover");
    f->command = CommandForLeaderless(survey);
    f->heading = "A partition has no leader";
  }
  for (const bool last : {true, false}) {
    Finding* f =
        AddPartitionsIn(survey, last ? RowState::kAtLastMajority : RowState::kShortOfVoters,
                        last ? Severity::kCritical : Severity::kWarning, found);
    if (f == nullptr) continue;
    f->summary.insert(0, last ? "one more failure stops " : "a sound voter is missing in ");
    f->advice =
        absl::StrCat(f->nodes.empty() ? "wait for the new voters" : "mend " + NodesOfFinding(*f),
                     ", and stop no other node until then");
    f->heading = "Partitions would lose their majority with one more node";
  }
  if (Finding* f = AddPartitionsIn(survey, RowState::kAlarm, Severity::kWarning, found)) {
    f->summary.insert(0, "old records cannot be removed from ");
    f->advice = "read the alarm";
    f->command = "quorumctl quorum describe " + f->partitions.front().ToString();
    f->heading = "A log grows although its topic has a cleanup policy";
  }
  if (Finding* f = AddPartitionsIn(survey, RowState::kRestoring, Severity::kWarning, found)) {
    f->summary.insert(0, "a restore is not finished in ");
    f->advice = "wait for quorumctl restore, or run it again if it was interrupted";
  }
  if (Finding* f = AddPartitionsIn(survey, RowState::kMoving, Severity::kNote, found)) {
    f->summary.insert(0, "the voters change in ");
    f->advice = "if that lasts, see why they wait";
    f->heading = "Voters do not change";
  }
}

// The catalog is left out, because no user reads its times, and nothing could reset them.
void CheckLogTimes(const Survey& survey, Findings* found) {
  const double now = static_cast<double>(survey.taken_ms) / 1000 +
                     std::chrono::duration<double>(MiddleClock(survey).first).count();
  Finding finding;
  double most = 0;
  for (const StatusRow& row : survey.partitions) {
    const double ahead = static_cast<double>(row.quorum.log_time_ms()) / 1000 - now;
    if (ahead <= kClockFarApartSeconds || row.partition.topic == "__metadata") continue;
    finding.partitions.push_back(row.partition);
    most = std::max(most, ahead);
  }
  if (finding.partitions.empty()) return;
  finding.check = "clocks";
  finding.summary = absl::StrCat("new records of ", PartitionsNamed(finding.partitions),
                                 " get times up to ", RoughTime(most), " in the future");
  finding.advice =
      "a leader's clock was ahead, and the time of a log never falls: correct the clock, then wait "
      "or move to a new topic";
  finding.command = absl::StrCat("quorumctl tail ", finding.partitions.front().ToString(),
                                 " --last=1 --until-end -o json");
  finding.heading = "Records have times in the future";
  found->push_back(std::move(finding));
}

void CheckRacks(const Survey& survey, Findings* found) {
  RackMap racks;
  std::set<int32_t> unnamed;
  for (const SurveyedNode& node : survey.nodes) {
    const int32_t id = node.entry.node_id();
    if (!node.entry.rack().empty()) racks.rack_of[id] = node.entry.rack();
    if (node.entry.draining()) continue;
    racks.candidates.push_back(id);
    if (node.entry.rack().empty()) unnamed.insert(id);
  }
  if (racks.rack_of.empty()) return;
  Finding mendable{Severity::kWarning, "racks", {}, {}, "", "", "", "One rack holds a majority"};
  Finding forced = mendable;
  for (const StatusRow& row : survey.partitions) {
    std::vector<int32_t> voters;
    for (const auto& replica : row.quorum.target_replicas()) voters.push_back(replica.node_id());
    // One or two voters survive no loss at all.
    if (voters.size() < 3) continue;
    const size_t spare = (voters.size() - 1) / 2;
    if (SpreadOverRacks(voters, {}, racks, spare).size() == voters.size()) continue;
    const std::vector<int32_t> better = SpreadOverRacks(voters, racks.candidates, racks, spare);
    const bool possible = better.size() == voters.size();
    (possible ? mendable : forced).partitions.push_back(row.partition);
    if (!possible || !mendable.command.empty()) continue;
    mendable.command = absl::StrCat("quorumctl quorum alter ", row.partition.ToString(),
                                    " --nodes=", absl::StrJoin(better, ","));
  }
  mendable.advice = "move replicas to other racks, in this way for each partition";
  forced.severity = Severity::kNote;
  forced.advice = "add nodes in another rack, because the present racks allow nothing better";
  for (Finding* finding : {&mendable, &forced}) {
    if (finding->partitions.empty()) continue;
    finding->summary = "the loss of one rack stops " + PartitionsNamed(finding->partitions);
    found->push_back(std::move(*finding));
  }
  if (unnamed.empty()) return;
  Finding& finding = found->emplace_back();
  finding.severity = Severity::kNote;
  finding.check = "racks";
  finding.nodes.assign(unnamed.begin(), unnamed.end());
  finding.summary =
      "no rack is known for " + NodesNamed(unnamed) + ", although the others have one";
  finding.advice = "start each node with --rack, or it counts as a rack of its own";
  finding.heading = "One rack holds a majority";
}

}  // namespace quorum::client::quorumctl
