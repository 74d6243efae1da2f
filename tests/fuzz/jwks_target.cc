// The file of --jwt-keys-file.

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/access/key_set.h"
#include "base/check.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

Rewritten CheckKeySet(absl::string_view input) {
  const auto keys = access::KeySet::Parse(input);
  if (!keys.ok()) return Refused(keys.status());
  // No key that was taken may accept a signature that needs no secret.
  for (const char* kid : {"", "ec", "rsa"}) {
    for (const access::VerifyingKey* key : keys->Find(kid)) {
      const size_t size = key->algorithm == "ES256" ? 64 : 256;
      for (const char filler : {'\0', '\1'}) {
        CHECK(!key->VerifySignature("text", std::string(size, filler)));
      }
    }
  }
  return std::string(input);
}

}  // namespace

std::vector<Parser> Parsers() {
  // The point is that of RFC 7515, appendix A.3.
  const std::string ec =
      R"("kty":"EC","crv":"P-256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",)"
      R"("y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0")";
  const std::string rsa = absl::StrCat(R"("kty":"RSA","e":"AQAB","n":")",
                                       absl::WebSafeBase64Escape(std::string(256, '\xc5')), "\"");
  return {
      {"jwks",
       CheckKeySet,
       {R"({"keys":[]})", absl::StrCat(R"({"keys":[{)", ec, "}]}"),
        absl::StrCat("{\"keys\":[\n", R"({"kid":"rsa","use":"sig","alg":"RS256",)", rsa, "},\n",
                     R"({"kid":"ec","key_ops":["verify"],)", ec, "},\n", R"({"kid":"rsa",)", ec,
                     "},\n", R"({"kid":"secret","kty":"oct","k":"AA"})", "]}")}},
  };
}

}  // namespace quorum::fuzz
