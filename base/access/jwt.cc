#include "base/access/jwt.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "base/access/strict_json.h"
#include "base/text/shown.h"

namespace quorum::access {
namespace {

// The issuer's clock may be ahead of this node's.
constexpr int64_t kNotBeforeLeewayMs = 60'000;
constexpr size_t kShownKidBytesMax = 100;
constexpr char kUnknownKeyPrefix[] = "unknown signing key: ";

template <typename... Words>
absl::Status RefuseJwt(const Words&... words) {
  return absl::UnauthenticatedError(absl::StrCat(words...));
}

// Takes only the one spelling of RFC 7515, without padding and blanks.
std::optional<std::string> DecodePart(absl::string_view part) {
  std::string bytes;
  if (!absl::WebSafeBase64Unescape(part, &bytes) || absl::WebSafeBase64Escape(bytes) != part) {
    return std::nullopt;
  }
  return bytes;
}

absl::StatusOr<nlohmann::json> ParsePart(absl::string_view part, const char* name) {
  const std::optional<std::string> text = DecodePart(part);
  if (!text.has_value()) return RefuseJwt("the ", name, " of the JWT is not base64url");
  absl::StatusOr<nlohmann::json> object = ParseJsonObject(*text);
  if (!object.ok()) return RefuseJwt("the ", name, " of the JWT ", object.status().message());
  return object;
}

// Keys and URLs in the header (`jwk`, `jku`, `x5c`, `x5u`) are never read.
absl::Status CheckSignature(const KeySet& keys, const nlohmann::json& header,
                            absl::string_view signed_text, absl::string_view last_part) {
  if (FindMember(header, "crit") != nullptr) {
    return RefuseJwt("the header of the JWT has `crit`, and this node knows no extension");
  }
  const std::string algorithm = TextMember(header, "alg");
  if (algorithm != "RS256" && algorithm != "ES256") {
    return RefuseJwt("the `alg` of the JWT is neither RS256 nor ES256");
  }
  const std::optional<std::string> signature = DecodePart(last_part);
  if (!signature.has_value()) return RefuseJwt("the signature of the JWT is not base64url");
  const std::string kid = TextMember(header, "kid");
  const std::vector<const VerifyingKey*> candidates = keys.Find(kid);
  for (const VerifyingKey* key : candidates) {
    if (key->algorithm == algorithm && key->VerifySignature(signed_text, *signature)) {
      return absl::OkStatus();
    }
  }
  for (const SkippedKey& key : keys.skipped()) {
    if (key.kid == kid && candidates.empty()) return RefuseJwt(kUnknownKeyPrefix, key.ToString());
  }
  // An issuer may give a new key the `kid` of the old one, so a wrong signature counts too.
  return RefuseJwt(kUnknownKeyPrefix, "the node has no key with the JWT's `kid` '",
                   text::Shown(kid.substr(0, kShownKidBytesMax)), "'",
                   candidates.empty() ? "" : " that fits its `alg` and signature");
}

// A time in seconds, which may have a fraction. Absent unless the claim is a number.
std::optional<int64_t> MillisecondsOf(const nlohmann::json* claim) {
  if (claim == nullptr || !claim->is_number()) return std::nullopt;
  return static_cast<int64_t>(
      std::clamp(claim->get<double>() * 1000, 0.0, static_cast<double>(kExpiryMsMax)));
}

// An unauthenticated caller is not told the right issuers.
absl::Status RefuseIssuer(const std::string& issuer, const JwtClaims& wanted, bool is_signed) {
  if (issuer.empty()) return RefuseJwt("the JWT has no string as its issuer (`iss`)");
  if (wanted.issuers_follow_keys) {
    return RefuseJwt(kUnknownKeyPrefix, "the node has no key for the JWT's issuer (`iss`) '",
                     text::Shown(issuer), "'");
  }
  return RefuseJwt("the issuer (`iss`) of the JWT is not ",
                   is_signed ? absl::StrJoin(wanted.issuers, " or ") : "the node's --jwt-issuer");
}

absl::StatusOr<Identity> JudgeClaims(const nlohmann::json& claims, const JwtClaims& wanted,
                                     int64_t now_ms) {
  const nlohmann::json* audience = FindMember(claims, "aud");
  if (audience == nullptr || !HoldsText(*audience, wanted.audience)) {
    return RefuseJwt("the audience (`aud`) of the JWT does not contain ", wanted.audience);
  }
  const std::optional<int64_t> expires_ms = MillisecondsOf(FindMember(claims, "exp"));
  if (!expires_ms.has_value()) return RefuseJwt("the JWT has no number as its expiry (`exp`)");
  if (now_ms >= *expires_ms) {
    const std::string end =
        absl::FormatTime("%FT%TZ", absl::FromUnixMillis(*expires_ms), absl::UTCTimeZone());
    return RefuseJwt("the JWT has expired at ", end, ": send a new one");
  }
  if (const nlohmann::json* start = FindMember(claims, "nbf")) {
    const std::optional<int64_t> start_ms = MillisecondsOf(start);
    if (!start_ms.has_value()) return RefuseJwt("the start (`nbf`) of the JWT is no number");
    if (*start_ms - kNotBeforeLeewayMs > now_ms) {
      return RefuseJwt("the JWT is not valid yet (`nbf`): compare the clocks of issuer and node");
    }
  }
  const std::optional<std::string> principal = MakePrincipal(kJwtKind, TextMember(claims, "sub"));
  if (!principal.has_value()) {
    return RefuseJwt("the subject (`sub`) of the JWT is not 1 to ", kNameSizeMax,
                     " printable ASCII characters");
  }
  return Identity{*principal, expires_ms};
}

}  // namespace

bool IsUnknownKey(const absl::Status& refusal) {
  return absl::StartsWith(refusal.message(), kUnknownKeyPrefix);
}

absl::StatusOr<Identity> JwtVerifier::VerifyUncached(absl::string_view token,
                                                     int64_t now_ms) const {
  const std::vector<absl::string_view> parts = absl::StrSplit(token, absl::MaxSplits('.', 3));
  if (parts.size() != 3) {
    return RefuseJwt("the token is neither a static token (qrm_...) nor a JWT of three parts");
  }
  const absl::StatusOr<nlohmann::json> header = ParsePart(parts[0], "header");
  if (!header.ok()) return header.status();
  const absl::Status signature =
      CheckSignature(keys_, *header, token.substr(0, token.rfind('.')), parts[2]);
  if (!signature.ok() && !IsUnknownKey(signature)) return signature;
  const absl::StatusOr<nlohmann::json> claims = ParsePart(parts[1], "payload");
  if (!claims.ok()) return claims.status();
  const std::string issuer = TextMember(*claims, "iss");
  if (issuer.empty() || !wanted_.issuers.contains(issuer)) {
    return RefuseIssuer(issuer, wanted_, /*is_signed=*/signature.ok());
  }
  if (!signature.ok()) return signature;
  return JudgeClaims(*claims, wanted_, now_ms);
}

absl::StatusOr<Identity> JwtVerifier::Verify(absl::string_view token, int64_t now_ms) const {
  const Digest digest = DigestOf(token);
  {
    MutexLock lock(&mutex_);
    const auto found = cached_.find(digest);
    if (found != cached_.end() && now_ms < *found->second.expires_ms) return found->second;
  }
  absl::StatusOr<Identity> identity = VerifyUncached(token, now_ms);
  if (identity.ok()) Remember(digest, *identity, now_ms);
  return identity;
}

// A full cache gives up the token that expires first.
void JwtVerifier::Remember(const Digest& digest, const Identity& identity, int64_t now_ms) const {
  MutexLock lock(&mutex_);
  while (!by_expiry_.empty() &&
         (by_expiry_.size() >= cached_max_ || by_expiry_.begin()->first <= now_ms)) {
    cached_.erase(by_expiry_.begin()->second);
    by_expiry_.erase(by_expiry_.begin());
  }
  cached_.emplace(digest, identity);
  by_expiry_.emplace(*identity.expires_ms, digest);
}

size_t JwtVerifier::CountCached() const {
  MutexLock lock(&mutex_);
  return cached_.size();
}

}  // namespace quorum::access
