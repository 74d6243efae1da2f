// `quorumctl node prepare-stop`. The decision is in stop_verdict.h.
//
// Two commands that run at the same moment would each find that their node alone may stop. So a
// command that finds this first marks its stop as begun, and then asks the other nodes again. Each
// writes before it reads, so at least one of the two sees the other and goes on waiting.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/bootstrap.h"
#include "client/quorumctl/cli/handshake.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/cluster/probes.h"
#include "client/quorumctl/cluster/status_rows.h"
#include "client/quorumctl/cluster/stop_verdict.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kNodePrepareStopHelp[] = R"(Wait until a node can stop safely.

Examples:
  quorumctl node prepare-stop 2 --http=127.0.0.1:7202 --timeout=10m

When it waits:
  - The command waits while the stop would cost a partition its majority.
  - After exit code 0, stop the node within 20 seconds. The command stops nothing itself.
  - After --timeout, the command names those partitions, and the exit code is 1. Do not stop the
    node then.
  - Concurrent commands for several nodes take turns, the highest id first.
  - The command also waits for a node that has lost files which its next start needs, because it
    may hold the last copy.
  - A node with an id above 3 is drained while it waits for a higher node that is down.

It does not wait where waiting cannot help:
  - A partition has a replication factor below 3, or has no majority.
  - All nodes are stopping.
  - The node has not joined the cluster.
  - The node is silent for 10 s, or for half of --timeout if that is less.

Access:
  - On a secured cluster, give the command the operate role. With only observe, its stop notice
    delays other nodes, but cannot signal a cluster shutdown.
  - To reach another node behind a mapped port, list that port in --bootstrap.
  - With --direct, the command still contacts the peer ports of other nodes.)";

std::optional<std::string> ParseOneAddress(const std::string& text) {
  const auto list = ParseBootstrap(text);
  return list.ok() && list->front() == text ? std::optional(text) : std::nullopt;
}

struct NodePrepareStop : Command {
  NodeId node;
  std::string http;

  void Declare(Options& options) override {
    // A Kubernetes hook expands no variable, and the image has no shell.
    options.Node("NODE", &node, "The node's id").Env("QUORUM_NODE_ID").Required();
    options
        .Value("--http", &http, ParseOneAddress, "HOST:PORT, such as 127.0.0.1:7201",
               "The node's --http-address")
        .Required();
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }
  ExitCode Run(Session& session) override;
};

// A node that gives no answer for this long carries no majority.
constexpr Duration kStopSilenceMax = std::chrono::seconds(10);

class StopPreparation {
 public:
  StopPreparation(const NodePrepareStop& command, const Session& session)
      : self_(command.node.value()),
        http_(command.http),
        session_(session),
        waiting_(session, session.timeout) {}

  ExitCode Run() {
    Step step = Look();
    while (!step.may_stop && !shut_out_.has_value() && waiting_.Pause(step.why)) {
      // A round without an answer must not hide the partitions of the one before it.
      Step next = Look();
      if (next.may_stop || !next.partitions.empty() || step.partitions.empty())
        step = std::move(next);
    }
    EndOwnDrain();
    if (step.may_stop) {
      return session_.Done({{"nodeId", self_}, {"mayStop", true}, {"reason", step.why}},
                           absl::StrCat("node ", self_, " may stop: ", step.why));
    }
    Notify("none");
    if (shut_out_.has_value()) {
      return session_.Fail(CallKind::kRead, absl::StrCat("prepare the stop of node ", self_),
                           *shut_out_, "quorumctl status");
    }
    if (session_.json) {
      session_.Tell({{"nodeId", self_},
                     {"mayStop", false},
                     {"reason", step.why},
                     {"partitions", step.partitions}},
                    "");
    }
    session_.Explain(absl::StrCat("node ", self_, " should not stop: timed out"), step.why,
                     step.advice);
    return ExitCode::kFailed;
  }

 private:
  struct Step {
    bool may_stop = false;
    std::string why;
    std::vector<std::string> partitions = {};
    std::string advice = "bring back the missing nodes; quorumctl status shows them";
  };

  Step Look() {
    const NoticeResult noticed = SetStopNotice(http_, "wanted");
    // Unauthenticated callers can flood the HTTP port of a secured node, so its silence proves
    // nothing.
    if (noticed == NoticeResult::kSilent && session_.options.credentials == nullptr)
      return Silent();
    if (NothingListensAt(session_.options.bootstrap)) {
      if (noticed == NoticeResult::kRefused) return {true, "it does not run"};
      return {false, "the node runs, but no node is at the addresses of --bootstrap"};
    }
    const Result<ClusterDescription> cluster = session_.admin.DescribeCluster(waiting_.Call());
    if (!cluster.ok()) return Failed(cluster.error());
    cluster_ = cluster.value();
    const auto& nodes = cluster_.nodes();
    const auto own = std::find_if(nodes.begin(), nodes.end(),
                                  [this](const auto& node) { return node.node_id() == self_; });
    if (own == nodes.end()) return {true, "it has not joined the cluster"};
    // With a wrong --http the node may run all the same, so its own port decides.
    address_ = AddressOf(*own, session_.options.direct);
    if (noticed == NoticeResult::kRefused && !address_.empty() && NothingListensAt({address_})) {
      return {true, "it does not run"};
    }
    if (!Notify("wanted")) return Silent();
    if (std::optional<Step> refusal = KeepLastCopy()) {
      silent_since_.reset();
      return *std::move(refusal);
    }
    Result<std::vector<StatusRow>> rows = ReadRows(session_.admin, {}, waiting_.Call());
    if (!rows.ok()) return Failed(rows.error());
    if (const auto error =
            AddAssignments(session_.admin, waiting_.Call(), SIZE_MAX, &rows.value())) {
      return Failed(*error);
    }
    const auto judge = [&] {
      return JudgeStop(self_, cluster_, rows.value(), AskPeers(cluster_, self_, session_.options));
    };
    StopVerdict verdict = judge();
    if (verdict.partitions.empty()) {
      if (!Notify("begun")) return Silent();
      verdict = judge();
    }
    silent_since_.reset();
    if (verdict.drain && !own->draining()) BeginOwnDrain();
    return {verdict.partitions.empty(), verdict.why, verdict.partitions};
  }

