// `quorumctl cluster upgrade`.

#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/verb.h"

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
  - A cluster reaches level 7 without this command. Level 8 adds ACL entries for a prefix,
    tenant.bytes, and a shared stream for the calls that nodes forward.)";

struct ClusterUpgrade : Command {
  std::vector<NodeId> without;

  void Declare(Options& options) override {
    options.Value("--without", &without, ParseNodes, "a list of distinct node ids, such as 4,5",
                  "Ignore these lost nodes: 4,5; may be repeated");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }

  ExitCode Run(Session& session) override {
    const Result<uint32_t> level = session.admin.UpgradeCluster(without, session.Call());
    if (!level.ok()) {
      return session.Fail(CallKind::kChange, "upgrade cluster", level.error(),
                          "quorumctl cluster describe");
    }
    return session.Done({{"formatLevel", level.value()}},
                        absl::StrCat("the cluster has format level ", level.value()));
  }
};

const Verb<ClusterUpgrade> kClusterUpgrade("cluster upgrade", kClusterUpgradeHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
