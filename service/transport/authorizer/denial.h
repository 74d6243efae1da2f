// Whether the ACL entries give a caller the permission that it needs (Need), and the error if it
// does not.
//
// Thread: pure functions.

#pragma once

#include <string>

#include "base/access/table.h"
#include "service/rpc/call_error.h"
#include "service/transport/authorizer/method_rules.h"

namespace quorum::transport {

bool Meets(const access::Table& table, const std::string& principal, const Need& need);

// The least privileged role that grants the permission, or "node".
const char* RoleFor(const Need& need);

// Whether the permission requires the role `fence`, `manage`, `operate` or `admin`.
bool IsWorthAnAuditLine(const Need& need);

// ACCESS_DENIED, or UNAUTHENTICATED for `anonymous` without any grant. It depends only on the
// arguments, so it does not reveal whether the topic exists. `table` is null if there is none yet.
CallError DenialOf(const access::Table* table, const std::string& principal, const Need& need);

}  // namespace quorum::transport
