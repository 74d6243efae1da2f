// Key sets and JWTs.

#include "base/access/jwt.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/err.h>

#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/access/bearer.h"
#include "base/access/key_set.h"
#include "tests/base/access/signer.h"

namespace quorum::access {
namespace {

constexpr int64_t kJwtNowMs = 1'000'000;
constexpr char kEcHeader[] = R"({"alg":"ES256","kid":"ec"})";
constexpr char kGoodClaims[] = R"({"iss":"I","aud":["x","A"],"sub":"a:b","exp":2000})";

const Signer& EcSigner() {
  static const Signer signer;
  return signer;
}

const Signer& RsaSigner() {
  static const Signer signer(2048);
  return signer;
}

std::string Jwks(const std::string& keys) { return absl::StrCat(R"({"keys":[)", keys, "]}"); }

KeySet BothKeys() {
  return KeySet::Parse(Jwks(absl::StrCat(EcSigner().Jwk(R"("kid":"ec",)"), ",",
                                         RsaSigner().Jwk(R"("kid":"rsa",)"))))
      .value();
}

std::string ClaimsWith(const std::string& old, const std::string& replacement) {
  return absl::StrReplaceAll(kGoodClaims, {{old, replacement}});
}

class JwtTest : public testing::Test {
 protected:
  // The principal, or the message of the refusal.
  std::string Verdict(const std::string& token, int64_t now_ms = kJwtNowMs) {
    const absl::StatusOr<Identity> identity = verifier_.Verify(token, now_ms);
    EXPECT_EQ(ERR_peek_error(), 0u);
    if (identity.ok()) return identity->principal;
    EXPECT_TRUE(absl::IsUnauthenticated(identity.status()));
    return std::string(identity.status().message());
  }

  const JwtVerifier verifier_{BothKeys(), {{"I"}, "A"}, 3};
};

TEST_F(JwtTest, BothAlgorithmsNameTheSubjectAndTheExpiry) {
  EXPECT_EQ(Verdict(RsaSigner().Jwt(R"({"alg":"RS256","kid":"rsa"})", kGoodClaims)), "jwt:a:b");
  const std::string header = "Bearer " + EcSigner().Jwt(kEcHeader, kGoodClaims);
  const Identity identity = IdentifyBearer(header, nullptr, &verifier_, kJwtNowMs).value();
  EXPECT_EQ(identity.principal, "jwt:a:b");
  EXPECT_EQ(identity.expires_ms, 2'000'000);
}

// RFC 7515, appendix A.3. Its signature is good, so the refusal is about a claim.
TEST_F(JwtTest, TheExampleOfTheStandardIsSigned) {
  const JwtVerifier verifier(
      KeySet::Parse(
          Jwks(R"({"kty":"EC","crv":"P-256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",)"
               R"("y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"})"))
          .value(),
      {{"joe"}, "A"});
  const auto identity = verifier.Verify(
      "eyJhbGciOiJFUzI1NiJ9."
      "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNv"
      "bS9pc19yb290Ijp0cnVlfQ.DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQx"
      "fKTUJqPP3-Kg6NU1Q",
      0);
  EXPECT_THAT(std::string(identity.status().message()), testing::HasSubstr("`aud`"));
}

TEST_F(JwtTest, TheKeyChoosesTheAlgorithm) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"alg":"none","kid":"ec"})", "`alg`"},
      {R"({"alg":"HS256","kid":"rsa"})", "`alg`"},
      {R"({"alg":"ES256","kid":"rsa"})", "`alg`"},
      {R"({"kid":"ec"})", "`alg`"},
      {R"({"alg":"RS256","kid":"rsa"})", "signature"},
      {R"({"alg":"ES256","kid":"other"})", "`kid`"},
      {R"({"alg":"ES256","kid":["ec"]})", "`kid`"},
      {R"({"alg":"ES256"})", "`kid`"},
      {R"({"alg":"ES256","kid":"ec","crit":[]})", "`crit`"},
      {R"({"alg":"none","kid":"ec","alg":"ES256"})", "twice"},
      {"[]", "no JSON object"},
  };
  for (const auto& [header, words] : cases) {
    EXPECT_THAT(Verdict(EcSigner().Jwt(header, kGoodClaims)), testing::HasSubstr(words)) << header;
  }
}

TEST_F(JwtTest, AKeyInTheTokenIsIgnored) {
  const Signer stranger;
  const std::string header = R"({"alg":"ES256","kid":"ec","jwk":)" + stranger.Jwk("") + "}";
  EXPECT_THAT(Verdict(stranger.Jwt(header, kGoodClaims)), testing::HasSubstr("signature"));
}

