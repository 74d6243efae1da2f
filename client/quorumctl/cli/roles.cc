#include "client/quorumctl/cli/roles.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/access/entries.h"
#include "base/access/role.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kRolePrefix[] = "ACCESS_ROLE_";

// A verb that needs a role for more than looking can also look with it.
int RankOf(v1::AccessRole role) {
  if (role == v1::ACCESS_ROLE_UNSPECIFIED) return -1;
  return role == v1::ACCESS_ROLE_READ || role == v1::ACCESS_ROLE_OBSERVE ? 0 : role;
}

}  // namespace

std::vector<std::string> RoleNames() {
  std::vector<std::string> names;
  for (int role = v1::ACCESS_ROLE_READ; role <= v1::AccessRole_MAX; ++role) {
    names.push_back(RoleName(static_cast<v1::AccessRole>(role)));
  }
  return names;
}

std::string RoleName(v1::AccessRole role) {
  if (!v1::AccessRole_IsValid(role)) return absl::StrCat(static_cast<int>(role));
  return absl::AsciiStrToLower(absl::StripPrefix(v1::AccessRole_Name(role), kRolePrefix));
}

std::optional<v1::AccessRole> ParseRole(const std::string& text) {
  const std::string upper = absl::AsciiStrToUpper(text);
  v1::AccessRole role = v1::ACCESS_ROLE_UNSPECIFIED;
  const bool known =
      v1::AccessRole_Parse(absl::StrCat(kRolePrefix, absl::StripPrefix(upper, kRolePrefix)), &role);
  if (!known || role == v1::ACCESS_ROLE_UNSPECIFIED) return std::nullopt;
  return role;
}

std::string FindGrantError(const v1::AccessGrant& grant) {
  const auto role = static_cast<access::Role>(grant.role());
  return access::FindFault(access::AclEntry{grant.principal(), role, grant.topic()});
}

std::string GrantArguments(const v1::AccessGrant& grant) {
  return absl::StrCat(ShellQuote(grant.principal()), " ", RoleName(grant.role()),
                      grant.topic().empty() ? "" : " " + ShellQuote(grant.topic()));
}

std::string DenialAdvice(const Error& error, const Need& need, bool has_token) {
  if (error.origin != Error::Origin::kServer) {
    return "this may be the peer port, which accepts only node certificates; use the client port "
           "in --bootstrap, or a node's directory in --tls-dir";
  }
  if (error.code == google::rpc::UNAUTHENTICATED) {
    return has_token ? "pass a valid bearer token with --token-file; an administrator can issue "
                       "one with quorumctl token create NAME"
                     : "authenticate with mTLS (--tls-dir) or a bearer token (--token-file)";
  }
  if (error.Detail("role") == "node") {
    return "only nodes may make this call, on their peer port";
  }
  // The entry that the error names would open the keys of all tenants.
  if (absl::StrContains(error.message, " is confined to prefixes in ")) {
    return "name a key or a prefix that your ACL entries cover: quorumctl access whoami";
  }
  const v1::AccessRole named =
      ParseRole(error.Detail("role")).value_or(v1::ACCESS_ROLE_UNSPECIFIED);
  v1::AccessGrant grant;
  grant.set_principal(error.Detail("principal"));
  if (grant.principal().empty()) grant.set_principal("PRINCIPAL");
  // A denied description names read too, although any role would do. Only the message differs.
  const bool lacks_read =
      absl::StrContains(error.message, "lacks the role read") &&
      (need.role == v1::ACCESS_ROLE_WRITE || need.role == v1::ACCESS_ROLE_FENCE);
  grant.set_role(lacks_read || RankOf(named) > RankOf(need.role) ? named : need.role);
  if (grant.role() == v1::ACCESS_ROLE_UNSPECIFIED) grant.set_role(v1::ACCESS_ROLE_OBSERVE);
  if (access::IsTopicRole(static_cast<access::Role>(grant.role()))) {
    grant.set_topic(error.Detail("topic"));
    if (grant.topic().empty()) grant.set_topic(need.topic.empty() ? "TOPIC" : need.topic);
  }
  // No ACL entry can name an internal topic.
  if (absl::StartsWith(grant.topic(), "__")) {
    grant.set_role(v1::ACCESS_ROLE_ADMIN);
    grant.clear_topic();
  }
  std::vector<std::string> arguments = {grant.principal(), RoleName(grant.role())};
  if (!grant.topic().empty()) arguments.push_back(grant.topic());
  return Suggest("access grant", arguments);
}

}  // namespace quorum::client::quorumctl
