// The seven ACL roles, and which of them include others. Part of the Bazel target `rules`, which
// quorumctl may use too.
//
// Thread: pure functions.

#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"

namespace quorum::access {

// The numbers are those of quorum.v1.AccessRole, which describes each role. kFence is kWrite plus
// snapshot uploads and named producers, which fence their predecessors like a transactional.id.
enum class Role : uint8_t { kRead = 1, kWrite, kFence, kManage, kObserve, kOperate, kAdmin };

inline constexpr std::array<Role, 7> kRoles = {Role::kRead,   Role::kWrite,   Role::kFence,
                                               Role::kManage, Role::kObserve, Role::kOperate,
                                               Role::kAdmin};

// In lower case, such as "read".
const char* NameOf(Role role);
std::optional<Role> RoleNamed(absl::string_view name);

// True for a role that applies to topics, false for a cluster-wide one.
constexpr bool IsTopicRole(Role role) { return role <= Role::kManage; }

// Whether a grant of `held` allows the calls that need `needed`.
bool Includes(Role held, Role needed);

}  // namespace quorum::access
