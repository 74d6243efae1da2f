#include "service/transport/peers/margin_poll.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "service/transport/common/unary_client.h"

namespace quorum::transport {
namespace {

constexpr Duration kPollTimeout = std::chrono::seconds(2);

}  // namespace

void MarginPoll::Ask(const std::vector<NodeId>& nodes) {
  std::vector<NodeId> free;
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
      free.push_back(node);
    }
  }
  for (const NodeId& node : free) {
    v1::DescribeVoterMarginRequest request;
    request.set_cluster_id(cluster_id_);
    StartUnary<v1::DescribeVoterMarginRequest, v1::DescribeVoterMarginResponse>(
        calls_, channels_.Get(node, ChannelUse::kControl),
        "/quorum.v1.NodeService/DescribeVoterMargin", std::move(request), kPollTimeout,
        [this, node](const grpc::Status& status, const v1::DescribeVoterMarginResponse& response) {
          OnAnswer(node, status.ok(), response);
        });
  }
}

void MarginPoll::OnAnswer(NodeId node, bool ok, const v1::DescribeVoterMarginResponse& response) {
  MutexLock lock(&mutex_);
  Answer& answer = answers_[node];
  answer.asking = false;
  answer.concluded = true;
  // The address may belong to another node by now.
  if (!ok || response.node_id() != node.value()) return;
  answer.given = true;
  answer.of = answer.asked_at;
  answer.margin = Decode(response);
}

MarginPoll::Heard MarginPoll::Sum(const std::vector<NodeId>& wanted) const {
  Heard heard;
  const MonoTime now = clock_.Now();
  MutexLock lock(&mutex_);
  for (const auto& [node, answer] : answers_) {
    if (!answer.given || now - answer.of > kAnswerAgeMax) continue;
    heard.margin.Add(answer.margin);
    heard.nodes.push_back(node);
  }
  for (const NodeId& node : wanted) {
    const auto found = answers_.find(node);
    if (found == answers_.end() || !found->second.concluded) heard.complete = false;
  }
  return heard;
}

}  // namespace quorum::transport
