// The access control entries in the cluster metadata (ACL entries or "grants", static tokens, and
// quotas of principals and of topics), a change of them, and their stateless validation. Part of
// the Bazel target //base/access:rules, so quorumctl validates exactly as the controller does.
//
// Thread: plain values and pure functions.

#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/access/role.h"
#include "base/digest.h"

namespace quorum::access {

// The most entries of each kind in a cluster, and of all kinds in one change.
inline constexpr size_t kEntriesMax = 10'000;
inline constexpr size_t kChangeEntriesMax = 1'000;

struct AclEntry {
  // A pattern (principal.h).
  std::string principal;
  Role role = Role::kRead;
  // A pattern; empty for a cluster-wide role.
  std::string topic = {};

  auto operator<=>(const AclEntry&) const = default;
};

// A static token (static_token.h). Its holder is the principal `token:NAME`.
struct Token {
  std::string name;
  Digest digest;
  // In milliseconds since 1970 UTC. Absent: never.
  std::optional<int64_t> expires_ms = std::nullopt;

  bool IsExpired(int64_t now_ms) const { return expires_ms.has_value() && now_ms >= *expires_ms; }
  bool operator==(const Token&) const = default;
};

// The limits of each principal that matches the pattern, per node. An absent limit is no limit.
struct Quota {
  std::string principal;
  std::optional<uint64_t> write_bytes_per_second = std::nullopt;
  std::optional<uint64_t> read_bytes_per_second = std::nullopt;
  std::optional<uint32_t> calls_max = std::nullopt;

  bool operator==(const Quota&) const = default;
};

// The limit on the total partitions of all topics that match the pattern.
struct TopicQuota {
  std::string topic;
  uint32_t partitions_max = 0;

  bool operator==(const TopicQuota&) const = default;
};

// All entries of a cluster. The key of each map is the first field of its value.
struct Entries {
  std::set<AclEntry> grants;
  std::map<std::string, Token> tokens;
  std::map<std::string, Quota> quotas;
  std::map<std::string, TopicQuota> topic_quotas;

  size_t size() const {
    return grants.size() + tokens.size() + quotas.size() + topic_quotas.size();
  }
};

// The lists of quorum.v1.AlterAccessRequest.
struct Change {
  std::vector<AclEntry> put_grants;
  std::vector<AclEntry> delete_grants;
  std::vector<Token> put_tokens;
  std::vector<std::string> delete_tokens;
  std::vector<Quota> put_quotas;
  std::vector<std::string> delete_quotas;
  std::vector<TopicQuota> put_topic_quotas;
  std::vector<std::string> delete_topic_quotas;

  size_t size() const {
    return put_grants.size() + delete_grants.size() + put_tokens.size() + delete_tokens.size() +
           put_quotas.size() + delete_quotas.size() + put_topic_quotas.size() +
           delete_topic_quotas.size();
  }
};

// Validation: these return an error message for the user, or an empty string for a valid entry.
std::string FindFault(const AclEntry& grant);
std::string FindFault(const Token& token);
std::string FindFault(const Quota& quota);
std::string FindFault(const TopicQuota& quota);
std::string FindTokenNameFault(absl::string_view name);

struct ChangeFault {
  // Such as "put_grants[2]".
  std::string field;
  std::string why;
};

// Checks the size of a change and each of its entries. An entry may be repeated, but no two entries
// may contradict each other, because the lists have no order among them.
std::optional<ChangeFault> FindFault(const Change& change);

}  // namespace quorum::access
