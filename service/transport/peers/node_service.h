// NodeService answers questions of other nodes about this node, and takes their reports about plans
// (proto/quorum/v1/node.proto).
//
// Thread: gRPC's.

#pragma once

#include <string>
#include <utility>

#include "quorum/v1/node.grpc.pb.h"
#include "service/base/ids.h"
#include "service/controller/api/catalog_api.h"
#include "service/transport/peers/voter_margin.h"

namespace quorum::transport {

class NodeService : public v1::NodeService::CallbackService {
 public:
  // `margins` and `controller` must outlive the gRPC server.
  NodeService(std::string cluster_id, NodeId self, const VoterMarginBoard& margins,
              controller::ControllerApi& controller)
      : cluster_id_(std::move(cluster_id)),
        self_(self),
        margins_(margins),
        controller_(controller) {}

  // Fails with UNAVAILABLE until this node has counted its partitions for the first time.
  grpc::ServerUnaryReactor* DescribeVoterMargin(grpc::CallbackServerContext* context,
                                                const v1::DescribeVoterMarginRequest* request,
                                                v1::DescribeVoterMarginResponse* response) override;
  grpc::ServerUnaryReactor* ReportPlans(grpc::CallbackServerContext* context,
                                        const v1::ReportPlansRequest* request,
                                        v1::ReportPlansResponse* response) override;

 private:
  const std::string cluster_id_;
  const NodeId self_;
  const VoterMarginBoard& margins_;
  controller::ControllerApi& controller_;
};

}  // namespace quorum::transport
