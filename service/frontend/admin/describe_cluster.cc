// DescribeCluster describes the cluster as the controller sees it, because only the controller
// knows which nodes are alive. If the call may not be forwarded, or if the controller does not
// answer soon, it describes the cluster from this node's own catalog.

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/routing/forward_call.h"
#include "service/rpc/endpoint_codec.h"

namespace quorum::frontend {
namespace {

using ClusterCall = ClientCall<v1::DescribeClusterRequest, v1::DescribeClusterResponse>;

// A controller that does not answer within this time is probably gone.
constexpr Duration kForwardTimeout = std::chrono::milliseconds(500);

void EncodeNode(const controller::NodeView& view, v1::DescribeClusterResponse::Node* node) {
  node->set_node_id(view.key.id.value());
  node->set_directory_id(view.key.directory.ToString());
  node->set_incarnation(view.incarnation.value());
  for (const controller::NodeEndpoint& endpoint : view.endpoints) {
    EncodeEndpoint(endpoint, node->add_endpoints());
  }
  if (view.live.has_value()) node->set_live(*view.live);
  node->set_software_version(view.software_version);
  node->set_format_level_max(view.format_level);
  node->set_rack(view.rack);
  node->set_draining(view.draining);
  node->set_drained(view.drained());
  node->set_replica_count(view.replicas + view.leaving_replicas);
  node->set_leaving_replica_count(view.leaving_replicas);
  node->set_hold_reason(view.hold);
}

void DescribeHere(const ClusterCall& call) {
  const ClientParts& parts = call.parts;
  v1::DescribeClusterResponse* response = call.response;
  response->set_cluster_id(parts.self.cluster_id);
  response->set_node_id(parts.self.self.id.value());
  const shard::LeaderHint hint = parts.hints.Find(kMetadataPartition);
  if (hint.leader.has_value()) response->set_controller_id(hint.leader->id.value());
  if (hint.epoch > Epoch(0)) response->set_controller_epoch(hint.epoch.value());
  for (const controller::NodeView& view : parts.catalog.Nodes()) {
    EncodeNode(view, response->add_nodes());
  }
  response->set_lane_count(parts.self.lane_count);
  response->set_format_level(parts.catalog.FormatLevel());
  const uint32_t founding = parts.catalog.FoundingNumber();
  if (founding != 0) response->set_founding_number(founding);
  const controller::CatalogCounts counts = parts.catalog.Counts();
  response->set_topic_count(counts.topics);
  response->set_partition_count(counts.partitions);
  response->set_moving_partition_count(counts.moving);
  call.Finish(grpc::Status::OK);
}

}  // namespace

void ServeDescribeCluster(const ClusterCall& call) {
  ClientParts& parts = call.parts;
  const shard::LeaderHint hint = parts.hints.Find(kMetadataPartition);
  const bool elsewhere = hint.leader.has_value() && hint.leader->id != parts.self.self.id;
  const Duration left =
      std::min<Duration>(call.options.deadline - parts.clock.Now(), kForwardTimeout);
  const std::shared_ptr<PeerChannel> channel =
      call.options.may_forward && elsewhere
          ? parts.peers.Find(hint.leader->id, ChannelUse::kForward)
          : nullptr;
  if (channel == nullptr || left <= Duration::zero()) return DescribeHere(call);
  ForwardCall<v1::DescribeClusterResponse>(
      parts, call.options.caller.get(), *channel, v1::DescribeClusterRequest(),
      parts.clock.Now() + left,
      [call](const grpc::Status& status, v1::DescribeClusterResponse theirs) {
        status.ok() ? call.Reply()(status, std::move(theirs)) : DescribeHere(call);
      });
}

}  // namespace quorum::frontend
