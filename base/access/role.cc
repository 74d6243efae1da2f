#include "base/access/role.h"

namespace quorum::access {

const char* NameOf(Role role) {
  constexpr std::array kNames = {"",       "read",    "write",   "fence",
                                 "manage", "observe", "operate", "admin"};
  static_assert(kNames.size() == kRoles.size() + 1);
  return role <= kRoles.back() ? kNames[static_cast<uint8_t>(role)] : "";
}

std::optional<Role> RoleNamed(absl::string_view name) {
  for (const Role role : kRoles) {
    if (name == NameOf(role)) return role;
  }
  return std::nullopt;
}

bool Includes(Role held, Role needed) {
  if (held == needed || held == Role::kAdmin) return true;
  if (held == Role::kManage) return IsTopicRole(needed);
  return (held == Role::kFence && needed == Role::kWrite) ||
         (held == Role::kOperate && needed == Role::kObserve);
}

}  // namespace quorum::access
