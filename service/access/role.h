// The seven roles, and which of them include others. Part of the target `rules`, which quorumctl
// may use too.
//
// Thread: pure functions.

#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"

namespace quorum::access {

// The numbers are those of quorum.v1.AccessRole.
enum class Role : uint8_t { kRead = 1, kWrite, kFence, kManage, kObserve, kOperate, kAdmin };

inline constexpr std::array<Role, 7> kRoles = {Role::kRead,   Role::kWrite,   Role::kFence,
                                               Role::kManage, Role::kObserve, Role::kOperate,
                                               Role::kAdmin};

// In lower case, such as "read".
const char* NameOf(Role role);
std::optional<Role> RoleNamed(absl::string_view name);

// True for a role that holds for topics, false for one that holds for the cluster.
constexpr bool IsTopicRole(Role role) { return role <= Role::kManage; }

// Whether a grant of `held` allows the calls that need `needed`.
bool Includes(Role held, Role needed);

}  // namespace quorum::access
