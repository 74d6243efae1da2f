#include "client/quorumctl/cluster/moves.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/waiting.h"

namespace quorum::client::quorumctl {
namespace {

// A longer text would wrap behind the bar, and the next bar could not erase it.
constexpr size_t kBarTextMax = 46;

}  // namespace

std::string RouteOf(const PartitionQuorum& quorum) {
  return absl::StrCat(NodesOf(quorum.current_voters()), " -> ", NodesOf(quorum.target_replicas()));
}

std::string MoveLine(const std::string& topic, const PartitionQuorum& quorum) {
  std::string line = absl::StrCat(topic, ":", quorum.partition(), " moves ", RouteOf(quorum));
  if (!quorum.move_reason().empty()) absl::StrAppend(&line, " because ", quorum.move_reason());
  if (quorum.has_plan_wait()) absl::StrAppend(&line, ": ", quorum.plan_wait().text());
  return text::Escaped(line);
}

std::string DrainLine(const ClusterDescription::Node& node) {
  if (node.drained()) return absl::StrCat("node ", node.node_id(), " is drained and may stop");
  if (!node.draining() && node.hold_reason().empty()) return "";
  return absl::StrCat("node ", node.node_id(),
                      node.draining() ? " is draining: " : " is silent: ", node.replica_count(),
                      node.replica_count() == 1 ? " replica" : " replicas", " left",
                      node.hold_reason().empty() ? "" : "; ", text::Escaped(node.hold_reason()));
}

Standing AfterFailedLook(const std::string& what, const Error& error, const Session& session) {
  if (!IsDenial(error)) return {{}, WhyLine(error)};
  session.Explain(what + ": still in progress, but the wait was denied", error, "");
  return {ExitCode::kUnknown};
}

ExitCode AwaitChange(const Session& session, const std::string& what, std::optional<Duration> limit,
                     const std::function<Standing()>& look) {
  Waiting waiting(session, limit);
  uint64_t total = 0;
  for (;;) {
    const Standing standing = look();
    if (standing.end.has_value()) return *standing.end;
    if (standing.left.has_value()) {
      total = std::max({total, *standing.left, uint64_t{1}});
      session.ShowProgress(standing.why.substr(0, kBarTextMax), total - *standing.left, total);
    }
    if (waiting.Pause()) continue;
    session.Explain(what + kStillInProgress, standing.why, kSeeReassignments);
    return ExitCode::kUnknown;
  }
}

}  // namespace quorum::client::quorumctl
