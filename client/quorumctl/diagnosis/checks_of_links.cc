// The checks of who reaches whom. Nobody reaches a node that is down, so a link counts as cut only
// if both of its ends seem to run.

#include <algorithm>
#include <cstddef>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/diagnosis/checks.h"

namespace quorum::client::quorumctl {
namespace {

// A network that splits in two has a cut link for each pair of nodes.
constexpr size_t kNamedLinksMax = 10;

// A link loses packets if so many of its recent answers are late, and one in kLateShare.
constexpr uint64_t kLateAnswersMin = 4;
constexpr uint64_t kLateShare = 8;

// By (caller, callee): whether the caller has reached the callee.
using LinkStates = std::map<std::pair<int32_t, int32_t>, bool>;

LinkStates LinksBetweenRunningNodes(const Survey& survey) {
  const std::set<int32_t> running = RunningNodes(survey);
  LinkStates links;
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    for (const auto& peer : node.report->peers()) {
      if (running.count(peer.node_id()) == 0) continue;
      links[{node.entry.node_id(), peer.node_id()}] = peer.reached();
    }
  }
  return links;
}

// The nodes that have two links or more in one direction, and all of them cut.
std::set<int32_t> CutFromAll(const LinkStates& links, bool as_caller) {
  std::map<int32_t, int> cut;
  std::set<int32_t> linked;
  for (const auto& [ends, reached] : links) {
    const int32_t node = as_caller ? ends.first : ends.second;
    if (reached) linked.insert(node);
    if (!reached) ++cut[node];
  }
  std::set<int32_t> nodes;
  for (const auto& [node, count] : cut) {
    if (count >= 2 && linked.count(node) == 0) nodes.insert(node);
  }
  return nodes;
}

void AddCut(std::vector<int32_t> nodes, std::string summary, const std::string& where,
            Findings* found) {
  Finding& finding = found->emplace_back();
  finding.check = "links";
  finding.nodes = std::move(nodes);
  finding.summary = std::move(summary);
  finding.advice = "check " + where;
  finding.command = "quorumctl cluster describe";
  finding.heading = "A node is not reached";
}

void AddCutPair(const LinkStates& links, int32_t caller, int32_t callee, Findings* found) {
  const auto back = links.find({callee, caller});
  std::string summary = absl::StrCat("node ", caller, " does not reach node ", callee);
  if (back != links.end()) {
    summary = back->second
                  ? summary + ", although that one reaches it"
                  : absl::StrCat("nodes ", caller, " and ", callee, " do not reach each other");
  }
  AddCut({caller, callee}, summary, "the firewall, the routes and the name service between them",
         found);
}

// Why the node has no report, although it is not at fault. Empty if it has one, or is at fault.
std::string WhyUnreported(const Survey& survey, const SurveyedNode& node) {
  if (node.report.has_value()) return "";
  if (node.IsOfEarlierRelease()) return "an earlier release does not report them";
  if (node.error.has_value() && IsDenial(*node.error)) return "that needs the role observe";
  if (node.error.has_value() && node.error->origin == Error::Origin::kServer) {
    return node.error->ToString();
  }
  if (!node.address.empty() || !SeemsToRun(survey, node)) return "";
  return "no report came from the addresses of --bootstrap, and no others could be used";
}

void AddSilent(const Survey& survey, const SurveyedNode& node, Findings* found) {
  const bool runs = SeemsToRun(survey, node);
  // A drained node may stop permanently.
  if (node.entry.drained() && !runs) return;
  Finding& finding = found->emplace_back();
  finding.check = "nodes";
  finding.nodes = {node.entry.node_id()};
  finding.summary =
      absl::StrCat("node ", node.entry.node_id(),
                   runs ? " answers other nodes, but not this machine" : " is down or cut off");
  if (node.error.has_value()) {
    const bool plain = node.error->origin == Error::Origin::kNotSent && node.error->attempts == 0;
    absl::StrAppend(&finding.summary, ": ", plain ? "" : node.address + ": ", node.error->message);
  }
  if (runs) {
    finding.advice =
        "check its --advertised-address and the firewall; behind a tunnel, give --direct";
    finding.command = "quorumctl cluster describe";
    finding.heading = "A node is not reached";
  } else {
    finding.advice = "start it; if its disk is lost, replace the disk or remove the node";
    finding.command = "quorumctl status";
    finding.heading = "A process has died";
  }
}

}  // namespace

bool SeemsToRun(const Survey& survey, const SurveyedNode& node) {
  if (node.report.has_value() || node.IsOfEarlierRelease()) return true;
  if (node.error.has_value() && node.error->origin == Error::Origin::kServer) return true;
  bool missed = false;
  for (const SurveyedNode& other : survey.nodes) {
    if (!other.report.has_value()) continue;
    for (const auto& peer : other.report->peers()) {
      if (peer.node_id() != node.entry.node_id()) continue;
      if (peer.reached()) return true;
      missed = true;
    }
  }
  // The entry is old if no node has described the cluster.
  if (node.entry.has_live() && !survey.cluster_error.has_value()) return node.entry.live();
  return !missed && node.address.empty();
}

