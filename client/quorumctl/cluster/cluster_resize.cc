// `quorumctl cluster resize`. Each round compares the cluster with the wanted size and makes the
// changes that are missing, so a change with an unknown outcome needs no care of its own.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/cluster/probes.h"
#include "client/quorumctl/cluster/resize_plan.h"
#include "client/quorumctl/cli/verbs.h"
#include "client/quorumctl/cli/waiting.h"

namespace quorum::client::quorumctl {
namespace {

constexpr size_t kOversizedNamedMax = 10;

class Resizing {
 public:
  Resizing(const ClusterResize& command, const Session& session)
      : command_(command),
        what_(absl::StrCat("resize cluster to ", command.size)),
        session_(session),
        waiting_(session, command.wait ? session.wait_limit : session.timeout) {}

  ExitCode Run() {
    for (;;) {
      const Step step = Round();
      if (step.end.has_value()) return *step.end;
      // --wait has no limit of its own, but a wrong address must not be tried without an end.
      const bool hopeless = !answered_ && waiting_.elapsed() >= session_.timeout;
      if (!hopeless && waiting_.Pause(step.why)) continue;
      session_.Explain(absl::StrCat(what_, begun_ ? ": not finished in time, and it goes on"
                                                  : ": no answer in time, nothing was changed"),
                       step.error,
                       answered_ ? "see what moves and why it waits: quorumctl status"
                                 : "check --bootstrap, and that the nodes run",
                       step.why);
      return begun_ ? ExitCode::kUnknown : ExitCode::kUnreachable;
    }
  }

 private:
  struct Step {
    // Present if the command is over. A failure has been reported already.
    std::optional<ExitCode> end;
    std::string why = {};
    Error error = {};
  };

  Step Round() {
    if (command_.if_running && !answered_ && NobodyRunsAt(session_.options.bootstrap)) {
      session_.Tell({{"size", command_.size}, {"running", false}},
                    absl::StrCat("no node runs at ", absl::StrJoin(session_.options.bootstrap, ","),
                                 ", so there is nothing to resize"));
      return {ExitCode::kDone};
    }
    const Result<ClusterDescription> cluster = Describe();
    if (!cluster.ok()) return Failed(CallKind::kRead, cluster.error());
    answered_ = true;
    const ResizePlan plan = PlanResize(cluster.value(), command_.size);
    const bool current = IsFromController(cluster.value());
    const bool reached = !plan.changes() && (plan.left.empty() || !command_.wait);
    // A cluster without a controller must not block the upgrade that repairs it.
    if (reached && (current || !begun_)) {
      if (!current) session_.Warn("the controller does not answer, so this view may be old");
      return Done(plan);
    }
    if (!current) return {{}, "the controller does not answer"};
    if (plan.changes()) return Change(plan);
    begun_ = true;
    return {{}, plan.left};
  }

  // A node with a new disk knows no other node until it has read the catalog. Its answer must not
  // pass for a cluster with nothing to drain, so all addresses are asked if the controller is mute.
  Result<ClusterDescription> Describe() const {
    Result<ClusterDescription> best = session_.admin.DescribeCluster(waiting_.Call());
    if (best.ok() && IsFromController(best.value())) return best;
    if (!best.ok() && IsDenial(best.error())) return best;
    for (const ClientOptions& options : OptionsOfOpenAddresses()) {
      const QuorumClient client(options);
      Result<ClusterDescription> other = Admin(client).DescribeCluster(waiting_.Call());
      if (!other.ok()) continue;
      if (IsFromController(other.value())) return other;
      if (!best.ok() || other.value().nodes_size() > best.value().nodes_size()) best = other;
    }
    return best;
  }

  std::vector<ClientOptions> OptionsOfOpenAddresses() const {
    std::vector<ClientOptions> all;
    for (const std::string& name : session_.options.bootstrap) {
      std::shared_ptr<Credentials> credentials = session_.options.credentials;
      if (credentials != nullptr) credentials = credentials->ForHost(HostAndPort(name).first);
      for (const std::string& address : OpenAddresses({name})) {
        all.emplace_back(session_.OptionsFor(address)).credentials = credentials;
      }
    }
    return all;
  }

  Step Change(const ResizePlan& plan) {
    Drain drain = Drain::kMove;
    if (!plan.drain.empty()) {
      if (std::optional<Step> refusal = CheckRoom(plan, &drain)) return *refusal;
    }
    // These come first, because the replicas of the leaving nodes may need the room.
    for (const int32_t node : plan.undrain) {
      if (auto error = Mark(node, Drain::kCancel)) return Failed(CallKind::kChange, *error);
    }
    // All nodes are marked before the wait, so that few replicas move twice.
    for (const int32_t node : plan.drain) {
      if (auto error = Mark(node, drain)) return Failed(CallKind::kChange, *error);
    }
    return {{}, plan.left.empty() ? "the controller has not confirmed the change yet" : plan.left};
  }

  // The catalog has as many voters as the cluster allows, so it may shrink. No topic may.
  std::optional<Step> CheckRoom(const ResizePlan& plan, Drain* drain) const {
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
      const int replicas = ExcessReplicas(topic.value(), plan);
      if (replicas == 0) continue;
      if (listed.internal()) {
        *drain = Drain::kMoveOrReduce;
      } else if (oversized.size() < kOversizedNamedMax) {
        oversized.push_back(absl::StrCat("topic ", listed.name(), " has ", replicas, " replicas"));
      }
    }
    if (oversized.empty()) return std::nullopt;
    return Refuse(absl::StrCat(absl::StrJoin(oversized, ", "), ", and the nodes that stay are ",
                               absl::StrJoin(plan.staying, ",")),
                  "keep more nodes, or assign fewer with quorumctl quorum alter TOPIC --nodes");
  }

  std::optional<Error> Mark(int32_t node, Drain drain) {
    const Result<uint32_t> left = session_.admin.DrainNode(NodeId(node), drain, waiting_.Call());
    begun_ = begun_ || left.ok() || MayHaveHappened(left.error());
    if (!left.ok()) return left.error();
    return std::nullopt;
  }

  Step Refuse(const std::string& why, const std::string& advice) const {
    session_.Explain(what_ + (begun_ ? ": failed halfway" : ": refused, nothing was changed"), why,
                     advice);
    return {begun_ ? ExitCode::kFailed : ExitCode::kRefused};
  }

  Step Failed(CallKind kind, const Error& error) const {
    if (MayPass(error)) return {{}, WhyLine(error), error};
    const std::string look = "quorumctl cluster describe";
    if (!begun_) return {session_.Fail(kind, what_, error, look)};
    session_.Explain(what_ + ": failed halfway", error, Advice(error, ExitCode::kFailed, look));
    return {ExitCode::kFailed};
  }

  Step Done(const ResizePlan& plan) const {
    std::string text = plan.staying.empty() ? "no node has joined the cluster yet"
                                            : "active nodes: " + absl::StrJoin(plan.staying, ",");
    if (!plan.leaving.empty()) {
      absl::StrAppend(&text, plan.left.empty() ? "; drained, and may stop: " : "; draining: ",
                      absl::StrJoin(plan.leaving, ","));
    }
    session_.Tell({{"size", command_.size},
                   {"running", true},
                   {"activeNodeIds", plan.staying},
                   {"leavingNodeIds", plan.leaving},
                   {"drained", plan.left.empty()}},
                  text);
    return {ExitCode::kDone};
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

}  // namespace

ExitCode RunVerb(const ClusterResize& command, Session& session) {
  return Resizing(command, session).Run();
}

}  // namespace quorum::client::quorumctl
