#include "base/access/bearer.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "base/access/static_token.h"
#include "base/digest.h"

namespace quorum::access {

absl::StatusOr<Identity> IdentifyBearer(absl::string_view header, const Table* table,
                                        const JwtVerifier* jwts, int64_t now_ms) {
  constexpr absl::string_view kScheme = "Bearer ";
  if (!absl::StartsWithIgnoreCase(header, kScheme)) {
    return absl::UnauthenticatedError("the header `authorization` must be `Bearer` and a token");
  }
  const absl::string_view token = absl::StripAsciiWhitespace(header.substr(kScheme.size()));
  if (!absl::StartsWith(token, kStaticTokenPrefix)) {
    if (jwts != nullptr) return jwts->Verify(token, now_ms);
    return absl::UnauthenticatedError(
        "the token is no static token (qrm_...), and this node takes no JWTs, because it has no "
        "--jwt-issuer");
  }
  if (!IsStaticToken(token)) {
    return absl::UnauthenticatedError(
        "the static token is cut or changed: it must be qrm_ and 43 characters of base64url");
  }
  if (table == nullptr) {
    return absl::UnavailableError(
        "this node has not read the metadata log, which lists the bearer tokens");
  }
  return table->IdentifyToken(DigestOf(token), now_ms);
}

}  // namespace quorum::access
