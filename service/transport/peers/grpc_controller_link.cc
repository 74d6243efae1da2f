#include "service/transport/peers/grpc_controller_link.h"

#include <algorithm>

#include "quorum/v1/log.pb.h"
#include "quorum/v1/node.pb.h"
#include "quorum/v1/observer.pb.h"
#include "service/transport/peers/controller_codec.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {
namespace {

std::optional<Offset> ConfirmedOffset(const v1::ListOffsetsResponse& response) {
  if (response.topics_size() != 1 || response.topics(0).partitions_size() != 1) return std::nullopt;
  const v1::ListOffsetsResponse::Partition& answer = response.topics(0).partitions(0);
  if (answer.has_error() || answer.stale() || !answer.has_latest_offset()) return std::nullopt;
  const Offset latest(answer.latest_offset());
  if (latest < Offset(0) || latest >= kOffsetLimit) return std::nullopt;
  return latest;
}

}  // namespace

void GrpcControllerLink::AskController(
    const ReplicaKey& leader, const controller::NodeRequest& asked, Duration timeout,
    std::function<void(std::optional<controller::ControllerResult>)> done) {
  v1::RegisterBrokerRequest request = EncodeNodeRequest(asked);
  v1::Envelope* envelope = request.mutable_envelope();
  envelope->set_cluster_id(self_.cluster_id);
  if (self_.founding != nullptr && self_.founding->id() != 0) {
    envelope->set_founding(self_.founding->id());
  }
  EncodeIdentity({leader, std::nullopt}, envelope->mutable_to());
  StartUnary<v1::RegisterBrokerResponse>(
      calls_, ChannelOf(parts_.channels.Find(leader, ChannelUse::kControl)), std::move(request),
      timeout,
      [done = std::move(done)](const grpc::Status& status,
                               const v1::RegisterBrokerResponse& response) {
        done(status.ok() ? std::optional(DecodeResult(response)) : std::nullopt);
      });
}

void GrpcControllerLink::ConfirmCatalog(const ReplicaKey& leader, Duration timeout,
                                        std::function<void(std::optional<Offset>)> done) {
  v1::ListOffsetsRequest request;
  request.set_cluster_id(self_.cluster_id);
  request.set_linearizable(true);
  request.set_no_forward(true);
  v1::ListOffsetsRequest::Topic* topic = request.add_topics();
  topic->set_topic("__metadata");
  topic->add_partitions(kMetadataPartition.index);
  StartUnary<v1::ListOffsetsResponse>(
      calls_, ChannelOf(parts_.channels.Find(leader, ChannelUse::kControl)), std::move(request),
      timeout,
      [done = std::move(done)](const grpc::Status& status,
                               const v1::ListOffsetsResponse& response) {
        done(status.ok() ? ConfirmedOffset(response) : std::nullopt);
      });
}

void GrpcControllerLink::Report(const ReplicaKey& to, const controller::NodeReport& report,
                                Duration timeout) {
  StartUnary<v1::ReportPlansResponse>(calls_,
                                      ChannelOf(parts_.channels.Find(to.id, ChannelUse::kControl)),
                                      EncodeNodeReport(self_.cluster_id, report), timeout,
                                      [](const grpc::Status&, const v1::ReportPlansResponse&) {});
}

void GrpcControllerLink::OnNode(const controller::NodeView& node) {
  if (node.endpoints.empty()) return;
  // The listener for nodes is preferred. A node without one uses the same listener for all callers.
  const auto own = std::find_if(node.endpoints.begin(), node.endpoints.end(),
                                [](const auto& endpoint) { return endpoint.listener == "peer"; });
  const controller::NodeEndpoint& endpoint =
      own == node.endpoints.end() ? node.endpoints.front() : *own;
  parts_.addresses.LearnRegistered({node.key, node.incarnation, endpoint.address});
}

}  // namespace quorum::transport
