// `quorumctl cluster upgrade`.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/verb.h"
#include "service/base/format_level.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kClusterUpgradeHelp[] = R"(Raise the cluster to the highest format level.

Examples:
  quorumctl cluster upgrade
  quorumctl cluster upgrade --without=4,5

When to run it:
  - Run the command after all nodes run the new version.
  - The level cannot be lowered, and a version whose highest level is below it no longer starts.
  - If the cluster has the highest level already, nothing changes.

What the levels change:
  - From format level 6 on, a leader that is silent for 750 ms is replaced, instead of after two
    seconds. If your machines stall for that long, first start the nodes with a
    --silence-timeout-ms above their longest pause. 0 turns that timeout off.
  - Level 7 allows the topic settings key.partitioner=prefix and deletion.protection.
  - From level 7 on, leaders compress batches, unless the nodes have --compress-batches=false.)";

struct ClusterUpgrade : Command {
  std::vector<NodeId> without;

  void Declare(Options& options) override {
    options.Value("--without", &without, ParseNodes, "a list of distinct node ids, such as 4,5",
                  "Ignore these lost nodes: 4,5; may be repeated");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }

  ExitCode Run(Session& session) override {
    // Only the note depends on this call, so it gets little time, and may fail.
    const CallOptions brief{std::min<Duration>(session.timeout, std::chrono::seconds(2)), nullptr};
    const Result<ClusterDescription> before = session.admin.DescribeCluster(brief);
    const bool had_suspicion =
        before.ok() && LevelAllows(before.value().format_level(), Feature::kSuspicion);
    const Result<uint32_t> level = session.admin.UpgradeCluster(without, session.Call());
    if (!level.ok()) {
      return session.Fail(CallKind::kChange, "upgrade cluster", level.error(),
                          "quorumctl cluster describe");
    }
    if (!had_suspicion && LevelAllows(level.value(), Feature::kSuspicion)) {
      session.Note(
          "at this level, a leader that is silent for 750 ms is replaced by default; quorumd's "
          "--silence-timeout-ms changes that, and 0 turns it off");
    }
    return session.Done({{"formatLevel", level.value()}},
                        absl::StrCat("the cluster has format level ", level.value()));
  }
};

const Verb<ClusterUpgrade> kClusterUpgrade("cluster upgrade", kClusterUpgradeHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
