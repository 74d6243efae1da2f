#include "service/transport/peers/margin_poll.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "quorum/v1/node.pb.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {
namespace {

constexpr Duration kPollTimeout = std::chrono::seconds(2);

}  // namespace

void MarginPoll::Ask(const std::set<NodeId>& nodes, const std::set<NodeId>& partners,
                     std::optional<MonoTime> wanted_as_of) {
  std::vector<MarginAnswers::Probe> probes;
  {
    MutexLock lock(&mutex_);
    probes = answers_.Begin(nodes, partners, wanted_as_of, clock_.Now());
  }
  for (const auto& [node, count_again] : probes) AskOne(node, count_again);
}

void MarginPoll::AskOne(NodeId node, bool count_again) {
  v1::DescribeVoterMarginRequest request;
  request.set_cluster_id(cluster_id_);
  request.set_node_id(self_.value());
  request.set_count_again(count_again);
  const std::shared_ptr<PeerRoute> route = channels_.Find(node, ChannelUse::kControl);
  const uint64_t answers = channels_.addresses().Answers(node);
  // Otherwise a node that has just started would count as unreachable while gRPC pauses between two
  // attempts to connect.
  auto context = std::make_shared<grpc::ClientContext>();
  context->set_wait_for_ready(true);
  StartUnary<v1::DescribeVoterMarginResponse>(
      calls_, ChannelOf(route), std::move(request), kPollTimeout,
      [this, node, route, answers](const grpc::Status& status,
                                   const v1::DescribeVoterMarginResponse& response) {
        // The address may belong to another node by now.
        const bool stranger = status.ok() && response.node_id() != node.value();
        if (route != nullptr) channels_.OnDone(node, *route, status, answers);
        if (stranger) channels_.OnMisrouted(node, *route, answers);
        MutexLock lock(&mutex_);
        answers_.End(node, status.ok() && !stranger ? &response : nullptr, clock_.Now());
      },
      std::move(context));
}

MarginPoll::Heard MarginPoll::Collect(const std::set<NodeId>& wanted) const {
  MutexLock lock(&mutex_);
  return answers_.Collect(wanted, clock_.Now());
}

}  // namespace quorum::transport
