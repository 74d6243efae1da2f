// The header `authorization`: static tokens and JWTs. The target signs each JWT itself, so that
// mutations reach the claims.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"
#include "base/access/bearer.h"
#include "base/access/static_token.h"
#include "base/check.h"
#include "tests/base/access/signer.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

constexpr int64_t kNowMs = 1'800'000'000'000;
constexpr char kHeader[] = R"({"alg":"ES256","kid":"k1"})";
constexpr char kClaims[] = R"({"iss":"issuer","aud":"quorum","sub":"api","exp":1800000001})";

const access::Signer& Issuer() {
  static const access::Signer signer;
  return signer;
}

std::string Secret() { return access::MakeStaticToken({'s'}); }

absl::StatusOr<access::Identity> Identify(absl::string_view header) {
  static const access::Table table({{}, {{"ci", {"ci", DigestOf(Secret())}}}, {}, {}});
  static const access::JwtVerifier verifier(
      access::KeySet::Parse(absl::StrCat(R"({"keys":[)", Issuer().Jwk(R"("kid":"k1",)"), "]}"))
          .value(),
      {{"issuer"}, "quorum"}, 16);
  absl::StatusOr<access::Identity> identity = IdentifyBearer(header, &table, &verifier, kNowMs);
  CHECK_LE(verifier.CountCached(), 16u);
  if (!identity.ok()) {
    CHECK(absl::IsUnauthenticated(identity.status()));
    return identity;
  }
  CHECK(access::IsPrincipal(identity->principal) && absl::StrContains(identity->principal, ':'));
  const int64_t expires_ms = identity->expires_ms.value_or(access::kExpiryMsMax);
  CHECK(expires_ms > kNowMs && expires_ms <= access::kExpiryMsMax);
  CHECK_EQ(IdentifyBearer(header, &table, &verifier, kNowMs).value().principal,
           identity->principal);
  if (identity->expires_ms.has_value()) {
    CHECK(!IdentifyBearer(header, &table, &verifier, expires_ms).ok());
  }
  return identity;
}

// A JWT whose text ends with its second dot gets its signature. Nothing else may pass as a JWT.
Rewritten CheckBearer(absl::string_view input) {
  std::string header(input);
  const size_t token = header.rfind(' ') + 1;
  const bool signs = absl::EndsWith(header, ".");
  if (signs) header += Issuer().Sign(header.substr(token, header.size() - 1 - token));
  const auto identity = Identify(header);
  if (!identity.ok()) return Refused(identity.status());
  CHECK(absl::StartsWith(identity->principal, "jwt:") ? signs : absl::StrContains(input, Secret()));
  return std::string(input);
}

Rewritten CheckHeader(absl::string_view input) {
  const auto identity = Identify("Bearer " + Issuer().Jwt(input, kClaims));
  if (!identity.ok()) return Refused(identity.status());
  CHECK_EQ(identity->principal, "jwt:api");
  CHECK(absl::StrContains(input, "ES256") || absl::StrContains(input, "\\u"));
  return std::string(input);
}

Rewritten CheckClaims(absl::string_view input) {
  const auto identity = Identify("Bearer " + Issuer().Jwt(kHeader, input));
  if (!identity.ok()) return Refused(identity.status());
  CHECK(identity->expires_ms.has_value());
  // Without escapes, each value stands in the text as it is.
  if (absl::StrContains(input, '\\')) return std::string(input);
  const std::string subject = absl::StrReplaceAll(identity->principal.substr(4), {{"\\x2a", "*"}});
  for (const std::string& value : std::vector<std::string>{subject, "issuer", "quorum"}) {
    CHECK(absl::StrContains(input, absl::StrCat("\"", value, "\"")));
  }
  return std::string(input);
}

}  // namespace

std::vector<Parser> Parsers() {
  // A change of base64 spoils most texts, so one claim is long and has no meaning.
  const std::string long_claims = absl::StrCat(R"({"jti":")", std::string(300, 'a'), "\",",
                                               absl::string_view(kClaims).substr(1));
  return {
      {"bearer",
       CheckBearer,
       {"Bearer " + Secret(), absl::StrCat("bearer ", absl::WebSafeBase64Escape(kHeader), ".",
                                           absl::WebSafeBase64Escape(long_claims), ".")}},
      {"header",
       CheckHeader,
       {kHeader, R"({"typ":"JWT","kid":"k\u0031","alg":"ES256","jwk":{"kty":"oct"},"x5c":[""]})"}},
      {"claims",
       CheckClaims,
       {kClaims,
        R"({"aud":["other","quorum"],"exp":1.9e9,"iat":1799999000,"iss":"issuer",)"
        R"("kubernetes.io":{"namespace":"shop","pod":{"name":"api-0","uid":null}},)"
        R"("nbf":1800000059.5,"sub":"system:serviceaccount:shop:api"})",
        R"({"iss":"issuer","aud":"quorum","sub":"*.shop","exp":1800000001})"}},
  };
}

}  // namespace quorum::fuzz
