// `quorumctl cluster resize`. Each round compares the cluster with the wanted size and makes the
// changes that are missing, so a change with an unknown outcome needs no care of its own.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/cli/disk_space.h"
#include "client/quorumctl/cli/sockets.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/cluster/moves.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kClusterResizeHelp[] = R"(Keep all replicas on the nodes 1 to SIZE.

Examples:
  quorumctl cluster resize 3 --wait
  quorumctl cluster resize 5 --if-running

What changes:
  - The command drains the nodes above SIZE, and cancels the drains of the others. It never
    starts, stops or removes a node, so a drained node can return with its disk.
  - The resize is refused if a topic's replication factor exceeds the number of remaining nodes.
  - The command lowers the replication factor of the metadata log by itself.

Waiting and repeating:
  - --wait has no limit unless --timeout is given. After a timeout the exit code is 6, and the
    drains continue.
  - The command is idempotent. With nothing to do, it needs no cluster controller. With
    --if-running, it also succeeds if every --bootstrap address is unresolvable or refuses
    connections.)";

struct ClusterResize : Command {
  int32_t size = 0;
  bool wait = false;
  bool if_running = false;
  bool force = false;

  void Declare(Options& options) override {
    options.Node("SIZE", &size, "The highest node id that stays").Required();
    options.Flag("--wait", &wait, "Wait until the higher nodes are drained");
    options.Flag("--if-running", &if_running, "Succeed if no node runs at --bootstrap");
    options.Flag("--force", &force, "Skip the check of the remaining nodes' disk space");
  }
  // A hook of the chart may run before the certificates exist.
  bool RunsWithoutCredentials(const std::vector<std::string>& bootstrap) const override {
    return if_running && NothingListensAt(bootstrap);
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }
  ExitCode Run(Session& session) override;
};

constexpr size_t kOversizedNamedMax = 10;

// Lists of node ids.
struct ResizePlan {
  // The nodes up to the size. Those in `undrain` are still marked as draining.
  std::vector<int32_t> staying;
  std::vector<int32_t> undrain;
  // The nodes above the size. Those in `drain` are not marked yet.
  std::vector<int32_t> leaving;
  std::vector<int32_t> drain;
  // The replicas that the leaving nodes still hold, for people. Empty if all are drained.
  std::string left;
  // The racks that only the nodes in `drain` have, and how many others there are.
  std::set<std::string> lost_racks;
  size_t racks_left = 0;

  bool changes() const { return !undrain.empty() || !drain.empty(); }
};

ResizePlan PlanResize(const ClusterDescription& cluster, int32_t size) {
  ResizePlan plan;
  for (ClusterDescription::Node node : cluster.nodes()) {
    if (node.node_id() <= size) {
      plan.staying.push_back(node.node_id());
      if (node.draining()) plan.undrain.push_back(node.node_id());
      continue;
    }
    plan.leaving.push_back(node.node_id());
    if (!node.draining()) plan.drain.push_back(node.node_id());
    if (node.drained()) continue;
    node.set_draining(true);
    absl::StrAppend(&plan.left, plan.left.empty() ? "" : "; ", DrainLine(node));
  }
  std::set<std::string> kept;
  for (const ClusterDescription::Node& node : cluster.nodes()) {
    if (node.node_id() <= size) {
      // A node without a rack counts as a rack of its own.
      if (node.rack().empty() || kept.insert(node.rack()).second) ++plan.racks_left;
    } else if (!node.draining() && !node.rack().empty()) {
      plan.lost_racks.insert(node.rack());
    }
  }
  for (const std::string& rack : kept) plan.lost_racks.erase(rack);
  return plan;
}

class Resizing {
 public:
  Resizing(const ClusterResize& command, const Session& session)
      : command_(command),
        what_(absl::StrCat("resize cluster to ", command.size)),
        session_(session),
        waiting_(session, command.wait ? session.wait_limit : session.timeout) {}

