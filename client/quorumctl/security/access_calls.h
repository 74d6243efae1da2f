// Divides the changes of `access apply` into calls of AlterAccess. A call has a limited size, and
// the cluster's limit of entries must hold after each call.
//
// Additions come before deletions, because a moment without a grant ends a principal's streams. If
// the limit leaves no room for that, each principal's additions and revocations share a call.
// Revocations of administrators and deletions of tokens always come last, so that the caller stays
// authorized.
//
// Thread: a pure function.

#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "client/quorumctl/security/access_file.h"
#include "quorum/v1/admin.pb.h"

namespace quorum::client::quorumctl {

// Each of the `changes` has one entry, and additions precede deletions, as in PlanAccess. Fails if
// the cluster would have too many entries.
absl::StatusOr<std::vector<v1::AlterAccessRequest>> DivideIntoCalls(
    const std::vector<v1::AlterAccessRequest>& changes, const AccessLists& present);

}  // namespace quorum::client::quorumctl
