// `quorumctl node remove`.

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kNodeRemoveHelp[] = R"(Remove a node from the cluster permanently.

Examples:
  quorumctl node remove 4
  quorumctl node remove 2 --lost

The node's data directory can never rejoin. Drain the node first if it has replicas. Use --lost only
for a node that is down and whose disk is permanently gone. Replicas that no node can take wait for
a new node, and quorumctl status counts them.)";

struct NodeRemove : Command {
  int32_t id = 0;
  bool lost = false;

  void Declare(Options& options) override {
    options.Node("NODE", &id, "The node's id").Required();
    options.Flag("--lost", &lost, "The node's disk is gone; replace its replicas");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }

  ExitCode Run(Session& session) override {
    const auto result = session.admin.RemoveNode(NodeId(id), lost, session.Call());
    if (!result.ok()) {
      return session.Fail(CallKind::kChange, absl::StrCat("remove node ", id), result.error(),
                          "quorumctl cluster describe");
    }
    return session.Done({{"nodeId", id}, {"removed", true}}, absl::StrCat("removed node ", id));
  }
};

const Verb<NodeRemove> kNodeRemove("node remove", kNodeRemoveHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
