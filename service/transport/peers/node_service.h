// NodeService answers questions of other nodes about this node, and takes their reports about plans
// (proto/quorum/v1/node.proto).
//
// Thread: gRPC's.

#pragma once

#include <string>
#include <utility>

#include "base/ids.h"
#include "quorum/v1/node.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/rpc/dispatch/service.h"
#include "service/transport/peers/margin_report.h"

namespace quorum::transport {

class NodeService : public Service {
 public:
  // `margins` and `controller` must outlive the gRPC server.
  NodeService(std::string cluster_id, NodeId self, VoterMarginBoard& margins,
              controller::ControllerApi& controller)
      : Service("quorum.v1.NodeService"),
        cluster_id_(std::move(cluster_id)),
        self_(self),
        margins_(margins),
        controller_(controller) {
    AddUnary("DescribeVoterMargin", this, &NodeService::DescribeVoterMargin);
    AddUnary("ReportPlans", this, &NodeService::ReportPlans);
  }

 private:
  // Fails with UNAVAILABLE until this node has counted its partitions for the first time.
  void DescribeVoterMargin(
      const ServedCall<v1::DescribeVoterMarginRequest, v1::DescribeVoterMarginResponse>& call);
  void ReportPlans(const ServedCall<v1::ReportPlansRequest, v1::ReportPlansResponse>& call);

  const std::string cluster_id_;
  const NodeId self_;
  VoterMarginBoard& margins_;
  controller::ControllerApi& controller_;
};

}  // namespace quorum::transport
