// `quorumctl node drain`.

#include <cstdint>
#include <string>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/disk_space.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/cluster/moves.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kNodeHelp[] = R"(Stop nodes safely, or take them out of the cluster.

Examples:
  quorumctl node drain 4 --wait
  quorumctl node remove 4)";

constexpr char kNodeDrainHelp[] = R"(Move all replicas and leaders off a node.

Examples:
  quorumctl node drain 4 --wait
  quorumctl node drain 3 --reduce --wait --timeout=1h
  quorumctl node drain 4 --cancel

Before a node stops:
  - Keep the node running until it is drained; then it may stop permanently.
  - The drain is refused if the other nodes cannot hold its replicas, unless --reduce allows a
    lower replication factor.

Waiting and cancelling:
  - --wait has no limit unless --timeout is given. After a timeout the exit code is 6, and the
    drain continues.
  - The command is idempotent.
  - --cancel calls a drain off, but the moves that have begun go on.)";

struct NodeDrain : Command {
  NodeId id;
  bool wait = false;
  bool reduce = false;
  bool cancel = false;
  bool force = false;

  void Declare(Options& options) override {
    options.Node("NODE", &id, "The node's id").Required();
    options.Flag("--wait", &wait, "Wait until the node has no replica left").Excludes("--cancel");
    options.Flag("--reduce", &reduce, "Drop replicas that fit no other node").Excludes("--cancel");
    options.Flag("--cancel", &cancel, "Let the node receive replicas again");
    options.Flag("--force", &force, "Skip the check of the other nodes' disk space");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }
  ExitCode Run(Session& session) override;
};

using Node = ClusterDescription::Node;

ExitCode TellDrain(const Node& node, const Session& session) {
  return session.Done({{"nodeId", node.node_id()},
                       {"draining", node.draining()},
                       {"drained", node.drained()},
                       {"replicaCount", node.replica_count()}},
                      node.draining()
                          ? DrainLine(node)
                          : absl::StrCat("node ", node.node_id(), " is no longer draining"));
}

Standing LookAtDrain(NodeId id, const std::string& what, const Session& session) {
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok()) return AfterFailedLook(what, cluster.error(), session);
  // Another node's copy of the metadata log may be older than the drain.
  if (!IsFromController(cluster.value())) return {{}, "the controller is unreachable"};
  const auto& nodes = cluster.value().nodes();
  const auto node = absl::c_find_if(nodes, [id](auto& one) { return one.node_id() == id.value(); });
  if (node == nodes.end() || !node->draining()) {
    return {session.Abort(ExitCode::kFailed, what,
                          node == nodes.end() ? "the node was removed during the drain"
                                              : "another command cancelled the drain",
                          "see the current state: quorumctl cluster describe")};
  }
  if (!node->drained()) return {{}, DrainLine(*node), {}, node->replica_count()};
  return {TellDrain(*node, session)};
}

ExitCode NodeDrain::Run(Session& session) {
  const std::string what = absl::StrCat("drain node ", id.value());
  if (!cancel && !force) {
    const auto moved = ReplicasLeaving({id.value()}, session);
    if (const auto refusal = RefuseLackOfSpace(what, moved, session)) return *refusal;
  }
  const Drain moving = reduce ? Drain::kMoveOrReduce : Drain::kMove;
  const Result<uint32_t> left =
      session.admin.DrainNode(id, cancel ? Drain::kCancel : moving, session.Call());
  if (!left.ok() && left.error().reason == v1::ERROR_REASON_NOT_ENOUGH_NODES) {
    return session.Report(what, left.error(), ExitCode::kRefused, "",
                          "add a node, or lower the replication factor with --reduce");
  }
  if (!left.ok()) {
    return session.Fail(CallKind::kChange, what, left.error(), "quorumctl cluster describe");
  }
  if (wait) {
    return AwaitChange(session, what, session.wait_limit,
                       [&] { return LookAtDrain(id, what, session); });
  }
  Node node;
  node.set_node_id(id.value());
  node.set_draining(!cancel);
  node.set_drained(!cancel && left.value() == 0);
  node.set_replica_count(left.value());
  return TellDrain(node, session);
}

const VerbGroup kNodeGroup("node", kNodeHelp, "drain remove prepare-stop");
const Verb<NodeDrain> kNodeDrain("node drain", kNodeDrainHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
