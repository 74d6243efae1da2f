// `quorumctl cluster describe`.

#include <string>

#include "client/quorumctl/cli/colour.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kClusterHelp[] = R"(Describe, resize or upgrade the cluster.

Examples:
  quorumctl cluster describe)";

constexpr char kClusterDescribeHelp[] = R"(Show the cluster controller and the nodes.

Examples:
  quorumctl cluster describe)";

struct ClusterDescribe : Command {
  ExitCode Run(Session& session) override;
};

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

ExitCode ClusterDescribe::Run(Session& session) {
  const Result<ClusterDescription> result = session.admin.DescribeCluster(session.Call());
  if (!result.ok()) {
    return session.Fail(CallKind::kRead, "describe cluster", result.error(),
                        "quorumctl cluster describe --help");
  }
  session.ClearProgress();
  const ClusterDescription& cluster = result.value();
  if (session.json) {
    session.streams.out << Line(ToJson(cluster));
    return ExitCode::kDone;
  }
  Table table({{"NODE", Table::Align::kRight},
               {"LIVE"},
               {"STATE"},
               {"RACK"},
               {"REPLICAS", Table::Align::kRight},
               {"ADDRESS"},
               {"VERSION"},
               {"MAX LEVEL", Table::Align::kRight},
               {"DIRECTORY"}});
  for (const auto& node : cluster.nodes()) {
    table.AddRow({absl::StrCat(node.node_id()), LiveOf(node, session.streams.out_has_colour),
                  StateOf(node), text::Escaped(node.rack()),
                  Cell(node.has_replica_count(), node.replica_count()), AddressesOf(node),
                  text::Escaped(node.software_version()),
                  Cell(node.has_format_level_max(), node.format_level_max()), node.directory_id()});
  }
  session.streams.out << "cluster " << text::Escaped(cluster.cluster_id()) << FoundingText(cluster)
                      << "  controller "
                      << CellOrDash(cluster.has_controller_id(), cluster.controller_id())
                      << "  epoch "
                      << CellOrDash(cluster.has_controller_epoch(), cluster.controller_epoch())
                      << "  topics " << cluster.topic_count() << "  partitions "
                      << cluster.partition_count() << "  format level " << cluster.format_level()
                      << (cluster.moving_partition_count() == 0
                              ? ""
                              : absl::StrCat("  moving ", cluster.moving_partition_count()))
                      << "\n\n"
                      << table.ToString();
  return ExitCode::kDone;
}

const VerbGroup kClusterGroup("cluster", kClusterHelp);
const Verb<ClusterDescribe> kClusterDescribe("cluster describe", kClusterDescribeHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
