#include "service/transport/admin/node_changes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "service/base/format_level.h"
#include "service/controller/api/catalog_api.h"
#include "service/transport/common/call_error.h"
#include "service/transport/routing/catalog_change.h"
#include "service/transport/routing/partition_lookup.h"

namespace quorum::transport {
namespace {

grpc::Status NoNodeId() {
  return InvalidField("node_id", "is required, and must be in [1, 2^31)").ToGrpc();
}

bool IsDraining(const controller::CatalogView& catalog, NodeId node) {
  const std::vector<controller::NodeView> nodes = catalog.Nodes();
  return std::any_of(nodes.begin(), nodes.end(), [node](const controller::NodeView& view) {
    return view.key.id == node && view.draining;
  });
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
  steps.may_repeat = true;
  steps.level = kLevelOfVoterChanges;
  steps.ask = [&parts, drain](controller::ControllerDone answered) {
    parts.controller.DrainNode(drain, std::move(answered));
  };
  steps.shown = [&parts, drain](const v1::DrainNodeResponse& /*made*/) {
    return IsDraining(parts.catalog, drain.node) == (drain.kind != Kind::kCancel);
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
  steps.shown = [&parts, removal](const v1::RemoveNodeResponse& /*made*/) {
    return !KeyOfNode(parts.catalog, removal.node).has_value();
  };
  steps.encode = [](const controller::ControllerResult&, v1::RemoveNodeResponse*) {};
  steps.done = std::move(done);
  Change::Run(parts, request, options, std::move(steps));
}

}  // namespace quorum::transport
