#include "client/quorumctl/cli/node_views.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/waiting.h"

namespace quorum::client::quorumctl {
namespace {

constexpr Duration kSpreadTimeMax = std::chrono::seconds(2);
constexpr Duration kViewTimeMax = std::chrono::seconds(1);

using NodeClients = std::map<int32_t, std::unique_ptr<QuorumClient>>;

Result<v1::DescribeCallerResponse> ViewOf(const Admin& admin) {
  return admin.DescribeCaller(CallOptions{kViewTimeMax, nullptr});
}

// Only the controller knows which nodes live. Without it, all count.
NodeClients ClientsOfLiveNodes(const ClusterDescription& cluster, const Session& session) {
  NodeClients clients;
  const auto own_cluster = std::make_shared<const ClusterDescription>(cluster);
  const auto connect = [&](const std::string& address) {
    ClientOptions options = session.OptionsFor(address);
    options.cluster = own_cluster;
    return std::make_unique<QuorumClient>(std::move(options));
  };
  std::set<std::string> others(session.options.bootstrap.begin(), session.options.bootstrap.end());
  for (const ClusterDescription::Node& node : cluster.nodes()) {
    const std::string address = AddressOf(node, /*peer=*/false);
    others.erase(address);
    if (address.empty() || (node.has_live() && !node.live())) continue;
    clients[node.node_id()] = connect(address);
  }
  // Behind a port mapping, a node answers only at its bootstrap address.
  for (const std::string& address : others) {
    std::unique_ptr<QuorumClient> client = connect(address);
    const auto view = ViewOf(Admin(*client));
    if (!view.ok() || clients.count(view.value().node_id()) == 0) continue;
    clients[view.value().node_id()] = std::move(client);
  }
  return clients;
}

void WarnOfExpiry(const Result<v1::DescribeCallerResponse>& view, const Session& session) {
  if (!view.ok() || !view.value().has_due_certificate_expire_time()) return;
  const v1::DescribeCallerResponse& node = view.value();
  const int64_t end_ms = 1000 * node.due_certificate_expire_time().seconds();
  session.Warn(absl::StrCat("a certificate of node ", node.node_id(), " ", ExpiryText(end_ms),
                            "; renew it, for example with quorumctl certs node --renew"));
}

bool SeesAllTopics(const v1::DescribeCallerResponse& caller) {
  const auto covers_all = [](const v1::AccessGrant& grant) {
    return grant.topic().empty() || grant.topic() == "*";
  };
  return caller.access_mode() != "enforce" || caller.principal() == "node" ||
         std::any_of(caller.grants().begin(), caller.grants().end(), covers_all);
}

}  // namespace

std::string AddressOf(const ClusterDescription::Node& node, bool peer) {
  for (const v1::Endpoint& endpoint : node.endpoints()) {
    if (endpoint.listener() == (peer ? "peer" : "client")) return endpoint.address();
  }
  return node.endpoints().empty() ? "" : node.endpoints(0).address();
}

void AwaitNodes(const ClusterDescription& cluster, int64_t position, const Session& session) {
  if (session.options.direct) return;
  NodeClients waiting = ClientsOfLiveNodes(cluster, session);
  Waiting pauses(session, kSpreadTimeMax);
  do {
    for (auto node = waiting.begin(); node != waiting.end();) {
      const auto view = ViewOf(Admin(*node->second));
      // A node that refuses the caller knows that the caller has deleted its own token.
      const bool shows = view.ok() ? view.value().node_id() == node->first &&
                                         view.value().catalog_position() >= position
                                   : IsDenial(view.error());
      node = shows ? waiting.erase(node) : std::next(node);
    }
    if (waiting.empty()) return;
  } while (pauses.Pause());
  const auto id = [](std::string* out, const auto& node) { absl::StrAppend(out, node.first); };
  session.Warn(absl::StrCat("the change is committed, but ",
                            waiting.size() == 1 ? "node " : "nodes ",
                            absl::StrJoin(waiting, ", ", id),
                            " did not show it within 2 s, and may still enforce the old ACL"));
}

void WarnOfExpiringCertificates(const ClusterDescription& cluster, const Session& session) {
  if (session.options.credentials == nullptr) return;
  WarnOfDueFiles(ValiditiesOf(*session.options.credentials), session);
  if (session.options.direct) return WarnOfExpiry(ViewOf(session.admin), session);
  for (const auto& [node, client] : ClientsOfLiveNodes(cluster, session)) {
    WarnOfExpiry(ViewOf(Admin(*client)), session);
  }
}

std::vector<v1::DescribeNodeResponse> ReportsOfNodes(const ClusterDescription& cluster,
                                                     const Session& session) {
  std::vector<v1::DescribeNodeResponse> reports;
  const auto ask = [&reports](const Admin& admin) {
    const auto report =
        admin.DescribeNode(/*with_details=*/false, CallOptions{kViewTimeMax, nullptr});
    if (report.ok()) reports.push_back(report.value());
  };
  if (session.options.direct) {
    ask(session.admin);
  } else {
    for (const auto& [node, client] : ClientsOfLiveNodes(cluster, session)) ask(Admin(*client));
  }
  return reports;
}

bool MayHideTopics(const Session& session) {
  const auto view = session.admin.DescribeCaller(session.Call());
  return !view.ok() || !SeesAllTopics(view.value());
}

Result<std::vector<Topic>> ListEveryTopic(const Session& session) {
  const auto list = [&] { return session.admin.ListTopics(/*internal=*/false, session.Call()); };
  const auto caller = session.admin.DescribeCaller(session.Call());
  if (caller.ok() && SeesAllTopics(caller.value())) return list();
  // Two counts enclose the list, so that a topic that comes or goes does not look hidden.
  const Result<ClusterDescription> before = session.admin.DescribeCluster(session.Call());
  if (!before.ok()) return before.error();
  Result<std::vector<Topic>> topics = list();
  if (!topics.ok() || topics.value().size() >= before.value().topic_count()) return topics;
  const Result<ClusterDescription> after = session.admin.DescribeCluster(session.Call());
  if (!after.ok()) return after.error();
  if (topics.value().size() >= after.value().topic_count()) return topics;
  Error error = ClientError(
      google::rpc::PERMISSION_DENIED,
      absl::StrCat("the caller sees only ", topics.value().size(), " of the cluster's ",
                   after.value().topic_count(), " topics; name the topics, or get a role on all"));
  error.origin = Error::Origin::kServer;
  if (caller.ok()) error.metadata["principal"] = caller.value().principal();
  return error;
}

}  // namespace quorum::client::quorumctl
