#include "service/transport/admin/node_changes.h"

#include <utility>

#include "service/base/format_level.h"
#include "service/controller/api/catalog_api.h"
#include "service/transport/common/call_error.h"
#include "service/transport/routing/catalog_change.h"

namespace quorum::transport {
namespace {

grpc::Status NoNodeId() {
  return InvalidField("node_id", "is required, and must be in [1, 2^31)").ToGrpc();
}

}  // namespace

void DrainNode(ClientParts& parts, const v1::DrainNodeRequest& request, const CallOptions& options,
               std::function<void(const grpc::Status&, v1::DrainNodeResponse)> done) {
  using Kind = controller::DrainRequest::Kind;
  if (request.node_id() < 1) return done(NoNodeId(), {});
  if (request.cancel() && request.reduce()) {
    return done(InvalidField("reduce", "cannot stand together with cancel").ToGrpc(), {});
  }
  controller::DrainRequest drain{NodeId(request.node_id()), Kind::kMove, options.deadline};
  if (request.reduce()) drain.kind = Kind::kMoveOrReduce;
  if (request.cancel()) drain.kind = Kind::kCancel;

  using Change = CatalogChange<v1::DrainNodeRequest, v1::DrainNodeResponse>;
  Change::Steps steps;
  steps.method = "/quorum.v1.AdminService/DrainNode";
  steps.level = kLevelOfVoterChanges;
  steps.ask = [&parts, drain](controller::ControllerDone answered) {
    parts.controller.DrainNode(drain, std::move(answered));
  };
  steps.encode = [](const controller::ControllerResult& result, v1::DrainNodeResponse* made) {
    made->set_replica_count(result.replicas_left);
  };
  steps.done = std::move(done);
  Change::Run(parts, request, options, std::move(steps));
}

void RemoveNode(ClientParts& parts, const v1::RemoveNodeRequest& request,
                const CallOptions& options,
                std::function<void(const grpc::Status&, v1::RemoveNodeResponse)> done) {
  if (request.node_id() < 1) return done(NoNodeId(), {});
  const controller::RemovalRequest removal{NodeId(request.node_id()), request.lost(),
                                           options.deadline};
  using Change = CatalogChange<v1::RemoveNodeRequest, v1::RemoveNodeResponse>;
  Change::Steps steps;
  steps.method = "/quorum.v1.AdminService/RemoveNode";
  steps.level = kLevelOfVoterChanges;
  steps.ask = [&parts, removal](controller::ControllerDone answered) {
    parts.controller.RemoveNode(removal, std::move(answered));
  };
  steps.encode = [](const controller::ControllerResult&, v1::RemoveNodeResponse*) {};
  steps.done = std::move(done);
  Change::Run(parts, request, options, std::move(steps));
}

}  // namespace quorum::transport