std::set<int32_t> RunningNodes(const Survey& survey) {
  std::set<int32_t> running;
  for (const SurveyedNode& node : survey.nodes) {
    if (SeemsToRun(survey, node)) running.insert(node.entry.node_id());
  }
  return running;
}

void CheckAnswers(const Survey& survey, Findings* found) {
  if (survey.cluster_error.has_value()) {
    Finding& finding = found->emplace_back();
    finding.severity = IsDenial(*survey.cluster_error) ? Severity::kUnchecked : Severity::kCritical;
    finding.check = "nodes";
    finding.summary = "no node describes the cluster: " + survey.cluster_error->ToString();
    finding.advice = "check --bootstrap and the credentials, and that the nodes run";
    finding.command = "quorumctl cluster describe";
  }
  std::map<std::string, std::set<int32_t>> unreported;
  for (const SurveyedNode& node : survey.nodes) {
    if (node.report.has_value()) continue;
    const std::string why = WhyUnreported(survey, node);
    if (why.empty()) AddSilent(survey, node, found);
    if (!why.empty()) unreported[why].insert(node.entry.node_id());
  }
  for (const auto& [why, nodes] : unreported) {
    Finding& finding = found->emplace_back();
    finding.severity = Severity::kUnchecked;
    finding.check = "nodes";
    finding.nodes.assign(nodes.begin(), nodes.end());
    finding.summary = absl::StrCat("clocks, syncs, room, links and certificates of ",
                                   NodesNamed(nodes), " were not checked: ", why);
    finding.advice = "read /readyz and /metrics there instead";
    finding.command = "quorumctl cluster describe";
    finding.heading = "Doctor leaves checks out";
  }
}

void CheckLinks(const Survey& survey, Findings* found) {
  const LinkStates links = LinksBetweenRunningNodes(survey);
  const std::set<int32_t> mute = CutFromAll(links, /*as_caller=*/true);
  const std::set<int32_t> deaf = CutFromAll(links, /*as_caller=*/false);
  for (const int32_t node : deaf) {
    const bool both = mute.count(node) > 0;
    AddCut({node},
           both ? absl::StrCat("node ", node, " runs, but is cut off from all other nodes")
                : absl::StrCat("no other node reaches node ", node, ", although it runs"),
           "the address that it advertises to nodes, its firewall, and the name service", found);
  }
  for (const int32_t node : mute) {
    if (deaf.count(node) > 0) continue;
    AddCut({node}, absl::StrCat("node ", node, " reaches no other node"),
           "its name service, its routes and its firewall", found);
  }
  size_t pairs = 0;
  for (const auto& [ends, reached] : links) {
    const auto [caller, callee] = ends;
    if (reached || mute.count(caller) > 0 || deaf.count(callee) > 0) continue;
    const auto back = links.find({callee, caller});
    const bool named = callee < caller && back != links.end() && !back->second &&
                       mute.count(callee) == 0 && deaf.count(caller) == 0;
    if (!named && ++pairs <= kNamedLinksMax) AddCutPair(links, caller, callee, found);
  }
  if (pairs <= kNamedLinksMax) return;
  AddCut({}, absl::StrCat("further links that are cut: ", pairs - kNamedLinksMax),
         "whether the network has split", found);
}

// A lost packet delays the calls of both directions, so these are judged together. A node with
// several such links is the likely cause of them.
void CheckPacketLoss(const Survey& survey, Findings* found) {
  struct Answers {
    uint64_t all = 0;
    uint64_t late = 0;
  };
  std::map<int32_t, std::map<int32_t, Answers>> links;
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    const int32_t own = node.entry.node_id();
    for (const auto& peer : node.report->peers()) {
      if (!peer.reached()) continue;
      for (Answers* answers : {&links[own][peer.node_id()], &links[peer.node_id()][own]}) {
        answers->all += peer.recent_answer_count();
        answers->late += peer.late_answer_count();
      }
    }
  }
  for (size_t named = 0; named < kNamedLinksMax; ++named) {
    int32_t worst = 0;
    std::set<int32_t> others;
    Answers sum;
    for (const auto& [node, peers] : links) {
      std::set<int32_t> lossy;
      Answers own;
      for (const auto& [peer, answers] : peers) {
        if (answers.late < kLateAnswersMin || answers.late * kLateShare < answers.all) continue;
        lossy.insert(peer);
        own = {own.all + answers.all, own.late + answers.late};
      }
      if (lossy.size() > others.size()) std::tie(worst, others, sum) = std::tie(node, lossy, own);
    }
    if (others.empty()) return;
    links.erase(worst);
    for (const int32_t peer : others) links[peer].erase(worst);
    Finding& finding = found->emplace_back();
    finding.check = "links";
    finding.nodes = {worst};
    if (others.size() == 1) finding.nodes.push_back(*others.begin());
    finding.summary = absl::StrCat("node ", worst, " seems to lose packets: ", sum.late, " of ",
                                   sum.all, " recent calls between it and ", NodesNamed(others),
                                   " were 200 ms or more late");
    finding.advice = "check its network, and that its processors are not overloaded or throttled";
    finding.command = "ss --tcp --info";
    finding.heading = "A node loses packets";
  }
}

}  // namespace quorum::client::quorumctl
