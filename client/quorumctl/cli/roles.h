// Roles: parses and formats roles and ACL entries (grants), and the hint after an ACL denial.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/error.h"
#include "quorum/v1/admin.pb.h"

namespace quorum::client::quorumctl {

// "read" to "admin", in the order of their numbers.
std::vector<std::string> RoleNames();
std::string RoleName(v1::AccessRole role);
// Takes "read" and "ACCESS_ROLE_READ", in any case.
std::optional<v1::AccessRole> ParseRole(const std::string& text);

// Why a cluster would reject the entry, or "". Its role must be valid.
std::string FindGrantError(const v1::AccessGrant& grant);

// The arguments of `access grant`, quoted for a shell: "cn:shop write 'orders-*'".
std::string GrantArguments(const v1::AccessGrant& grant);

// The ACL entry that a whole verb (subcommand) needs, as far as its command line tells.
struct Need {
  v1::AccessRole role = v1::ACCESS_ROLE_UNSPECIFIED;
  std::string topic = {};
};

// The suggested fix (the `do:` line of the output) for an error with IsDenial. The error alone may
// not suffice: later RPCs may need a higher role, and a node that denies a request before parsing
// it does not know the topic. `need` supplies both.
std::string DenialAdvice(const Error& error, const Need& need, bool has_token);

}  // namespace quorum::client::quorumctl
