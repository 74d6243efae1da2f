#include "client/quorumctl/cluster/key_usage.h"

#include <algorithm>
#include <chrono>
#include <list>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/waiter.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/node_views.h"

namespace quorum::client::quorumctl {
namespace {

constexpr Duration kKeyUsageTime = std::chrono::seconds(2);
constexpr size_t kShownTenantsMax = 5;

double UsedShare(const v1::TopicKeyUsage::Limit& limit) {
  if (limit.limit_bytes() == 0) return 0;
  return static_cast<double>(limit.used_bytes()) / static_cast<double>(limit.limit_bytes());
}

void AddKeyReport(const v1::TopicKeyUsage& report, KeyUsage* usage) {
  usage->topic = report.topic();
  usage->watchers += report.watcher_count();
  const auto worth = [](const v1::TopicKeyUsage::Partition& table) {
    return std::make_pair(table.leading(), table.key_count());
  };
  for (const auto& table : report.partitions()) {
    auto& known = usage->partitions.try_emplace(table.partition(), table).first->second;
    if (worth(table) > worth(known)) known = table;
  }
  if (usage->limit_node != 0 && UsedShare(report.nearest_limit()) <= UsedShare(usage->limit))
    return;
  usage->limit = report.nearest_limit();
  usage->limit_node = report.node_id();
}

template <typename Response, typename Request>
void AskOnceForKeys(const QuorumClient& client, const Request& request,
                    Waiter<Result<Response>>* answer) {
  CallSettings settings{CallKind::kRead, std::nullopt, {kKeyUsageTime, nullptr}};
  settings.may_repeat = [] { return false; };
  StartCall<Request, Response>(
      client.core(), std::move(settings), request,
      StepsOf<Request, Response>([answer](Result<Response> got) { answer->Give(std::move(got)); }));
}

// Returns the answers by node. `node_of` returns 0 for an answer that has no keys.
template <typename Response, typename Request, typename NodeOf>
std::map<int32_t, Response> AskNodesForKeys(const Request& request, const NodeOf& node_of,
                                            const Session& session) {
  std::map<int32_t, Response> answers;
  const auto keep = [&](const Result<Response>& got) {
    if (got.ok() && node_of(got.value()) != 0) answers[node_of(got.value())] = got.value();
  };
  // One node is enough to learn of a missing role.
  Waiter<Result<Response>> first;
  AskOnceForKeys<Response>(session.client, request, &first);
  keep(first.Take());
  if (answers.empty()) return answers;
  const auto described = session.admin.DescribeCluster(session.Call());
  if (!described.ok()) return answers;
  const auto cluster = std::make_shared<const ClusterDescription>(described.value());
  // Behind a port mapping, a node answers only at its bootstrap address.
  std::set<std::string> addresses(session.options.bootstrap.begin(),
                                  session.options.bootstrap.end());
  for (const ClusterDescription::Node& node : cluster->nodes()) {
    const std::string address = AddressOf(node, /*peer=*/false);
    if (answers.count(node.node_id()) > 0 || (node.has_live() && !node.live())) {
      addresses.erase(address);
    } else if (!session.options.direct && !address.empty()) {
      addresses.insert(address);
    }
  }
  std::list<Waiter<Result<Response>>> calls;
  std::list<QuorumClient> clients;
  for (const std::string& address : addresses) {
    ClientOptions options = session.OptionsFor(address);
    options.cluster = cluster;
    options.connect_timeout = kKeyUsageTime;
    AskOnceForKeys<Response>(clients.emplace_back(std::move(options)), request,
                             &calls.emplace_back());
  }
  for (auto& call : calls) keep(call.Take());
  return answers;
}

}  // namespace

TenantLimits TenantLimitsOf(const std::vector<Topic>& topics) {
  TenantLimits limits;
  for (const Topic& topic : topics) {
    const auto setting = topic.config().find("tenant.bytes");
    uint64_t bytes = 0;
    if (setting != topic.config().end() && absl::SimpleAtoi(setting->second, &bytes)) {
      limits[topic.topic_id()] = bytes;
    }
  }
  return limits;
}

v1::TopicKeyUsage::Partition KeyUsage::Total() const {
  v1::TopicKeyUsage::Partition total;
  for (const auto& [index, table] : partitions) {
    total.set_key_count(total.key_count() + table.key_count());
    total.set_size_bytes(total.size_bytes() + table.size_bytes());
    total.set_lease_count(total.lease_count() + table.lease_count());
    total.set_too_large(total.too_large() || table.too_large());
  }
  return total;
}

std::vector<v1::TopicKeyUsage::Tenant> KeyUsage::LargestTenants() const {
  std::map<std::string, v1::TopicKeyUsage::Tenant> by_name;
  for (const auto& [index, table] : partitions) {
    for (const v1::TopicKeyUsage::Tenant& part : table.largest_tenants()) {
      v1::TopicKeyUsage::Tenant& tenant = by_name[part.name()];
      tenant.set_name(part.name());
      tenant.set_key_count(tenant.key_count() + part.key_count());
      tenant.set_size_bytes(tenant.size_bytes() + part.size_bytes());
    }
  }
  std::vector<v1::TopicKeyUsage::Tenant> largest;
  largest.reserve(by_name.size());
  for (auto& [name, tenant] : by_name) largest.push_back(std::move(tenant));
  std::stable_sort(largest.begin(), largest.end(),
                   [](const auto& a, const auto& b) { return a.size_bytes() > b.size_bytes(); });
  largest.resize(std::min(largest.size(), kShownTenantsMax));
  return largest;
}

v1::TopicKeyUsage::Tenant KeyUsage::LargestTenant() const {
  v1::TopicKeyUsage::Tenant largest;
  for (const auto& [index, table] : partitions) {
    for (const v1::TopicKeyUsage::Tenant& tenant : table.largest_tenants()) {
      if (tenant.size_bytes() > largest.size_bytes()) largest = tenant;
    }
  }
  return largest;
}

bool KeyUsage::HasTenants() const {
  const std::vector<v1::TopicKeyUsage::Tenant> tenants = LargestTenants();
  return std::any_of(tenants.begin(), tenants.end(),
                     [](const auto& tenant) { return !tenant.name().empty(); });
}

double KeyUsage::TenantRatio() const {
  if (tenant_limit == 0) return 0;
  return static_cast<double>(LargestTenant().size_bytes()) / static_cast<double>(tenant_limit);
}

std::string KeyUsage::TenantLimitText() const {
  return absl::StrCat(static_cast<int64_t>(100 * TenantRatio()), "% of tenant.bytes (",
                      RoughSize(static_cast<double>(tenant_limit)), ")");
}

double KeyUsage::Ratio() const {
  return std::max(UsedShare(limit), Total().too_large() ? 1.0 : 0.0);
}

std::string KeyUsage::LimitText() const {
  for (const auto& [index, table] : partitions) {
    if (table.too_large()) return absl::StrCat(topic, ":", index, " exceeds the table memory");
  }
  const std::string share = absl::StrCat(static_cast<int64_t>(100 * UsedShare(limit)), "% of the ",
                                         RoughSize(static_cast<double>(limit.limit_bytes())));
  if (limit.kind() == v1::TopicKeyUsage::LIMIT_KIND_PARTITION_LEASES) {
    return absl::StrCat(share, " for leases in ", topic, ":", limit.partition());
  }
  const bool leases = limit.kind() == v1::TopicKeyUsage::LIMIT_KIND_NODE_LEASES;
  return absl::StrCat(share, leases ? " for leases" : " for tables", " on node ", limit_node);
}

std::vector<KeyUsage> MergeKeyUsage(const std::vector<v1::TopicKeyUsage>& reports,
                                    const TenantLimits& tenant_limits) {
  std::map<uint64_t, KeyUsage> topics;
  for (const v1::TopicKeyUsage& report : reports) {
    if (report.has_nearest_limit()) AddKeyReport(report, &topics[report.topic_id()]);
  }
  std::vector<KeyUsage> merged;
  merged.reserve(topics.size());
  for (auto& [id, usage] : topics) {
    if (tenant_limits.contains(id)) usage.tenant_limit = tenant_limits.at(id);
    merged.push_back(std::move(usage));
  }
  const auto rank = [](const KeyUsage& usage) {
    return std::make_pair(std::max(usage.Ratio(), usage.TenantRatio()), usage.Total().size_bytes());
  };
  std::stable_sort(merged.begin(), merged.end(),
                   [&](const KeyUsage& a, const KeyUsage& b) { return rank(a) > rank(b); });
  return merged;
}

std::vector<KeyUsage> ReadKeyUsage(const std::optional<std::string>& topic,
                                   const Session& session) {
  std::vector<v1::TopicKeyUsage> reports;
  if (topic.has_value()) {
    v1::DescribeTopicRequest request;
    request.set_name(*topic);
    request.set_with_keys(true);
    const auto node_of = [](const v1::DescribeTopicResponse& answer) {
      return IsCompactedTopic(answer.topic()) ? answer.keys().node_id() : 0;
    };
    const auto answers = AskNodesForKeys<v1::DescribeTopicResponse>(request, node_of, session);
    if (answers.empty()) return {};
    for (const auto& [node, answer] : answers) reports.push_back(answer.keys());
    return MergeKeyUsage(reports, TenantLimitsOf({answers.begin()->second.topic()}));
  }
  const auto listed = session.admin.ListTopics(/*internal=*/false, {kKeyUsageTime, nullptr});
  if (!listed.ok() || std::none_of(listed.value().begin(), listed.value().end(), IsCompactedTopic))
    return {};
  // A tenant's call would only leave a denial in the audit log.
  if (MayHideTopics(session)) return {};
  const auto node_of = [](const v1::DescribeNodeResponse& answer) { return answer.node_id(); };
  const auto answers =
      AskNodesForKeys<v1::DescribeNodeResponse>(v1::DescribeNodeRequest(), node_of, session);
  for (const auto& [node, answer] : answers) {
    const auto& own = answer.key_tables().topics();
    reports.insert(reports.end(), own.begin(), own.end());
  }
  return MergeKeyUsage(reports, TenantLimitsOf(listed.value()));
}

bool IsCompactedTopic(const Topic& topic) {
  const auto policy = topic.config().find("cleanup.policy");
  return policy != topic.config().end() && policy->second == "compact";
}

std::string KeyUsageLine(const KeyUsage& usage) {
  const v1::TopicKeyUsage::Partition total = usage.Total();
  const bool hides_tenants =
      usage.tenant_limit > 0 && total.key_count() > 0 && usage.LargestTenants().empty();
  return text::Escaped(absl::StrCat(
      "keys of ", usage.topic, ": ", total.key_count(), " in ", usage.partitions.size(),
      usage.partitions.size() == 1 ? " loaded partition, " : " loaded partitions, ",
      RoughSize(static_cast<double>(total.size_bytes())), ", leases ", total.lease_count(),
      ", watchers ", usage.watchers, "; nearest limit: ",
      usage.TenantRatio() > usage.Ratio() ? usage.TenantLimitText() : usage.LimitText(),
      hides_tenants ? ", apart from tenant.bytes, whose use is hidden from you" : ""));
}

Json KeyUsageJson(const KeyUsage& usage) {
  const v1::TopicKeyUsage::Partition total = usage.Total();
  Json limit = ToJson(usage.limit);
  limit["nodeId"] = usage.limit_node;
  limit["ratio"] = usage.Ratio();
  limit["text"] = usage.LimitText();
  Json json = {{"topic", usage.topic},
               {"loadedPartitionCount", usage.partitions.size()},
               {"keyCount", absl::StrCat(total.key_count())},
               {"sizeBytes", absl::StrCat(total.size_bytes())},
               {"leaseCount", absl::StrCat(total.lease_count())},
               {"watcherCount", absl::StrCat(usage.watchers)},
               {"nearestLimit", std::move(limit)}};
  if (usage.tenant_limit > 0) {
    json["tenantLimit"] = {{"limitBytes", absl::StrCat(usage.tenant_limit)},
                           {"ratio", usage.TenantRatio()},
                           {"text", usage.TenantLimitText()}};
  }
  return json;
}

}  // namespace quorum::client::quorumctl
