// `quorumctl cluster describe`.

#include <string>

#include "absl/strings/str_format.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kClusterHelp[] = R"(Describe, resize or upgrade the cluster.

Examples:
  quorumctl cluster describe)";

constexpr char kClusterDescribeHelp[] = R"(Show the cluster controller and the nodes.

Examples:
  quorumctl cluster describe)";

std::string LiveOf(const ClusterDescription::Node& node, bool has_colour) {
  if (!node.has_live()) return "";
  return node.live() ? "yes" : Coloured("no", Colour::kRed, has_colour);
}

const char* StateOf(const ClusterDescription::Node& node) {
  if (node.drained()) return "drained";
  return node.draining() ? "draining" : "active";
}

std::string AddressesOf(const ClusterDescription::Node& node) {
  std::string addresses;
  for (const v1::Endpoint& endpoint : node.endpoints()) {
    absl::StrAppend(&addresses, addresses.empty() ? "" : " ", endpoint.listener(),
                    endpoint.listener().empty() ? "" : "=", endpoint.address());
  }
  return text::Escaped(addresses);
}

std::string ClusterText(const ClusterDescription& cluster, bool has_colour) {
  Table table({Numeric("NODE"), "LIVE", "STATE", "RACK", Numeric("REPLICAS"), "ADDRESS", "VERSION",
               Numeric("MAX LEVEL"), "DIRECTORY"});
  for (const auto& node : cluster.nodes()) {
    table.AddRow({absl::StrCat(node.node_id()), LiveOf(node, has_colour), StateOf(node),
                  text::Escaped(node.rack()), Cell(node.has_replica_count(), node.replica_count()),
                  AddressesOf(node), text::Escaped(node.software_version()),
                  Cell(node.has_format_level_max(), node.format_level_max()), node.directory_id()});
  }
  const auto moving = cluster.moving_partition_count();
  return absl::StrFormat(
      "cluster %s%s  controller %s  epoch %s  topics %d  partitions %d  format level %d%s\n\n%s",
      text::Escaped(cluster.cluster_id()), FoundingText(cluster),
      CellOrDash(cluster.has_controller_id(), cluster.controller_id()),
      CellOrDash(cluster.has_controller_epoch(), cluster.controller_epoch()), cluster.topic_count(),
      cluster.partition_count(), cluster.format_level(),
      moving == 0 ? "" : absl::StrCat("  moving ", moving), table.ToString());
}

struct ClusterDescribe : Command {
  ExitCode Run(Session& session) override {
    const Result<ClusterDescription> result = session.admin.DescribeCluster(session.Call());
    if (!result.ok()) {
      return session.Fail(CallKind::kRead, "describe cluster", result.error(),
                          "quorumctl cluster describe --help");
    }
    const ClusterDescription& cluster = result.value();
    return session.Show(ToJson(cluster), ClusterText(cluster, session.streams.out_has_colour));
  }
};

const VerbGroup kClusterGroup("cluster", kClusterHelp);
const Verb<ClusterDescribe> kClusterDescribe("cluster describe", kClusterDescribeHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
