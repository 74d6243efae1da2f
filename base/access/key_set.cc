#include "base/access/key_set.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

#include <utility>

#include "absl/status/status_macros.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/access/strict_json.h"
#include "base/check.h"
#include "base/text/shown.h"

namespace quorum::access {
namespace {

constexpr int kRsaBitsMin = 2'048;
// OpenSSL verifies with no larger key.
constexpr int kRsaBitsMax = 16'384;
constexpr int kRsaExponentBitsMax = 64;
constexpr size_t kCoordinateBytes = 32;
constexpr size_t kSkippedKeysMax = 100;

template <typename Object>
using Owned = std::unique_ptr<Object, void (*)(Object*)>;

template <typename Object>
Owned<Object> Own(Object* object, void (*free)(Object*)) {
  CHECK(object != nullptr) << "OpenSSL is out of memory";
  return Owned<Object>(object, free);
}

const unsigned char* Unsigned(absl::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

Owned<BIGNUM> NumberOf(absl::string_view bytes) {
  return Own(BN_bin2bn(Unsigned(bytes), static_cast<int>(bytes.size()), nullptr), BN_free);
}

template <typename... Words>
absl::Status Unusable(const Words&... words) {
  return absl::InvalidArgumentError(absl::StrCat(words...));
}

// RFC 7518 asks for base64url without padding, but some issuers pad it or use base64.
absl::StatusOr<std::string> BytesMember(const nlohmann::json& jwk, const char* name) {
  const std::string text = TextMember(jwk, name);
  if (text.empty()) return Unusable("it has no string `", name, "`");
  std::string bytes;
  if (absl::WebSafeBase64Unescape(text, &bytes) || absl::Base64Unescape(text, &bytes)) return bytes;
  return Unusable("its `", name, "` is neither base64url nor base64");
}

// Fails if OpenSSL refuses the parameters, for example a point that is not on the curve.
absl::StatusOr<VerifyingKey> MakeKey(const char* algorithm, const char* type,
                                     OSSL_PARAM_BLD* build) {
  const auto parameters = Own(OSSL_PARAM_BLD_to_param(build), OSSL_PARAM_free);
  const auto context = Own(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr), EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  if (EVP_PKEY_fromdata_init(context.get()) != 1 ||
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) != 1) {
    ERR_clear_error();
    return Unusable("its numbers are no valid ", type, " key");
  }
  return VerifyingKey{algorithm, std::shared_ptr<EVP_PKEY>(key, EVP_PKEY_free)};
}

absl::StatusOr<VerifyingKey> ReadRsaKey(const nlohmann::json& jwk) {
  ABSL_ASSIGN_OR_RETURN(const std::string modulus, BytesMember(jwk, "n"));
  ABSL_ASSIGN_OR_RETURN(const std::string exponent, BytesMember(jwk, "e"));
  const Owned<BIGNUM> n = NumberOf(modulus);
  const Owned<BIGNUM> e = NumberOf(exponent);
  if (const int bits = BN_num_bits(n.get()); bits < kRsaBitsMin || bits > kRsaBitsMax) {
    return Unusable("it has ", bits, " bits, and a node takes ", kRsaBitsMin, " to ", kRsaBitsMax);
  }
  // With the exponent 1, everybody could sign.
  if (BN_is_odd(n.get()) == 0 || BN_is_odd(e.get()) == 0 || BN_is_one(e.get()) != 0 ||
      BN_num_bits(e.get()) > kRsaExponentBitsMax) {
    return Unusable("its `n` or `e` is not that of a safe RSA key");
  }
  const auto build = Own(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  OSSL_PARAM_BLD_push_BN(build.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
  OSSL_PARAM_BLD_push_BN(build.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
  return MakeKey("RS256", "RSA", build.get());
}

absl::StatusOr<VerifyingKey> ReadP256Key(const nlohmann::json& jwk) {
  if (TextMember(jwk, "crv") != "P-256") return Unusable("its `crv` is not P-256");
  std::string point(1, POINT_CONVERSION_UNCOMPRESSED);
  for (const char* name : {"x", "y"}) {
    ABSL_ASSIGN_OR_RETURN(const std::string coordinate, BytesMember(jwk, name));
    if (coordinate.size() > kCoordinateBytes) return Unusable("its `", name, "` is too long");
    // Some issuers leave out leading zeros, which one key in 128 has.
    point.append(kCoordinateBytes - coordinate.size(), '\0').append(coordinate);
  }
  const auto build = Own(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  OSSL_PARAM_BLD_push_utf8_string(build.get(), OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0);
  OSSL_PARAM_BLD_push_octet_string(build.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                   point.size());
  return MakeKey("ES256", "EC", build.get());
}

absl::StatusOr<VerifyingKey> ReadKey(const nlohmann::json& jwk) {
  const std::string type = TextMember(jwk, "kty");
  if (type != "RSA" && type != "EC") return Unusable("its `kty` is neither RSA nor EC");
  ABSL_ASSIGN_OR_RETURN(VerifyingKey key, type == "RSA" ? ReadRsaKey(jwk) : ReadP256Key(jwk));
  for (const auto& [name, purpose] : {std::pair{"use", "sig"}, std::pair{"key_ops", "verify"},
                                      std::pair{"alg", key.algorithm.c_str()}}) {
    const nlohmann::json* member = FindMember(jwk, name);
    if (member == nullptr || member->is_null() || HoldsText(*member, purpose)) continue;
    return Unusable("its `", name, "` does not allow ", purpose);
  }
  return key;
}

absl::Status NoUsableKey(const std::vector<SkippedKey>& skipped) {
  std::string message = "has no usable key";
  const char* separator = ": ";
  for (const SkippedKey& key : skipped) {
    if (message.size() > 2 * text::kShownBytesMax) return Unusable(message, "; and more");
    absl::StrAppend(&message, std::exchange(separator, "; "), key.ToString());
  }
  return Unusable(message);
}

// A JWT has the two numbers of a signature side by side, and OpenSSL takes them in DER.
std::string DerOfSignature(absl::string_view signature) {
  const auto pair = Own(ECDSA_SIG_new(), ECDSA_SIG_free);
  ECDSA_SIG_set0(pair.get(), NumberOf(signature.substr(0, kCoordinateBytes)).release(),
                 NumberOf(signature.substr(kCoordinateBytes)).release());
  std::string der(static_cast<size_t>(i2d_ECDSA_SIG(pair.get(), nullptr)), '\0');
  auto* end = reinterpret_cast<unsigned char*>(der.data());
  i2d_ECDSA_SIG(pair.get(), &end);
  return der;
}

}  // namespace

std::string SkippedKey::ToString() const {
  return absl::StrCat("the key '", text::Shown(kid), "' is skipped, because ", reason);
}

bool VerifyingKey::VerifySignature(absl::string_view text, absl::string_view signature) const {
  std::string der;
  if (algorithm == "ES256") {
    if (signature.size() != 2 * kCoordinateBytes) return false;
    der = DerOfSignature(signature);
    signature = der;
  }
  const auto context = Own(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const bool good =
      EVP_DigestVerifyInit(context.get(), nullptr, EVP_sha256(), nullptr, key.get()) == 1 &&
      EVP_DigestVerify(context.get(), Unsigned(signature), signature.size(), Unsigned(text),
                       text.size()) == 1;
  // OpenSSL keeps errors for each thread, and would blame this one on the thread's next TLS read.
  if (!good) ERR_clear_error();
  return good;
}

absl::StatusOr<KeySet> KeySet::Parse(absl::string_view text) {
  if (text.size() > kKeySetBytesMax) return absl::InvalidArgumentError("is larger than 1 MiB");
  const absl::StatusOr<nlohmann::json> file = ParseJsonObject(text);
  if (!file.ok()) return file.status();
  const nlohmann::json* list = FindMember(*file, "keys");
  if (list == nullptr || !list->is_array()) {
    return absl::InvalidArgumentError("has no array \"keys\", so it is no JWKS");
  }
  KeySet set;
  for (const nlohmann::json& jwk : *list) {
    absl::StatusOr<VerifyingKey> key = ReadKey(jwk);
    if (key.ok()) {
      set.keys_.emplace(TextMember(jwk, "kid"), *std::move(key));
    } else if (set.skipped_.size() < kSkippedKeysMax) {
      set.skipped_.push_back({TextMember(jwk, "kid"), std::string(key.status().message())});
    }
  }
  if (set.keys_.empty() && !list->empty()) return NoUsableKey(set.skipped_);
  return set;
}

std::vector<const VerifyingKey*> KeySet::Find(const std::string& kid) const {
  std::vector<const VerifyingKey*> found;
  for (auto [next, end] = keys_.equal_range(kid); next != end; ++next) {
    found.push_back(&next->second);
  }
  return found;
}

}  // namespace quorum::access
