#include "service/transport/peers/node_service.h"

#include "service/transport/common/call_error.h"
#include "service/transport/peers/plan_report_codec.h"

namespace quorum::transport {

grpc::ServerUnaryReactor* NodeService::DescribeVoterMargin(
    grpc::CallbackServerContext* context, const v1::DescribeVoterMarginRequest* request,
    v1::DescribeVoterMarginResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (!request->cluster_id().empty() && request->cluster_id() != cluster_id_) {
    reactor->Finish(OtherCluster(cluster_id_).ToGrpc());
  } else if (!margins_.Answer(*request, response)) {
    reactor->Finish(grpc::Status(grpc::StatusCode::UNAVAILABLE,
                                 "the node has just started and has not counted its partitions "
                                 "yet: ask again"));
  } else {
    response->set_node_id(self_.value());
    reactor->Finish(grpc::Status::OK);
  }
  return reactor;
}

grpc::ServerUnaryReactor* NodeService::ReportPlans(grpc::CallbackServerContext* context,
                                                   const v1::ReportPlansRequest* request,
                                                   v1::ReportPlansResponse*) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  const auto reports = DecodeNodeReports(*request);
  if (request->cluster_id() != cluster_id_) {
    reactor->Finish(OtherCluster(cluster_id_).ToGrpc());
  } else if (!reports.ok()) {
    reactor->Finish(
        grpc::Status(grpc::StatusCode::INVALID_ARGUMENT, std::string(reports.status().message())));
  } else {
    for (const controller::NodeReport& report : *reports) controller_.TakeReport(report);
    reactor->Finish(grpc::Status::OK);
  }
  return reactor;
}

}  // namespace quorum::transport
