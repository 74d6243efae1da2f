// KeyUsage: the keys of a topic in the whole cluster. Each node knows only its own tables and
// watchers, so their reports are merged.
//
// Thread: the functions with a Session on the main thread; the others are pure.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/admin.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

// The setting tenant.bytes, by the id of each topic that has it.
using TenantLimits = std::map<uint64_t, uint64_t>;
TenantLimits TenantLimitsOf(const std::vector<Topic>& topics);

struct KeyUsage {
  // The sum of `partitions`.
  v1::TopicKeyUsage::Partition Total() const;
  // The five largest of `partitions`, the largest first. Tenants of one name count together.
  std::vector<v1::TopicKeyUsage::Tenant> LargestTenants() const;
  // The largest within one partition, which is what tenant.bytes limits. Empty if none is known.
  v1::TopicKeyUsage::Tenant LargestTenant() const;
  // False if no known key has a slash.
  bool HasTenants() const;
  // The share of `tenant_limit` that LargestTenant uses; 0 without that limit.
  double TenantRatio() const;
  // "310% of tenant.bytes (1.0 MiB)"
  std::string TenantLimitText() const;
  // The used share of `limit`; at least 1 if a table does not fit.
  double Ratio() const;
  // "81% of the 16.0 MiB for leases in live:0"
  std::string LimitText() const;

  std::string topic;
  // The partitions that a node has loaded: the leader's table, or else the one with most keys.
  std::map<uint32_t, v1::TopicKeyUsage::Partition> partitions;
  uint64_t watchers = 0;
  // tenant.bytes; 0 if the topic has none, or if it is not known.
  uint64_t tenant_limit = 0;
  // The fullest of the other limits on any node.
  v1::TopicKeyUsage::Limit limit;
  int32_t limit_node = 0;
};

// Takes one report for each topic and node. The topics nearest to a limit come first, and among
// equals the largest. Those without a table or a watcher are left out.
std::vector<KeyUsage> MergeKeyUsage(const std::vector<v1::TopicKeyUsage>& reports,
                                    const TenantLimits& tenant_limits = {});

// Asks the live nodes about one topic, or about all, which needs the observe role. A failure only
// leaves numbers out.
std::vector<KeyUsage> ReadKeyUsage(const std::optional<std::string>& topic, const Session& session);

bool IsCompactedTopic(const Topic& topic);

// "keys of live: 12 in 1 loaded partition, ...", without a line feed.
std::string KeyUsageLine(const KeyUsage& usage);
// Without the partitions.
Json KeyUsageJson(const KeyUsage& usage);

}  // namespace quorum::client::quorumctl
