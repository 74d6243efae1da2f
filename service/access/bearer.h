// Names the caller who has sent the header `authorization`.
//
// Thread: any.

#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "service/access/jwt.h"
#include "service/access/principal.h"
#include "service/access/table.h"

namespace quorum::access {

// `header` is the whole value: `Bearer`, and a static token or a JWT. `table` is null while the
// node has not read the cluster metadata, and `jwts` on a node without --jwt-issuer.
//
// UNAVAILABLE for a static token without a table, because the node cannot judge it yet. Every other
// error is UNAUTHENTICATED. No message holds a secret.
absl::StatusOr<Identity> IdentifyBearer(absl::string_view header, const Table* table,
                                        const JwtVerifier* jwts, int64_t now_ms);

}  // namespace quorum::access