  // Refuses the stop of a process that may hold data which no disk has.
  std::optional<Step> KeepLastCopy() const {
    if (address_.empty()) return std::nullopt;
    const v1::DescribeNodeResponse report = ReportOfNode(address_, self_, session_.options);
    if (report.lost_vital_file_count() > 0) {
      return Step{
          false,
          "it has lost files of its data directory, and cannot start again",
          {},
          "run quorumctl backup; then stop the node without this command, and replace its disk"};
    }
    for (const auto& lost : report.lost_snapshots()) {
      if (!lost.has_keys()) continue;
      const std::string name = PartitionName{lost.topic(), lost.partition()}.ToString();
      return Step{false,
                  absl::StrCat("it has lost the snapshot of ", name),
                  {name},
                  "unless a peer replaces the snapshot, " + LostSnapshotAdvice(lost.topic())};
    }
    return std::nullopt;
  }

  // Sets the notice by a call, or else through the page. Returns false if neither is answered.
  bool Notify(const std::string& stage) {
    const NoticeResult called =
        address_.empty() ? NoticeResult::kSilent
                         : CallStopNotice(cluster_, address_, self_, stage, session_.options);
    if (called == NoticeResult::kYes) return true;
    const NoticeResult page = SetStopNotice(http_, stage);
    if (page == NoticeResult::kSilent && called == NoticeResult::kSilent) return false;
    if (stage == "none" || (page == NoticeResult::kYes && called != NoticeResult::kDenied))
      return true;
    if (std::exchange(warned_, true)) return true;
    session_.Warn(page == NoticeResult::kYes
                      ? "without the operate role, the stop notice can only delay other nodes, "
                        "so they wait even if all nodes are stopping"
                      : absl::StrCat("no node accepts the stop notice at ", http_,
                                     ", so another node may stop at the same time"));
    return true;
  }

  Step Silent() { return Unanswered("the node does not answer at " + http_); }

  // Wrong credentials say nothing about the cluster, so they must not pass for its silence.
  Step Failed(const Error& error) {
    Credentials* const credentials = session_.options.credentials.get();
    if (!IsDenial(error) && !DiagnoseHandshake(error.unreached, credentials).has_value()) {
      return Unanswered(WhyLine(error));
    }
    shut_out_ = error;
    return {false, WhyLine(error)};
  }

  Step Unanswered(const std::string& why) {
    if (!silent_since_.has_value()) silent_since_ = waiting_.elapsed();
    if (waiting_.elapsed() - *silent_since_ < std::min(kStopSilenceMax, session_.timeout / 2)) {
      return {false, why};
    }
    return {true, "its effect on the majorities is unknown: " + why};
  }

  // After a refusal, the next round tries again.
  void BeginOwnDrain() {
    const auto left = session_.admin.DrainNode(NodeId(self_), Drain::kMove, waiting_.Call());
    if (!left.ok() && IsDenial(left.error())) shut_out_ = left.error();
    if ((!left.ok() && !MayHaveHappened(left.error())) || std::exchange(drains_, true)) return;
    session_.streams.err << "a node with a higher id is down, so node " << self_
                         << " is drained until it may stop\n";
  }

  // The node may come back, and must get replicas again then. A drain that somebody else has begun
  // stays, because the disk may be deleted next.
  void EndOwnDrain() const {
    if (!drains_) return;
    const auto ended = session_.admin.DrainNode(NodeId(self_), Drain::kCancel, waiting_.Call());
    if (ended.ok()) return;
    session_.Warn("the node may still be draining; if it returns, run: " +
                  Suggest("node drain", {absl::StrCat(self_)}, {"--cancel"}));
  }

  const int32_t self_;
  const std::string http_;
  ClusterDescription cluster_;
  // The node's gRPC port. Empty until the cluster has named it.
  std::string address_;
  const Session& session_;
  Waiting waiting_;
  std::optional<Duration> silent_since_;
  // The failure that shows that the credentials are not good enough.
  std::optional<Error> shut_out_;
  bool warned_ = false;
  bool drains_ = false;
};

ExitCode NodePrepareStop::Run(Session& session) { return StopPreparation(*this, session).Run(); }

const Verb<NodePrepareStop> kNodePrepareStop("node prepare-stop", kNodePrepareStopHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
