#include "base/access/entries.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/access/key_prefix.h"
#include "base/access/principal.h"
#include "base/access/static_token.h"
#include "base/text/shown.h"

namespace quorum::access {
namespace {

const AclEntry& KeyOfEntry(const AclEntry& grant) { return grant; }
const std::string& KeyOfEntry(const Token& token) { return token.name; }
const std::string& KeyOfEntry(const Quota& quota) { return quota.principal; }
const std::string& KeyOfEntry(const TopicQuota& quota) { return quota.topic; }

// Checks the two lists of one kind, whose names end in `kind`.
template <typename Entry, typename Key, typename FindKeyFault>
std::optional<ChangeFault> FindListFault(const char* kind, const std::vector<Entry>& puts,
                                         const std::vector<Key>& deletes,
                                         FindKeyFault find_key_fault) {
  const auto field = [kind](const char* verb, size_t i) {
    return absl::StrCat(verb, kind, "[", i, "]");
  };
  std::map<Key, size_t> put_at;
  for (size_t i = 0; i < puts.size(); ++i) {
    std::string why = FindFault(puts[i]);
    const size_t first = put_at.emplace(KeyOfEntry(puts[i]), i).first->second;
    if (why.empty() && !(puts[first] == puts[i])) {
      why = absl::StrCat(field("put_", first), " gives the same name other values: keep one");
    }
    if (!why.empty()) return ChangeFault{field("put_", i), std::move(why)};
  }
  for (size_t i = 0; i < deletes.size(); ++i) {
    std::string why = find_key_fault(deletes[i]);
    if (const auto put = put_at.find(deletes[i]); why.empty() && put != put_at.end()) {
      why = absl::StrCat(field("put_", put->second), " puts the same entry: keep one of the two");
    }
    if (!why.empty()) return ChangeFault{field("delete_", i), std::move(why)};
  }
  return std::nullopt;
}

}  // namespace

std::string FindFault(const AclEntry& grant) {
  if (std::string fault = FindPrincipalPatternFault(grant.principal); !fault.empty()) return fault;
  const char* role = NameOf(grant.role);
  if (!RoleNamed(role).has_value()) {
    return "an ACL entry needs one of the roles read, write, fence, manage, observe, operate and "
           "admin";
  }
  if (!IsTopicRole(grant.role)) {
    if (grant.topic.empty()) return "";
    return absl::StrCat("the role ", role, " holds for the whole cluster, so it takes no topic");
  }
  if (const std::optional<PrefixPattern> pattern = SplitPrefixPattern(grant.topic)) {
    if (grant.role == Role::kRead || grant.role == Role::kWrite) return FindFault(*pattern);
    return absl::StrCat("the role ", role,
                        " holds for whole topics: a prefix takes only read or write");
  }
  if (!grant.topic.empty()) return FindTopicPatternFault(grant.topic);
  return absl::StrCat("the role ", role, " needs a topic, or '*' for all topics");
}

std::string FindTokenNameFault(absl::string_view name) {
  if (absl::StartsWith(name, kStaticTokenPrefix)) {
    return "the name of a token must not begin with qrm_ as its secret does, because names are "
           "listed and logged";
  }
  if (IsName(name) && name.find_first_of(" *") == absl::string_view::npos) return "";
  return absl::StrCat("'", text::Shown(name), "' is no name of a token: a name has 1 to ",
                      kNameSizeMax, " printable ASCII characters, without blanks and '*'");
}

std::string FindFault(const Token& token) {
  const int64_t expires_ms = token.expires_ms.value_or(0);
  if (expires_ms < 0 || expires_ms > kExpiryMsMax) {
    return "the expiry of a token must lie in the years 1970 to 9999";
  }
  return FindTokenNameFault(token.name);
}

std::string FindFault(const Quota& quota) {
  if (quota.write_bytes_per_second == 0U || quota.read_bytes_per_second == 0U ||
      quota.calls_max == 0U) {
    return "a quota of 0 is not valid: omit the limit for no limit, or revoke the ACL entries";
  }
  return FindPrincipalPatternFault(quota.principal);
}

std::string FindFault(const TopicQuota& quota) {
  if (quota.partitions_max == 0) return "a quota of topics needs a partitions_max of at least 1";
  return FindTopicPatternFault(quota.topic);
}

std::optional<ChangeFault> FindFault(const Change& change) {
  if (change.size() > kChangeEntriesMax) {
    return ChangeFault{"", absl::StrCat("the change has ", change.size(), " entries, but at most ",
                                        kChangeEntriesMax, " are allowed: split it")};
  }
  std::optional<ChangeFault> fault =
      FindListFault("grants", change.put_grants, change.delete_grants,
                    [](const AclEntry& grant) { return FindFault(grant); });
  if (fault.has_value()) return fault;
  fault = FindListFault("tokens", change.put_tokens, change.delete_tokens, FindTokenNameFault);
  if (fault.has_value()) return fault;
  fault =
      FindListFault("quotas", change.put_quotas, change.delete_quotas, FindPrincipalPatternFault);
  if (fault.has_value()) return fault;
  return FindListFault("topic_quotas", change.put_topic_quotas, change.delete_topic_quotas,
                       FindTopicPatternFault);
}

}  // namespace quorum::access