  ExitCode Run() {
    for (;;) {
      const Standing step = Round();
      if (step.end.has_value()) return *step.end;
      // --wait has no limit of its own, but a wrong address must not be tried without an end.
      const bool hopeless = !answered_ && waiting_.elapsed() >= session_.timeout;
      if (!hopeless && waiting_.Pause(step.why)) continue;
      session_.Explain(
          absl::StrCat(what_, begun_ ? kStillInProgress : ": timed out, nothing was changed"),
          step.error,
          answered_ ? kSeeReassignments : "check --bootstrap, and that the nodes are up", step.why);
      return begun_ ? ExitCode::kUnknown : ExitCode::kUnreachable;
    }
  }

 private:
  Standing Round() {
    if (command_.if_running && !answered_ && NothingListensAt(session_.options.bootstrap)) {
      return {session_.Done(
          {{"size", command_.size}, {"running", false}},
          absl::StrCat("no node runs at ", absl::StrJoin(session_.options.bootstrap, ","),
                       ", so there is nothing to resize"))};
    }
    const Result<ClusterDescription> cluster = Describe();
    if (!cluster.ok()) return Failed(CallKind::kRead, cluster.error());
    answered_ = true;
    const ResizePlan plan = PlanResize(cluster.value(), command_.size);
    const bool current = IsFromController(cluster.value());
    const bool reached = !plan.changes() && (plan.left.empty() || !command_.wait);
    // A cluster without a controller must not block the upgrade that repairs it.
    if (reached && (current || !begun_)) {
      if (!current) session_.Warn("the controller is unreachable, so this view may be stale");
      return Done(plan);
    }
    if (!current) return {{}, "the controller is unreachable"};
    if (plan.changes()) return Change(plan);
    begun_ = true;
    return {{}, plan.left};
  }

  // A node with a new disk knows no other node until it has read the metadata log. Its answer must
  // not pass for a cluster with nothing to drain, so all addresses are asked without a controller.
  Result<ClusterDescription> Describe() const {
    Result<ClusterDescription> best = session_.admin.DescribeCluster(waiting_.Call());
    if (best.ok() && IsFromController(best.value())) return best;
    if (!best.ok() && IsDenial(best.error())) return best;
    for (const std::string& name : session_.options.bootstrap) {
      for (const std::string& address : OpenAddresses(name)) {
        ClientOptions options = session_.OptionsFor(address);
        auto& credentials = options.credentials;
        if (credentials != nullptr) credentials = credentials->ForHost(HostAndPort(name).first);
        const QuorumClient client(options);
        Result<ClusterDescription> other = Admin(client).DescribeCluster(waiting_.Call());
        if (!other.ok()) continue;
        if (IsFromController(other.value())) return other;
        if (!best.ok() || other.value().nodes_size() > best.value().nodes_size()) best = other;
      }
    }
    return best;
  }

  Standing Change(const ResizePlan& plan) {
    Drain drain = Drain::kMove;
    if (!plan.drain.empty()) {
      if (std::optional<Standing> refusal = CheckCapacity(plan, &drain)) return *refusal;
    }
    // The check does not count the space of nodes that still drain.
    if (!command_.force && !begun_ && plan.undrain.empty()) {
      const auto moved = ReplicasLeaving({plan.leaving.begin(), plan.leaving.end()}, session_);
      if (const auto refusal = RefuseLackOfSpace(what_, moved, session_)) return {refusal};
    }
    if (!plan.lost_racks.empty() && !begun_) {
      session_.Warn(absl::StrCat(
          "no node remains in rack ", absl::StrJoin(plan.lost_racks, ", "),
          plan.racks_left < 3 ? ", so the loss of one rack can then stop partitions" : "",
          "; a resize to the former size cancels the drains"));
    }
    // These come first, because the replicas of the leaving nodes may need these nodes.
    for (const int32_t node : plan.undrain) {
      if (auto error = Mark(node, Drain::kCancel)) return Failed(CallKind::kChange, *error);
    }
    if (!plan.drain.empty()) {
      // The call also marks all higher nodes.
      const int32_t lowest = *std::min_element(plan.drain.begin(), plan.drain.end());
      if (auto error = Mark(lowest, drain)) return Failed(CallKind::kChange, *error);
    }
    return {{}, plan.left.empty() ? "the controller has not confirmed the change yet" : plan.left};
  }

