// Roles: the text of roles and ACL entries, and the advice after a denial.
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

// Empty if a cluster would accept the entry, whose role must be valid.
std::string FindGrantFault(const v1::AccessGrant& grant);

// The word, quoted if a shell needs that.
std::string ShellWord(const std::string& word);

// The arguments of `access grant`, quoted for a shell: "cn:shop write 'orders-*'".
std::string GrantWords(const v1::AccessGrant& grant);

// The ACL entry that a whole verb needs, as far as its command line tells.
struct Need {
  v1::AccessRole role = v1::ACCESS_ROLE_UNSPECIFIED;
  std::string topic = {};
};

// The `do:` line for an error with IsDenial. A verb's first call may need less than its later ones,
// and a node that refuses a call unread does not know the topic. `need` makes up for both.
std::string DenialAdvice(const Error& error, const Need& need, bool has_token);

}  // namespace quorum::client::quorumctl
