// DrainNode and RemoveNode: the changes of the catalog that concern a whole node.
#include <utility>

#include "quorum/v1/admin.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/routing/catalog_change.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

CallError NoNodeId() { return InvalidField("node_id", "is required, and must be in [1, 2^31)"); }

}  // namespace

void ServeDrainNode(const ClientCall<v1::DrainNodeRequest, v1::DrainNodeResponse>& call) {
  using Kind = controller::DrainRequest::Kind;
  if (call.request.node_id() < 1) return call.Fail(NoNodeId());
  if (call.request.cancel() && call.request.reduce()) {
    return call.Fail(InvalidField("reduce", "cannot be combined with cancel"));
  }
  if (call.request.cancel() && call.request.with_higher_nodes()) {
    return call.Fail(InvalidField("with_higher_nodes", "cannot be combined with cancel"));
  }
  controller::DrainRequest drain{NodeId(call.request.node_id()), Kind::kMove};
  drain.with_higher_nodes = call.request.with_higher_nodes();
  if (call.request.reduce()) drain.kind = Kind::kMoveOrReduce;
  if (call.request.cancel()) drain.kind = Kind::kCancel;

  ChangeSteps<v1::DrainNodeResponse> steps;
  steps.encode = [](const controller::ControllerResult& result, v1::DrainNodeResponse* made) {
    made->set_replica_count(result.replicas_left);
  };
  ChangeCatalog(call, drain, std::move(steps));
}

void ServeRemoveNode(const ClientCall<v1::RemoveNodeRequest, v1::RemoveNodeResponse>& call) {
  if (call.request.node_id() < 1) return call.Fail(NoNodeId());
  const controller::RemovalRequest removal{NodeId(call.request.node_id()), call.request.lost()};
  ChangeSteps<v1::RemoveNodeResponse> steps;
  ChangeCatalog(call, removal, std::move(steps));
}

}  // namespace quorum::frontend
