#include "service/transport/peers/margin_answers.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorum::transport {
namespace {

bool CountsNothing(const VoterMargin& margin) {
  return margin.short_of_voters == 0 && margin.at_last_majority == 0 && margin.nodes.empty();
}

uint32_t CountLate(const std::vector<Duration>& times) {
  const auto fastest = std::min_element(times.begin(), times.end());
  const auto is_late = [&](Duration time) { return time - *fastest >= MarginAnswers::kLateBy; };
  return static_cast<uint32_t>(std::count_if(times.begin(), times.end(), is_late));
}

}  // namespace

std::vector<MarginAnswers::Probe> MarginAnswers::Begin(const std::set<NodeId>& nodes,
                                                       const std::set<NodeId>& partners,
                                                       std::optional<MonoTime> wanted_as_of,
                                                       MonoTime now) {
  for (auto known = answers_.begin(); known != answers_.end();) {
    const bool removed = nodes.count(known->first) == 0;
    known = removed && !known->second.asking ? answers_.erase(known) : std::next(known);
  }
  std::vector<Probe> probes;
  std::vector<std::pair<MonoTime, NodeId>> in_turn;
  for (const NodeId& node : nodes) {
    const Answer& answer = answers_[node];
    if (answer.asking) continue;
    const bool too_old = wanted_as_of.has_value() &&
                         (!answer.report.has_value() || answer.report->as_of < *wanted_as_of);
    const bool calm =
        !answer.failed && answer.report.has_value() && CountsNothing(answer.report->margin);
    if (calm && !too_old && partners.count(node) == 0) {
      in_turn.emplace_back(answer.asked_at, node);
    } else {
      probes.push_back({node, too_old});
    }
  }
  std::sort(in_turn.begin(), in_turn.end());
  in_turn.resize(std::min(in_turn.size(), kRoundRobinProbes));
  for (const auto& [asked_at, node] : in_turn) probes.push_back({node, false});
  for (const Probe& probe : probes) {
    Answer& answer = answers_[probe.node];
    answer.asking = true;
    answer.asked_at = now;
  }
  return probes;
}

void MarginAnswers::End(NodeId node, const v1::DescribeVoterMarginResponse* response,
                        MonoTime now) {
  Answer& answer = answers_[node];
  // The first answer, and one after a failure, also had to wait for the connection.
  if (response != nullptr && answer.concluded && !answer.failed) {
    if (answer.times.size() == kTimedAnswers) answer.times.erase(answer.times.begin());
    answer.times.push_back(now - answer.asked_at);
  }
  answer.asking = false;
  answer.concluded = true;
  answer.failed = response == nullptr;
  if (response == nullptr) return;
  answer.of = answer.asked_at;
  answer.report = DecodeReport(*response, answer.asked_at);
}

MarginAnswers::Heard MarginAnswers::Collect(const std::set<NodeId>& wanted, MonoTime now) const {
  Heard heard;
  for (const NodeId& node : wanted) {
    const auto found = answers_.find(node);
    if (found == answers_.end() || !found->second.concluded) {
      heard.complete = false;
      continue;
    }
    const Answer& answer = found->second;
    heard.reached[node] = answer.failed ? std::nullopt : std::make_optional(answer.of);
    heard.peers[node] = {!answer.failed, static_cast<uint32_t>(answer.times.size()),
                         CountLate(answer.times)};
    if (answer.report.has_value() && now - answer.of <= kAnswerAgeMax) {
      heard.reports[node] = *answer.report;
    }
  }
  return heard;
}

std::string WhyCutOff(const MarginAnswers::Heard& heard, NodeId self,
                      const std::set<NodeId>& peers) {
  const auto count_missed = [&](const std::map<NodeId, std::optional<MonoTime>>& reached) {
    return static_cast<size_t>(std::count_if(reached.begin(), reached.end(), [&](const auto& row) {
      return !row.second.has_value() && (row.first == self || peers.count(row.first) > 0);
    }));
  };
  const size_t missed = count_missed(heard.reached);
  if (missed == 0) return "";
  std::string why =
      absl::StrCat("this node cannot reach ", missed, " of its ", peers.size(), " peers");
  if (missed == peers.size() || 2 * missed > peers.size() + 1) return why;
  for (const auto& [node, report] : heard.reports) {
    // An earlier version does not say which nodes it reaches.
    if (peers.count(node) == 0 || report.reached.empty()) continue;
    if (count_missed(report.reached) >= missed) continue;
    return absl::StrCat(why, ", and node ", node.value(), " reaches more");
  }
  return "";
}

}  // namespace quorum::transport
