#include "service/access/role.h"

namespace quorum::access {

const char* NameOf(Role role) {
  switch (role) {
    case Role::kRead:
      return "read";
    case Role::kWrite:
      return "write";
    case Role::kFence:
      return "fence";
    case Role::kManage:
      return "manage";
    case Role::kObserve:
      return "observe";
    case Role::kOperate:
      return "operate";
    case Role::kAdmin:
      return "admin";
  }
  return "";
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
