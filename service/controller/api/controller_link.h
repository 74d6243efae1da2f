// ControllerLink: connects the controller of a node with the controller of the cluster, and reports
// events to the rest of this node. It is implemented over gRPC in production, and by the simulated
// network in tests/sim.
//
// Thread: called on the controller's thread; never blocks. `done` runs on any thread, exactly once,
// and must return at once.

#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/time.h"
#include "service/controller/api/catalog_api.h"

namespace quorum::controller {

class ControllerLink {
 public:
  virtual ~ControllerLink() = default;

  // Hands `request` to ControllerApi::ServeNode of `leader`. `done` gets no result if there is no
  // answer within `timeout`.
  virtual void AskController(const ReplicaKey& leader, const NodeRequest& request, Duration timeout,
                             std::function<void(std::optional<ControllerResult>)> done) = 0;

  // Asks `leader`, which is another node, for the high watermark of `__metadata` by a linearizable
  // DescribeCall. `done` gets no offset after any error, or without an answer within `timeout`.
  virtual void ConfirmCatalog(const ReplicaKey& leader, Duration timeout,
                              std::function<void(std::optional<Offset>)> done) = 0;

  // Hands `report` to ControllerApi::TakeReport of `to`, which is another node. The report may be
  // lost, and is given up after `timeout`.
  virtual void Report(const ReplicaKey& to, const NodeReport& report, Duration timeout) = 0;

  // A node has registered, with these addresses.
  virtual void OnNode(const NodeView& node) = 0;

  // The catalog has retired this directory, so its addresses are of no use. May be repeated.
  virtual void OnRetired(const ReplicaKey& /*key*/) {}

  // The controller refuses to register this node. The node keeps asking, because the reason may
  // pass; for example, another directory of its node id may end. Called once for each new reason.
  virtual void OnRegistrationRefused(const std::string& reason) = 0;

  // This node cannot read a record of the catalog. It stops acting on the catalog, and hands over
  // `__metadata` if it leads it. `reason` is for people.
  virtual void OnCatalogFailure(const std::string& reason) = 0;

  // This process must end (exit 3). A newer start of its directory is registered, or the
  // cluster has another number of lanes or a higher format level than this node. With `for_good`
  // the catalog has refused the directory itself, which must never be started again.
  virtual void OnFenced(const std::string& reason, bool for_good) = 0;
};

}  // namespace quorum::controller
