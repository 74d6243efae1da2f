// The checks of the partitions: their leaders, their voters, and the racks of these.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/suggestion.h"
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

// Adds a finding about the partitions in this state, whose names end the summary. Returns null if
// there are none.
Finding* AddPartitionsIn(const Survey& survey, RowState state, Severity severity,
                         const char* summary, Findings* found) {
  const std::set<int32_t> running = RunningNodes(survey);
  std::vector<PartitionName> partitions;
  std::set<int32_t> nodes;
  for (const StatusRow& row : survey.partitions) {
    if (row.state != state) continue;
    partitions.push_back(row.partition);
    if (state > RowState::kShortOfVoters) continue;
    AddMissingNodes(row, running, &nodes);
    if (state == RowState::kLeaderless) continue;
    for (const auto& voter : row.quorum.current_voters()) {
      if (!IsSound(voter)) nodes.insert(voter.node_id());
    }
  }
  if (partitions.empty()) return nullptr;
  AddFinding(found, severity, "partitions", summary + PartitionsNamed(partitions), nodes);
  found->back().partitions = std::move(partitions);
  return &found->back();
}

// Only a replica can describe a quorum. If none runs, the metadata log still names their nodes.
std::string CommandForLeaderless(const Survey& survey) {
  const StatusRow& row =
      *std::find_if(survey.partitions.begin(), survey.partitions.end(),
                    [](const StatusRow& each) { return each.state == RowState::kLeaderless; });
  std::set<int32_t> missing;
  AddMissingNodes(row, RunningNodes(survey), &missing);
  if (!missing.empty() && static_cast<int>(missing.size()) == row.quorum.target_replicas_size()) {
    return Suggest("topic describe", {row.partition.topic});
  }
  return Suggest("quorum describe", {row.partition.ToString()}, {"--stale-ok"});
}

std::string NodesOfFinding(const Finding& finding) {
  return NodesNamed({finding.nodes.begin(), finding.nodes.end()});
}

// Without the list of partitions, the nodes still know how many of their own lack a leader.
void CheckWithoutList(const Survey& survey, Findings* found) {
  const bool denied = IsDenial(*survey.partitions_error);
  AddFinding(
      found, Severity::kUnchecked, "partitions",
      "the partitions and their racks were not checked: " + survey.partitions_error->ToString())
      .Advise(denied ? "get the observe role"
                     : "start the nodes that are down, because the metadata log needs a leader",
              denied ? "quorumctl access whoami" : "quorumctl cluster describe",
              "Doctor leaves checks out");
  std::set<int32_t> nodes;
  uint64_t most = 0;
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value() || node.report->leaderless_replica_count() == 0) continue;
    nodes.insert(node.entry.node_id());
    most = std::max(most, node.report->leaderless_replica_count());
  }
  if (nodes.empty()) return;
  AddFinding(
      found, Severity::kCritical, "partitions",
      absl::StrCat("no leader of ", Counted(most, "partition"), " is heard by ", NodesNamed(nodes)))
      .Advise("start the voters that are down; if their disks are lost, recover",
              "quorumctl cluster describe", "A partition has no leader");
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

// While one voter has the snapshot, the others download it by themselves.
void CheckSnapshots(const Survey& survey, Findings* found) {
  std::map<std::pair<std::string, uint32_t>, std::set<int32_t>> losers;
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    for (const auto& lost : node.report->lost_snapshots()) {
      losers[{lost.topic(), lost.partition()}].insert(node.entry.node_id());
    }
  }
  std::map<std::string, std::vector<PartitionName>> by_topic;
  for (const StatusRow& row : survey.partitions) {
    const auto nodes = losers.find({row.partition.topic, row.partition.index});
    const auto& voters = row.quorum.current_voters();
    if (nodes == losers.end() || voters.empty()) continue;
    const auto has_lost = [&](const auto& voter) {
      return nodes->second.count(voter.node_id()) > 0;
    };
    if (std::all_of(voters.begin(), voters.end(), has_lost)) {
      by_topic[row.partition.topic].push_back(row.partition);
    }
  }
  for (const auto& [topic, partitions] : by_topic) {
    AddFinding(found, Severity::kCritical, "partitions",
               "no replica has the snapshot of " + PartitionsNamed(partitions))
        .Advise(LostSnapshotAdvice(topic), Suggest("list", {topic}, {"-o", "json"}),
                "Files of the data directory are lost")
        .partitions = partitions;
  }
}

void CheckPartitions(const Survey& survey, Findings* found) {
  if (survey.partitions_error.has_value()) return CheckWithoutList(survey, found);
  const auto add = [&](RowState state, Severity severity, const char* summary) {
    return AddPartitionsIn(survey, state, severity, summary, found);
  };
  if (Finding* f = add(RowState::kLeaderless, Severity::kCritical, "no leader in ")) {
    f->Advise(f->nodes.empty()
                  ? "fix the network and the disks of their voters"
                  : absl::StrCat("start ", NodesOfFinding(*f), "; if the disks are lost, recover"),
              CommandForLeaderless(survey), "A partition has no leader");
  }
  for (const bool last : {true, false}) {
    Finding* f =
        last ? add(RowState::kAtLastMajority, Severity::kCritical, "one more failure stops ")
             : add(RowState::kShortOfVoters, Severity::kWarning, "a healthy voter is missing in ");
    if (f == nullptr) continue;
    const std::string fix =
        f->nodes.empty() ? "wait for the new voters" : "fix " + NodesOfFinding(*f);
    f->Advise(fix + ", and stop no other node until then", "quorumctl status",
              "Partitions would lose their majority with one more node");
  }
  if (Finding* f =
          add(RowState::kAlarm, Severity::kWarning, "retention or compaction is blocked in ")) {
    f->Advise("read the cause in the alarm line",
              Suggest("quorum describe", {f->partitions.front().ToString()}),
              "A log grows although its topic has a cleanup policy");
  }
  if (Finding* f = add(RowState::kRestoring, Severity::kWarning, "a restore is not finished in ")) {
    f->Advise("wait for quorumctl restore, or run it again if it was interrupted",
              "quorumctl status");
  }
  if (Finding* f = add(RowState::kMoving, Severity::kNote, "a reassignment is in progress in ")) {
    f->Advise("if it takes long, see what blocks it", "quorumctl status", "Voters do not change");
  }
}

