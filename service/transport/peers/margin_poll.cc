#include "service/transport/peers/margin_poll.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>

#include "service/transport/common/unary_client.h"

namespace quorum::transport {
namespace {

constexpr Duration kPollTimeout = std::chrono::seconds(2);

}  // namespace

void MarginPoll::Ask(const std::vector<NodeId>& nodes, std::optional<MonoTime> wanted_as_of) {
  std::vector<std::pair<NodeId, bool>> free;
  {
    MutexLock lock(&mutex_);
    for (auto known = answers_.begin(); known != answers_.end();) {
      const bool removed = std::find(nodes.begin(), nodes.end(), known->first) == nodes.end();
      known = removed && !known->second.asking ? answers_.erase(known) : std::next(known);
    }
    for (const NodeId& node : nodes) {
      Answer& answer = answers_[node];
      if (answer.asking) continue;
      answer.asking = true;
      answer.asked_at = clock_.Now();
      const bool too_old = wanted_as_of.has_value() &&
                           (!answer.report.has_value() || answer.report->as_of < *wanted_as_of);
      free.emplace_back(node, too_old);
    }
  }
  for (const auto& [node, too_old] : free) AskOne(node, too_old);
}

void MarginPoll::AskOne(NodeId node, bool count_again) {
  v1::DescribeVoterMarginRequest request;
  request.set_cluster_id(cluster_id_);
  request.set_count_again(count_again);
  const std::shared_ptr<PeerRoute> route = channels_.Find(node, ChannelUse::kControl);
  const uint64_t answers = channels_.addresses().Answers(node);
  // Otherwise a node that has just started would count as unreachable while gRPC pauses between two
  // attempts to connect.
  auto context = std::make_shared<grpc::ClientContext>();
  context->set_wait_for_ready(true);
  StartUnary<v1::DescribeVoterMarginResponse>(
      calls_, route == nullptr ? nullptr : route->channel, std::move(request), kPollTimeout,
      [this, node, route, answers](const grpc::Status& status,
                                   const v1::DescribeVoterMarginResponse& response) {
        // The address may belong to another node by now.
        const bool stranger = status.ok() && response.node_id() != node.value();
        if (route != nullptr) channels_.OnDone(node, *route, status, answers);
        if (stranger) channels_.OnMisrouted(node, *route, answers);
        OnAnswer(node, status.ok() && !stranger, response);
      },
      std::move(context));
}

void MarginPoll::OnAnswer(NodeId node, bool ok, const v1::DescribeVoterMarginResponse& response) {
  MutexLock lock(&mutex_);
  Answer& answer = answers_[node];
  answer.asking = false;
  answer.concluded = true;
  answer.failed = !ok;
  if (!ok) return;
  answer.of = answer.asked_at;
  answer.report = DecodeReport(response, answer.asked_at);
}

MarginPoll::Heard MarginPoll::Collect(const std::vector<NodeId>& wanted) const {
  Heard heard;
  const MonoTime now = clock_.Now();
  MutexLock lock(&mutex_);
  for (const NodeId& node : wanted) {
    const auto found = answers_.find(node);
    if (found == answers_.end() || !found->second.concluded) {
      heard.complete = false;
      continue;
    }
    const Answer& answer = found->second;
    heard.reached[node] = answer.failed ? std::nullopt : std::make_optional(answer.of);
    if (answer.report.has_value() && now - answer.of <= kAnswerAgeMax) {
      heard.reports[node] = *answer.report;
    }
  }
  return heard;
}

}  // namespace quorum::transport
