#include "service/transport/authorizer/denial.h"

#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/access/principal.h"
#include "base/access/role.h"
#include "base/text/shown.h"

namespace quorum::transport {
namespace {

using access::Role;

// Absent if no role meets the need.
std::optional<Role> LeastRole(const Need& need) {
  const bool of_system = need.topic.has_value() && absl::StartsWith(*need.topic, "__");
  switch (need.right) {
    case Right::kNothing:
    case Right::kAnyGrant:
    case Right::kObserve:
      return Role::kObserve;
    case Right::kDescribe:
      return need.topic.has_value() && !of_system ? Role::kRead : Role::kObserve;
    case Right::kRead:
      return of_system ? Role::kAdmin : Role::kRead;
    case Right::kWrite:
      return of_system ? Role::kAdmin : Role::kWrite;
    case Right::kFence:
      return of_system ? Role::kAdmin : Role::kFence;
    case Right::kManage:
      return of_system ? Role::kAdmin : Role::kManage;
    case Right::kOperate:
      return Role::kOperate;
    case Right::kAdmin:
      return Role::kAdmin;
    case Right::kNode:
      break;
  }
  return std::nullopt;
}

// Continues a sentence that begins with the principal.
std::string ExplainLack(const Need& need) {
  const std::optional<Role> role = LeastRole(need);
  if (!role.has_value()) {
    return "may not make this call: it is only for nodes, on the port of --peer-listen-address";
  }
  const char* name = access::NameOf(*role);
  const bool on_topic = access::IsTopicRole(*role);
  if (on_topic && need.topic == "")
    return absl::StrCat("needs ", name, " on a topic, and names none");
  std::string lack = absl::StrCat("lacks the role ", name);
  if (on_topic) absl::StrAppend(&lack, " on ", need.topic.value_or("any topic"));
  if (need.right == Right::kAnyGrant || need.right == Right::kDescribe) {
    lack = need.topic.has_value() ? "has no role on " + *need.topic : "has no ACL entry";
  }
  // Only quorumctl composes the command, because it quotes the names for a shell.
  return absl::StrCat(lack, ": ask an administrator to grant the role ", name);
}

// It must not suggest an entry for the whole topic, which would open the keys of all tenants.
std::string ExplainLackOfTenant(const Need& need) {
  const std::string keys = need.key.has_value() ? absl::StrCat("\"", text::Shown(*need.key), "\"")
                                                : "all keys, as this call needs";
  return absl::StrCat("is confined to prefixes in ", *need.topic, ", and lacks the role ",
                      RoleFor(need), " on ", keys,
                      ": use the calls for keys, and begin each key with a prefix and its slash");
}

}  // namespace

bool Meets(const access::Table& table, const std::string& principal, const Need& need) {
  if (need.right == Right::kNothing) return true;
  if (need.right == Right::kAnyGrant || need.right == Right::kDescribe) {
    return need.topic.has_value() ? table.MayDescribe(principal, *need.topic)
                                  : table.HasAnyGrant(principal);
  }
  const std::optional<Role> role = LeastRole(need);
  if (!role.has_value()) return false;
  if (!need.topic.has_value()) return table.HasAnywhere(principal, *role);
  return need.key.has_value() ? table.AllowsKey(principal, *role, *need.topic, *need.key)
                              : table.Allows(principal, *role, *need.topic);
}

const char* RoleFor(const Need& need) {
  const std::optional<Role> role = LeastRole(need);
  return role.has_value() ? access::NameOf(*role) : access::kNode;
}

bool IsWorthAnAuditLine(const Need& need) {
  const std::optional<Role> role = LeastRole(need);
  return role == Role::kFence || role == Role::kManage || role == Role::kOperate ||
         role == Role::kAdmin;
}

CallError DenialOf(const access::Table* table, const std::string& principal, const Need& need) {
  const bool has_a_grant = table != nullptr && table->HasAnyGrant(principal);
  const bool is_tenant = has_a_grant && need.topic.has_value() &&
                         (need.right == Right::kRead || need.right == Right::kWrite) &&
                         table->HasPrefixIn(principal, *need.topic);
  CallError error =
      principal == access::kAnonymous && !has_a_grant
          ? CallError(
                v1::ERROR_REASON_UNAUTHENTICATED,
                absl::StrCat("the call has neither a token nor a certificate, and anonymous has no "
                             "ACL entry: send the credentials of a principal with the role ",
                             RoleFor(need)))
          : CallError(v1::ERROR_REASON_ACCESS_DENIED,
                      absl::StrCat(principal, " ",
                                   is_tenant ? ExplainLackOfTenant(need) : ExplainLack(need)));
  error.With("principal", principal).With("role", RoleFor(need)).Refused();
  if (need.topic.has_value()) error.With("topic", *need.topic);
  return error;
}

}  // namespace quorum::transport
