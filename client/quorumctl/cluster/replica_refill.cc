// `quorumctl replica refill`.

#include <string>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kReplicaHelp[] = R"(Repair replicas.

Examples:
  quorumctl replica refill orders:0 --node=2)";

constexpr char kReplicaRefillHelp[] = R"(Rebuild a quarantined replica from its leader.

Examples:
  quorumctl replica refill orders:0 --node=2

The replica discards its log and fetches the leader's. The command does not wait; quorumctl status
shows the progress. Disk corruption is repaired automatically while a majority has the log.)";

struct ReplicaRefill : Command {
  PartitionName partition;
  NodeId node;

  void Declare(Options& options) override {
    options.Partition(&partition);
    options.Node("--node", &node, "The node whose replica is rebuilt").Required();
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }

  ExitCode Run(Session& session) override {
    const std::string name = partition.ToString();
    const std::string what = absl::StrCat("rebuild of ", name, " on node ", node.value());
    const auto result = session.admin.RefillReplica(partition, node, session.Call());
    if (!result.ok()) {
      return session.Fail(CallKind::kChange, what, result.error(),
                          Suggest("quorum describe", {name}));
    }
    return session.Done(
        {{"topic", partition.topic}, {"partition", partition.index}, {"nodeId", node.value()}},
        absl::StrCat("the ", what, " has started"));
  }
};

const VerbGroup kReplicaGroup("replica", kReplicaHelp);
const Verb<ReplicaRefill> kReplicaRefill("replica refill", kReplicaRefillHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
