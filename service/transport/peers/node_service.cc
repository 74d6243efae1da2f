#include "service/transport/peers/node_service.h"

#include "service/rpc/call_error.h"
#include "service/transport/peers/controller_codec.h"

namespace quorum::transport {

void NodeService::DescribeVoterMargin(
    const ServedCall<v1::DescribeVoterMarginRequest, v1::DescribeVoterMarginResponse>& call) {
  if (!call.request.cluster_id().empty() && call.request.cluster_id() != cluster_id_) {
    call.Fail(OtherCluster(cluster_id_));
  } else if (!margins_.Answer(call.request, call.response)) {
    call.Finish(grpc::Status(grpc::StatusCode::UNAVAILABLE,
                             "the node has just started and has not counted its partitions "
                             "yet: ask again"));
  } else {
    call.response->set_node_id(self_.value());
    call.Finish(grpc::Status::OK);
  }
}

void NodeService::ReportPlans(
    const ServedCall<v1::ReportPlansRequest, v1::ReportPlansResponse>& call) {
  const auto report = DecodeNodeReport(call.request);
  if (call.request.cluster_id() != cluster_id_) {
    call.Fail(OtherCluster(cluster_id_));
  } else if (!report.ok()) {
    call.Finish(
        grpc::Status(grpc::StatusCode::INVALID_ARGUMENT, std::string(report.status().message())));
  } else {
    controller_.TakeReport(*report);
    call.Finish(grpc::Status::OK);
  }
}

}  // namespace quorum::transport