  // The metadata log has as many voters as the cluster allows, so it may shrink. No topic may.
  std::optional<Standing> CheckCapacity(const ResizePlan& plan, Drain* drain) const {
    if (plan.staying.empty()) {
      return Refuse(absl::StrCat("no node has an id up to ", command_.size),
                    "see the nodes: quorumctl cluster describe");
    }
    const auto topics = session_.admin.ListTopics(/*internal=*/true, waiting_.Call());
    if (!topics.ok()) return Failed(CallKind::kRead, topics.error());
    std::vector<std::string> oversized;
    for (const Topic& listed : topics.value()) {
      const Result<Topic> topic = session_.admin.DescribeTopic(listed.name(), waiting_.Call());
      if (!topic.ok() && topic.error().code == google::rpc::NOT_FOUND) continue;
      if (!topic.ok()) return Failed(CallKind::kRead, topic.error());
      // The assignments count, because `quorum alter` changes the number of replicas.
      int replicas = 0;
      for (const Topic::Partition& partition : topic.value().partitions()) {
        replicas = std::max(replicas, partition.replicas_size());
      }
      if (replicas <= static_cast<int>(plan.staying.size())) continue;
      if (listed.internal()) {
        *drain = Drain::kMoveOrReduce;
      } else if (oversized.size() < kOversizedNamedMax) {
        oversized.push_back(
            absl::StrCat("topic ", listed.name(), " has replication factor ", replicas));
      }
    }
    if (oversized.empty()) return std::nullopt;
    return Refuse(absl::StrCat(absl::StrJoin(oversized, ", "), ", but the remaining nodes are ",
                               absl::StrJoin(plan.staying, ",")),
                  "keep more nodes, or lower it with quorumctl quorum alter TOPIC --nodes");
  }

  std::optional<Error> Mark(int32_t node, Drain drain) {
    const Result<uint32_t> left =
        drain == Drain::kCancel
            ? session_.admin.DrainNode(NodeId(node), drain, waiting_.Call())
            : session_.admin.DrainNodesFrom(NodeId(node), drain, waiting_.Call());
    begun_ = begun_ || left.ok() || MayHaveHappened(left.error());
    if (!left.ok()) return left.error();
    return std::nullopt;
  }

  Standing Refuse(const std::string& why, const std::string& advice) const {
    session_.Explain(what_ + (begun_ ? ": partially applied" : ": refused, nothing was changed"),
                     why, advice);
    return {begun_ ? ExitCode::kFailed : ExitCode::kRefused};
  }

  Standing Failed(CallKind kind, const Error& error) const {
    if (IsTransient(error)) return {{}, WhyLine(error), error};
    const std::string look = "quorumctl cluster describe";
    if (!begun_) return {session_.Fail(kind, what_, error, look)};
    session_.Explain(what_ + ": partially applied", error, Advice(error, ExitCode::kFailed, look));
    return {ExitCode::kFailed};
  }

  Standing Done(const ResizePlan& plan) const {
    std::string text = plan.staying.empty() ? "no node has joined the cluster yet"
                                            : "active nodes: " + absl::StrJoin(plan.staying, ",");
    if (!plan.leaving.empty()) {
      absl::StrAppend(&text, plan.left.empty() ? "; drained, and may stop: " : "; draining: ",
                      absl::StrJoin(plan.leaving, ","));
    }
    return {session_.Done({{"size", command_.size},
                           {"running", true},
                           {"activeNodeIds", plan.staying},
                           {"leavingNodeIds", plan.leaving},
                           {"drained", plan.left.empty()}},
                          text)};
  }

  const ClusterResize& command_;
  const std::string what_;
  const Session& session_;
  Waiting waiting_;
  // True once a node has described the cluster.
  bool answered_ = false;
  // True once a change may have been made, or a drain was seen running.
  bool begun_ = false;
};

ExitCode ClusterResize::Run(Session& session) { return Resizing(*this, session).Run(); }

const Verb<ClusterResize> kClusterResize("cluster resize", kClusterResizeHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
