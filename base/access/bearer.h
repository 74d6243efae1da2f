// Authenticates a caller by its `authorization` header.
//
// Thread: any.

#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/access/jwt.h"
#include "base/access/principal.h"
#include "base/access/table.h"

namespace quorum::access {

// `header` is the whole value: `Bearer`, and a static token or a JWT. `table` (ACLs and tokens) is
// null until the node has read the cluster metadata. `jwts` is null without --jwt-issuer.
//
// UNAVAILABLE for a static token without a table, because the node cannot verify it yet. Every
// other error is UNAUTHENTICATED. No message contains a secret.
absl::StatusOr<Identity> IdentifyBearer(absl::string_view header, const Table* table,
                                        const JwtVerifier* jwts, int64_t now_ms);

}  // namespace quorum::access
