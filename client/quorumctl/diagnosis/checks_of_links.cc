// The checks of who reaches whom. Nobody reaches a node that is down, so a link counts as cut only
// if both of its ends seem to run.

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
  AddFinding(found, Severity::kWarning, "links", std::move(summary))
      .Advise("check " + where, "quorumctl cluster describe", "A node is not reached");
  found->back().nodes = std::move(nodes);
}

void AddCutPair(const LinkStates& links, int32_t caller, int32_t callee, Findings* found) {
  const auto back = links.find({callee, caller});
  std::string summary = absl::StrCat("node ", caller, " cannot reach node ", callee);
  if (back != links.end()) {
    summary = back->second
                  ? summary + ", but the reverse direction works"
                  : absl::StrCat("nodes ", caller, " and ", callee, " cannot reach each other");
  }
  AddCut({caller, callee}, summary, "the firewall, routes and DNS between them", found);
}

// Why the node has no report, although it is not at fault. Empty if it has one, or is at fault.
std::string WhyUnreported(const Survey& survey, const SurveyedNode& node) {
  if (node.report.has_value()) return "";
  if (node.error.has_value() && IsDenial(*node.error)) return "that needs the observe role";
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
  const int32_t id = node.entry.node_id();
  Finding& finding = AddFinding(
      found, Severity::kWarning, "nodes",
      absl::StrCat("node ", id,
                   runs ? " answers other nodes, but not this machine" : " is down or unreachable"),
      {id});
  if (node.error.has_value()) {
    const bool plain = node.error->origin == Error::Origin::kNotSent && node.error->attempts == 0;
    absl::StrAppend(&finding.summary, ": ", plain ? "" : node.address + ": ", node.error->message);
  }
  if (runs) {
    finding.Advise(
        "check its --advertised-address and the firewall; behind a tunnel or a port mapping, "
        "add its local address to --bootstrap",
        "quorumctl cluster describe", "A node is not reached");
  } else {
    finding.Advise("start it; if its disk is lost, replace the disk or remove the node",
                   "quorumctl status", "A process has died");
  }
}

}  // namespace

bool SeemsToRun(const Survey& survey, const SurveyedNode& node) {
  if (node.report.has_value()) return true;
  if (node.error.has_value() && node.error->origin == Error::Origin::kServer) return true;
  if (node.has_just_stopped) return false;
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

void CheckReachability(const Survey& survey, Findings* found) {
  if (survey.cluster_error.has_value()) {
    AddFinding(found, IsDenial(*survey.cluster_error) ? Severity::kUnchecked : Severity::kCritical,
               "nodes", "no node describes the cluster: " + survey.cluster_error->ToString())
        .Advise("check --bootstrap and the credentials, and that the nodes run",
                "quorumctl cluster describe");
  }
  std::map<std::string, std::set<int32_t>> unreported;
  for (const SurveyedNode& node : survey.nodes) {
    if (node.report.has_value()) continue;
    const std::string why = WhyUnreported(survey, node);
    if (why.empty()) AddSilent(survey, node, found);
    if (!why.empty()) unreported[why].insert(node.entry.node_id());
  }
  for (const auto& [why, nodes] : unreported) {
    AddFinding(found, Severity::kUnchecked, "nodes",
               absl::StrCat("clocks, fsyncs, free space, links and certificates of ",
                            NodesNamed(nodes), " were not checked: ", why),
               nodes)
        .Advise("read /readyz and /metrics there instead", "quorumctl cluster describe",
                "Doctor leaves checks out");
  }
}

void CheckLinks(const Survey& survey, Findings* found) {
  const LinkStates links = LinksBetweenRunningNodes(survey);
  const std::set<int32_t> mute = CutFromAll(links, /*as_caller=*/true);
  const std::set<int32_t> deaf = CutFromAll(links, /*as_caller=*/false);
  for (const int32_t node : deaf) {
    const bool both = mute.count(node) > 0;
    AddCut({node},
           both ? absl::StrCat("node ", node, " runs, but is isolated from all other nodes")
                : absl::StrCat("no other node reaches node ", node, ", although it runs"),
           "its advertised peer address, its firewall, and DNS", found);
  }
  for (const int32_t node : mute) {
    if (deaf.count(node) > 0) continue;
    AddCut({node}, absl::StrCat("node ", node, " reaches no other node"),
           "its DNS, routes and firewall", found);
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
  AddCut({}, absl::StrCat("further links that are down: ", pairs - kNamedLinksMax),
         "for a network partition", found);
}

void CheckLargePackets(const Survey& survey, Findings* found) {
  using Report = v1::DescribeNodeResponse;
  size_t named = 0;
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    const int32_t own = node.entry.node_id();
    for (const auto outcome : {Report::LARGE_PROBE_LOST, Report::LARGE_PROBE_NOT_CONNECTED}) {
      std::set<int32_t> peers;
      for (const auto& peer : node.report->peers()) {
        if (peer.large_probe() == outcome) peers.insert(peer.node_id());
      }
      if (peers.empty() || ++named > kNamedLinksMax) continue;
      const bool lost = outcome == Report::LARGE_PROBE_LOST;
      AddFinding(
          found, Severity::kWarning, "links",
          absl::StrCat("node ", own, " reaches ", NodesNamed(peers),
                       lost ? " with small packets, but not with large ones: an MTU black hole"
                            : ", but gets no new connection within 2 s"),
          {own})
          .Advise(
              lost ? "lower the MTU of its interface to that of the path, or let ICMP pass"
                   : "check the firewall and CPU load; with TLS, also look for an MTU black hole",
              "ip link show", "Large packets are lost");
      if (peers.size() == 1) found->back().nodes.push_back(*peers.begin());
    }
  }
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
    AddFinding(found, Severity::kWarning, "links",
               absl::StrCat("node ", worst, " seems to lose packets: ", sum.late, " of ", sum.all,
                            " recent calls between it and ", NodesNamed(others),
                            " were 200 ms or more late"),
               {worst})
        .Advise("check its network, and that its CPUs are not overloaded or throttled",
                "ss --tcp --info", "A node loses packets");
    if (others.size() == 1) found->back().nodes.push_back(*others.begin());
  }
}

}  // namespace quorum::client::quorumctl
