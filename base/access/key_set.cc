#include "base/access/key_set.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "base/access/strict_json.h"
#include "base/check.h"

namespace quorum::access {
namespace {

constexpr int kRsaBitsMin = 2'048;
// OpenSSL verifies with no larger key.
constexpr int kRsaBitsMax = 16'384;
constexpr int kRsaExponentBitsMax = 64;
constexpr size_t kCoordinateBytes = 32;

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

// Empty unless the member is base64url. Some issuers pad it.
std::string BytesMember(const nlohmann::json& jwk, const char* name) {
  std::string bytes;
  return absl::WebSafeBase64Unescape(TextMember(jwk, name), &bytes) ? bytes : "";
}

// Null if OpenSSL refuses the parameters, for example a point that is not on the curve.
std::shared_ptr<EVP_PKEY> MakeKey(const char* type, OSSL_PARAM_BLD* build) {
  const auto parameters = Own(OSSL_PARAM_BLD_to_param(build), OSSL_PARAM_free);
  const auto context = Own(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr), EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  if (EVP_PKEY_fromdata_init(context.get()) != 1 ||
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) != 1) {
    ERR_clear_error();
    return nullptr;
  }
  return std::shared_ptr<EVP_PKEY>(key, EVP_PKEY_free);
}

std::shared_ptr<EVP_PKEY> ReadRsaKey(const nlohmann::json& jwk) {
  const Owned<BIGNUM> n = NumberOf(BytesMember(jwk, "n"));
  const Owned<BIGNUM> e = NumberOf(BytesMember(jwk, "e"));
  if (BN_num_bits(n.get()) < kRsaBitsMin || BN_num_bits(n.get()) > kRsaBitsMax) return nullptr;
  // With the exponent 1, everybody could sign.
  if (BN_is_odd(n.get()) == 0 || BN_is_odd(e.get()) == 0 || BN_is_one(e.get()) != 0 ||
      BN_num_bits(e.get()) > kRsaExponentBitsMax) {
    return nullptr;
  }
  const auto build = Own(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  OSSL_PARAM_BLD_push_BN(build.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
  OSSL_PARAM_BLD_push_BN(build.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
  return MakeKey("RSA", build.get());
}

std::shared_ptr<EVP_PKEY> ReadP256Key(const nlohmann::json& jwk) {
  std::string point(1, POINT_CONVERSION_UNCOMPRESSED);
  for (const char* name : {"x", "y"}) {
    const std::string coordinate = BytesMember(jwk, name);
    if (coordinate.empty() || coordinate.size() > kCoordinateBytes) return nullptr;
    // Some issuers leave out leading zeros, which one key in 128 has.
    point.append(kCoordinateBytes - coordinate.size(), '\0').append(coordinate);
  }
  const auto build = Own(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  OSSL_PARAM_BLD_push_utf8_string(build.get(), OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0);
  OSSL_PARAM_BLD_push_octet_string(build.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                   point.size());
  return MakeKey("EC", build.get());
}

// Whether an optional member of the key allows this purpose.
bool IsMeantFor(const nlohmann::json& jwk, const char* name, const std::string& purpose) {
  const nlohmann::json* member = FindMember(jwk, name);
  return member == nullptr || HoldsText(*member, purpose);
}

std::optional<VerifyingKey> ReadKey(const nlohmann::json& jwk) {
  const std::string type = TextMember(jwk, "kty");
  VerifyingKey key;
  if (type == "RSA") key = {"RS256", ReadRsaKey(jwk)};
  if (type == "EC" && TextMember(jwk, "crv") == "P-256") key = {"ES256", ReadP256Key(jwk)};
  if (key.key == nullptr || !IsMeantFor(jwk, "alg", key.algorithm) ||
      !IsMeantFor(jwk, "use", "sig") || !IsMeantFor(jwk, "key_ops", "verify")) {
    return std::nullopt;
  }
  return key;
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
    std::optional<VerifyingKey> key = ReadKey(jwk);
    if (key.has_value()) set.keys_.emplace(TextMember(jwk, "kid"), *std::move(key));
  }
  if (set.keys_.empty() && !list->empty()) {
    return absl::InvalidArgumentError(
        "has no usable key: a node takes RS256 from 2,048 bits, and ES256");
  }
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