TEST_F(JwtTest, EachClaimIsChecked) {
  const std::string deep = std::string(2'000, '[') + std::string(2'000, ']');
  const std::pair<std::string, const char*> cases[] = {
      {ClaimsWith(R"(["x","A"])", R"("A")"), "jwt:a:b"},
      {ClaimsWith("2000", "1000.001"), "jwt:a:b"},
      {ClaimsWith("2000", "1e300"), "jwt:a:b"},
      {ClaimsWith("2000", R"(2000,"nbf":1060)"), "jwt:a:b"},
      {ClaimsWith("2000", R"(2000,"k":{"sub":1},"l":{"sub":2})"), "jwt:a:b"},
      {ClaimsWith("2000", R"(2000,"nbf":1061)"), "not valid yet"},
      {ClaimsWith("2000", R"(2000,"nbf":"0")"), "`nbf`"},
      {ClaimsWith("2000", "1000"), "expired"},
      {ClaimsWith("2000", "-1e300"), "expired"},
      {ClaimsWith("2000", R"("2000")"), "`exp`"},
      {ClaimsWith("exp", "pxe"), "`exp`"},
      {ClaimsWith(R"("I")", R"("I/")"), "`iss`"},
      {ClaimsWith(R"("I")", R"(["I"])"), "`iss`"},
      {ClaimsWith(R"("A")", R"("AA")"), "`aud`"},
      {ClaimsWith(R"("A")", R"(["A"])"), "`aud`"},
      {ClaimsWith(R"(["x","A"])", R"({"a":"A"})"), "`aud`"},
      {ClaimsWith("aud", "dua"), "`aud`"},
      {ClaimsWith("a:b", ""), "`sub`"},
      {ClaimsWith("a:b", R"(a\u0000b)"), "`sub`"},
      {ClaimsWith("a:b", std::string(256, 'a')), "`sub`"},
      {ClaimsWith("2000", R"(2000,"s\u0075b":"admin")"), "twice"},
      {ClaimsWith(R"("x")", deep), "nested too deeply"},
      {kGoodClaims + std::string("\0x", 2), "no JSON"},
  };
  for (const auto& [claims, words] : cases) {
    EXPECT_THAT(Verdict(EcSigner().Jwt(kEcHeader, claims)), testing::HasSubstr(words)) << claims;
  }
}

TEST_F(JwtTest, EveryChangeOfATokenIsRefused) {
  const std::string good = EcSigner().Jwt(kEcHeader, kGoodClaims);
  ASSERT_EQ(Verdict(good), "jwt:a:b");
  for (size_t i = 0; i < good.size(); ++i) {
    std::string changed = good;
    changed[i] = good[i] == 'B' ? 'C' : 'B';
    EXPECT_NE(Verdict(changed), "jwt:a:b") << i;
    EXPECT_NE(Verdict(good.substr(0, i)), "jwt:a:b") << i;
  }
  for (const char* end : {".", "==", " ", ".a.b"}) EXPECT_NE(Verdict(good + end), "jwt:a:b");
  // With r = s = 0, a careless verifier takes every text (CVE-2022-21449).
  const std::string zeros = absl::WebSafeBase64Escape(std::string(64, '\0'));
  EXPECT_THAT(Verdict(good.substr(0, good.rfind('.') + 1) + zeros),
              testing::HasSubstr("signature"));
  EXPECT_EQ(verifier_.CountCached(), 1u);
}

TEST_F(JwtTest, OnlyTheHeadersOfACallBoundAToken) {
  const std::string claims = ClaimsWith(R"("x")", '"' + std::string(20'000, 'x') + '"');
  EXPECT_EQ(Verdict(EcSigner().Jwt(kEcHeader, claims)), "jwt:a:b");
}

TEST_F(JwtTest, EachKeyOfAKidIsTried) {
  const Signer second;
  const char* const kid = R"("kid":"k",)";
  const JwtVerifier verifier(
      KeySet::Parse(Jwks(absl::StrCat(EcSigner().Jwk(kid), ",", RsaSigner().Jwk(kid), ",",
                                      second.Jwk(kid), ",", second.Jwk(kid))))
          .value(),
      {{"I"}, "A"});
  const auto passes = [&verifier](const Signer& signer, const char* algorithm) {
    const std::string header = absl::StrCat(R"({"kid":"k","alg":")", algorithm, "\"}");
    return verifier.Verify(signer.Jwt(header, kGoodClaims), kJwtNowMs).ok();
  };
  EXPECT_TRUE(passes(EcSigner(), "ES256"));
  EXPECT_TRUE(passes(RsaSigner(), "RS256"));
  EXPECT_TRUE(passes(second, "ES256"));
  EXPECT_FALSE(passes(RsaSigner(), "ES256"));
  EXPECT_FALSE(passes(Signer(), "ES256"));
}

TEST_F(JwtTest, AKeyIsUnknownOnlyIfANewKeySetCouldHelp) {
  const Signer next;
  const auto is_unknown = [this](const std::string& token) {
    return IsUnknownKey(verifier_.Verify(token, kJwtNowMs).status());
  };
  const char* const header = R"({"alg":"ES256","kid":"new\nkey"})";
  EXPECT_THAT(Verdict(next.Jwt(header, kGoodClaims)), testing::HasSubstr(R"('new\nkey')"));
  EXPECT_TRUE(is_unknown(next.Jwt(header, kGoodClaims)));
  EXPECT_TRUE(is_unknown(next.Jwt(kEcHeader, kGoodClaims)));
  EXPECT_FALSE(is_unknown(next.Jwt(header, ClaimsWith(R"("I")", R"("other")"))));
  EXPECT_FALSE(is_unknown(next.Jwt(R"({"alg":"none","kid":"new"})", kGoodClaims)));
  EXPECT_FALSE(is_unknown(EcSigner().Jwt(kEcHeader, ClaimsWith("2000", "1000"))));
}

TEST_F(JwtTest, TheCacheIsBoundedAndEndsWithTheExpiry) {
  // A start in the future shows whether a verdict comes from the cache.
  const auto token = [](int expiry) {
    return EcSigner().Jwt(kEcHeader, ClaimsWith("2000", absl::StrCat(expiry, R"(,"nbf":1000)")));
  };
  const std::string first = token(2'000);
  const std::string last = token(5'000);
  for (const std::string& good : {first, last, token(3'000)}) ASSERT_EQ(Verdict(good), "jwt:a:b");
  EXPECT_EQ(Verdict(first, 0), "jwt:a:b");
  EXPECT_THAT(Verdict(first, 2'000'000), testing::HasSubstr("expired"));
  ASSERT_EQ(Verdict(token(4'000)), "jwt:a:b");
  EXPECT_EQ(verifier_.CountCached(), 3u);
  EXPECT_THAT(Verdict(first, 0), testing::HasSubstr("not valid yet"));
  EXPECT_EQ(Verdict(last, 0), "jwt:a:b");
  ASSERT_EQ(Verdict(token(6'000), 5'000'000), "jwt:a:b");
  EXPECT_EQ(verifier_.CountCached(), 1u);
}

std::string FaultOfKeys(const std::string& text) {
  return std::string(KeySet::Parse(text).status().message());
}

TEST(KeySetTest, KeysOfOtherKindsAndPurposesAreSkipped) {
  const std::string rsa = RsaSigner().Jwk("");
  const std::string ec = EcSigner().Jwk("");
  for (const auto& [other, reason] : std::vector<std::pair<std::string, std::string>>{
           {Signer(1024).Jwk(""), "it has 1024 bits"},
           {absl::StrReplaceAll(rsa, {{R"("e":"AQAB")", R"("e":"AQ")"}}), "a safe RSA key"},
           {absl::StrReplaceAll(rsa, {{R"("e":"AQAB")", R"("e":null)"}}), "no string `e`"},
           {absl::StrReplaceAll(rsa, {{R"("n":")", R"("n":"!)"}}), "`n` is neither"},
           {RsaSigner().Jwk(R"("use":"enc",)"), "`use`"},
           {RsaSigner().Jwk(R"("alg":"PS256",)"), "`alg`"},
           {EcSigner().Jwk(R"("key_ops":["encrypt"],)"), "`key_ops`"},
           {absl::StrReplaceAll(ec, {{"P-256", "P-384"}}), "`crv`"},
           {absl::StrReplaceAll(ec, {{R"("x":)", R"("y":)"}, {R"("y":)", R"("x":)"}}), "valid EC"},
           {R"({"kty":"oct","k":"c2VjcmV0"})", "`kty`"},
           {"7", "`kty`"},
       }) {
    EXPECT_THAT(FaultOfKeys(Jwks(other)), testing::HasSubstr(reason)) << other;
    EXPECT_THAT(FaultOfKeys(Jwks(other)), testing::HasSubstr("no usable key")) << other;
    EXPECT_EQ(KeySet::Parse(Jwks(absl::StrCat(other, ",", ec))).value().size(), 1u) << other;
    EXPECT_EQ(ERR_peek_error(), 0u);
  }
}

TEST(KeySetTest, EachFaultOfTheFileIsNamed) {
  const std::string key = EcSigner().Jwk(R"("kid":"a","use":"sig","key_ops":["verify"],)");
  EXPECT_EQ(FaultOfKeys("\xEF\xBB\xBF" + Jwks(key) + "\r\n"), "");
  EXPECT_EQ(FaultOfKeys(Jwks(key + "," + key)), "");
  EXPECT_EQ(FaultOfKeys(""), "is no JSON");
  EXPECT_EQ(FaultOfKeys(Jwks(key).substr(0, 40)), "is no JSON");
  EXPECT_EQ(FaultOfKeys(R"({"keys":[],"keys":[]})"), "has a member twice");
  EXPECT_EQ(FaultOfKeys(std::string(kKeySetBytesMax, '[')), "is nested too deeply");
  EXPECT_EQ(FaultOfKeys(Jwks(key) + std::string(kKeySetBytesMax, ' ')), "is larger than 1 MiB");
  EXPECT_THAT(FaultOfKeys(key), testing::HasSubstr("no JWKS"));
  EXPECT_THAT(FaultOfKeys(R"({"keys":{}})"), testing::HasSubstr("no JWKS"));
}

TEST(KeySetTest, AnEmptySetRevokesAllTokens) {
  const JwtVerifier verifier(KeySet::Parse(Jwks("")).value(), {{"I"}, "A"});
  EXPECT_FALSE(verifier.Verify(EcSigner().Jwt(kEcHeader, kGoodClaims), kJwtNowMs).ok());
}

}  // namespace
}  // namespace quorum::access
