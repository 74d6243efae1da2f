#include "service/server/founding/peer_probe.h"

#include <netdb.h>

#include <cstdint>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/http/http_client.h"
#include "base/net/socket.h"
#include "base/text/shown.h"

namespace quorum::server {
namespace {

ProbeResult Silence(const std::string& address, std::string failure) {
  return {address, ProbeResult::Kind::kSilent, NodeId(0), std::move(failure)};
}

// The rest of the first line that begins with `start`; empty if there is none.
absl::string_view LineAfter(absl::string_view page, absl::string_view start) {
  for (absl::string_view line : absl::StrSplit(page, '\n')) {
    if (absl::ConsumePrefix(&line, start)) return line;
  }
  return "";
}

// The last match is the right one, because only the first label holds free text.
absl::string_view LabelOnwards(absl::string_view labels, absl::string_view name) {
  const std::string start = absl::StrCat(name, "=\"");
  const size_t at = labels.rfind(start);
  return at == absl::string_view::npos ? "" : labels.substr(at + start.size());
}

ProbeResult AskAt(const Address& server, const std::string& name, const std::string& cluster_id) {
  const absl::StatusOr<http::HttpReply> reply = http::SendHttp({server, "/metrics"});
  if (!reply.ok()) return Silence(name, std::string(reply.status().message()));
  if (reply->status != 200) {
    return Silence(name, absl::StrCat("/metrics has the status ", reply->status));
  }
  return ParseProbeResult(name, reply->body, cluster_id);
}

}  // namespace

ProbeResult ParseProbeResult(const std::string& address, const std::string& metrics,
                             const std::string& cluster_id) {
  const absl::string_view labels = LineAfter(metrics, "quorum_node_info{");
  const absl::string_view met = LineAfter(metrics, "quorum_has_met_cluster ");
  const absl::string_view id = LabelOnwards(labels, ",node_id");
  int32_t node = 0;
  if ((met != "0" && met != "1") || !absl::SimpleAtoi(id.substr(0, id.find('"')), &node)) {
    return Silence(address, "its /metrics lacks quorum_has_met_cluster or quorum_node_info");
  }
  // The same spelling as in service/server/health/metrics.cc.
  const std::string label = absl::StrReplaceAll(text::AsUtf8(cluster_id),
                                                {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}});
  if (!absl::StartsWith(labels, absl::StrCat("cluster_id=\"", label, "\","))) {
    return Silence(address, "a node with another cluster id answers there");
  }
  return {address, met == "1" ? ProbeResult::Kind::kJoined : ProbeResult::Kind::kNeverJoined,
          NodeId(node)};
}

ProbeResult ProbePeer(const Address& address, const std::string& cluster_id) {
  const std::string name = address.ToString();
  const Resolution found = ResolveHost(address.host, absl::StrCat(address.port));
  if (found.error != 0) {
    return Silence(name, absl::StrCat("its name has no address (", gai_strerror(found.error), ")"));
  }
  ProbeResult best = Silence(name, "its name has no address");
  for (const SocketAddress& at : found.addresses) {
    ProbeResult heard = AskAt(FromSocketAddress(at), name, cluster_id);
    if (heard.kind == ProbeResult::Kind::kJoined) return heard;
    if (best.kind == ProbeResult::Kind::kSilent) best = std::move(heard);
  }
  return best;
}

}  // namespace quorum::server
