// The verbs `node drain` and `node remove`.

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cluster/moves.h"
#include "client/quorumctl/cli/verbs.h"

namespace quorum::client::quorumctl {
namespace {

using Node = ClusterDescription::Node;

void TellDrain(const Node& node, const Session& session) {
  session.Tell({{"nodeId", node.node_id()},
                {"draining", node.draining()},
                {"drained", node.drained()},
                {"replicaCount", node.replica_count()}},
               node.draining() ? DrainLine(node)
                               : absl::StrCat("node ", node.node_id(), " is no longer draining"));
}

Standing LookAtDrain(NodeId id, const std::string& what, const Session& session) {
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok()) return AfterFailedLook(what, cluster.error(), session);
  const auto& nodes = cluster.value().nodes();
  // The catalog of another node may be older than the drain. Only the controller says `live`.
  if (std::none_of(nodes.begin(), nodes.end(), [](const Node& node) { return node.has_live(); })) {
    return {{}, {}, "the controller does not answer"};
  }
  const auto node = std::find_if(nodes.begin(), nodes.end(),
                                 [id](const Node& one) { return one.node_id() == id.value(); });
  if (node == nodes.end() || !node->draining()) {
    session.Explain(
        absl::StrCat(what, ": failed"),
        node == nodes.end() ? "somebody has removed the node" : "somebody has cancelled the drain",
        "see the current state: quorumctl cluster describe");
    return {ExitCode::kFailed};
  }
  if (!node->drained()) return {{}, node->replica_count(), DrainLine(*node)};
  TellDrain(*node, session);
  return {ExitCode::kDone};
}

}  // namespace

ExitCode RunVerb(const NodeDrain& command, Session& session) {
  const std::string what = absl::StrCat("drain node ", command.node.value());
  const Drain moving = command.reduce ? Drain::kMoveOrReduce : Drain::kMove;
  const Result<uint32_t> left = session.admin.DrainNode(
      command.node, command.cancel ? Drain::kCancel : moving, session.Call());
  if (!left.ok() && left.error().reason == v1::ERROR_REASON_NOT_ENOUGH_NODES) {
    session.Explain(absl::StrCat(what, ": refused, nothing was changed"), WhyLine(left.error()),
                    "add a node, or accept fewer replicas with --reduce");
    return ExitCode::kRefused;
  }
  if (!left.ok()) {
    return session.Fail(CallKind::kChange, what, left.error(), "quorumctl cluster describe");
  }
  if (command.wait) {
    return AwaitChange(session, what, session.wait_limit,
                       [&] { return LookAtDrain(command.node, what, session); });
  }
  Node node;
  node.set_node_id(command.node.value());
  node.set_draining(!command.cancel);
  node.set_drained(!command.cancel && left.value() == 0);
  node.set_replica_count(left.value());
  TellDrain(node, session);
  return ExitCode::kDone;
}

ExitCode RunVerb(const NodeRemove& command, Session& session) {
  const int32_t id = command.node.value();
  const auto result = session.admin.RemoveNode(command.node, command.lost, session.Call());
  if (!result.ok()) {
    return session.Fail(CallKind::kChange, absl::StrCat("remove node ", id), result.error(),
                        "quorumctl cluster describe");
  }
  session.Tell({{"nodeId", id}, {"removed", true}}, absl::StrCat("removed node ", id));
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