// A cluster of fewer than three nodes gets no note, because no assignment would help it.
void CheckReplication(const Survey& survey, Findings* found) {
  const auto stays = [](const SurveyedNode& node) { return !node.entry.draining(); };
  if (std::count_if(survey.nodes.begin(), survey.nodes.end(), stays) < 3) return;
  std::vector<PartitionName> partitions;
  std::set<std::string> topics;
  std::map<std::string, std::vector<NewReplicas>> copies;
  for (const StatusRow& row : survey.partitions) {
    if (row.quorum.target_replicas().empty() || row.quorum.target_replicas_size() >= 3) continue;
    partitions.push_back(row.partition);
    topics.insert(row.partition.topic);
    copies[row.partition.topic].push_back(ReplicasUpTo(3, row.quorum));
  }
  if (topics.empty()) return;
  Finding& finding =
      AddFinding(found, Severity::kNote, "partitions",
                 absl::StrCat("one node failure would stop ", Counted(topics.size(), "topic"),
                              " with a replication factor below 3: ", absl::StrJoin(topics, ", ")));
  finding.partitions = std::move(partitions);
  const char* const advice = "raise the replication factor of each topic that must stay available";
  if (topics.count("__metadata") > 0) {
    finding.Advise(advice, "quorumctl quorum alter __metadata:0 --nodes=NODE,NODE,NODE");
    return;
  }
  const NodeSpace space = SpaceOfNodes(survey);
  for (const std::string& topic : topics) {
    if (!FindLackOfSpace(space, copies[topic]).empty()) continue;
    finding.Advise(advice, Suggest("topic alter", {topic}, {"--replicas=3"}));
    return;
  }
  finding.Advise("enlarge the disks first, because more replicas would not fit",
                 "quorumctl topic list --sizes");
}

// The metadata log is left out, because no user reads its times, and nothing could reset them.
void CheckLogTimes(const Survey& survey, Findings* found) {
  const double now = static_cast<double>(survey.taken_ms) / 1000 +
                     std::chrono::duration<double>(MedianClock(survey).first).count();
  std::vector<PartitionName> partitions;
  double most = 0;
  for (const StatusRow& row : survey.partitions) {
    const double ahead = static_cast<double>(row.quorum.log_time_ms()) / 1000 - now;
    if (ahead <= kClockFarApartSeconds || row.partition.topic == "__metadata") continue;
    partitions.push_back(row.partition);
    most = std::max(most, ahead);
  }
  if (partitions.empty()) return;
  AddFinding(found, Severity::kWarning, "clocks",
             absl::StrCat("new records of ", PartitionsNamed(partitions), " get timestamps up to ",
                          RoughTime(most), " in the future"))
      .Advise(
          "a leader's clock was ahead, and a log's time is monotonic: fix the clock, then wait "
          "or migrate to a new topic",
          Suggest("tail", {partitions.front().ToString()},
                  {"--last=1", "--until-end", "-o", "json"}),
          "Records have times in the future");
  found->back().partitions = std::move(partitions);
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
  Finding fixable{Severity::kWarning, "racks", {}, {}, "", "", "", "One rack holds a majority"};
  Finding forced = fixable;
  Finding drained = fixable;
  std::vector<int32_t> all;
  for (const SurveyedNode& node : survey.nodes) all.push_back(node.entry.node_id());
  for (const StatusRow& row : survey.partitions) {
    std::vector<int32_t> voters;
    for (const auto& replica : row.quorum.target_replicas()) voters.push_back(replica.node_id());
    // One or two voters survive no loss at all.
    if (voters.size() < 3) continue;
    const size_t spare = (voters.size() - 1) / 2;
    if (SpreadOverRacks(voters, {}, racks, spare).size() == voters.size()) continue;
    const std::vector<int32_t> better = SpreadOverRacks(voters, racks.candidates, racks, spare);
    const bool possible = better.size() == voters.size();
    const bool was_possible = SpreadOverRacks(voters, all, racks, spare).size() == voters.size();
    (possible ? fixable : was_possible ? drained : forced).partitions.push_back(row.partition);
    if (!possible || !fixable.command.empty()) continue;
    fixable.command = Suggest("quorum alter", {row.partition.ToString()},
                              {"--nodes=" + absl::StrJoin(better, ",")});
  }
  fixable.advice = "reassign each partition across racks, as this command does for the first";
  forced.severity = Severity::kNote;
  forced.advice = "add nodes in another rack, because the current racks allow no safer assignment";
  drained.advice = "only drained nodes are in another rack: bring one back, or remove them";
  drained.command = "quorumctl cluster describe";
  for (Finding* finding : {&fixable, &drained, &forced}) {
    if (finding->partitions.empty()) continue;
    finding->summary = "the loss of one rack stops " + PartitionsNamed(finding->partitions);
    found->push_back(std::move(*finding));
  }
  if (unnamed.empty()) return;
  AddFinding(found, Severity::kNote, "racks",
             "no rack is known for " + NodesNamed(unnamed) + ", although the others have one",
             unnamed)
      .Advise("start each node with --rack, or it counts as a rack of its own", "",
              "One rack holds a majority");
}

}  // namespace quorum::client::quorumctl
