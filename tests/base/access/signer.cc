#include "tests/base/access/signer.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>

#include <algorithm>
#include <cstddef>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace quorum::access {
namespace {

std::string BytesOfNumber(const BIGNUM* number, int bytes_min) {
  const int size = std::max(bytes_min, BN_num_bytes(number));
  std::string bytes(static_cast<size_t>(size), '\0');
  BN_bn2binpad(number, reinterpret_cast<unsigned char*>(bytes.data()), size);
  return bytes;
}

}  // namespace

Signer::Signer(unsigned rsa_bits)
    : rsa_(rsa_bits > 0),
      key_(rsa_ ? EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", size_t{rsa_bits})
                : EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"),
           EVP_PKEY_free) {
  CHECK(key_ != nullptr);
}

std::string Signer::Number(const char* name, int bytes_min) const {
  BIGNUM* number = nullptr;
  CHECK_EQ(EVP_PKEY_get_bn_param(key_.get(), name, &number), 1);
  const std::string bytes = BytesOfNumber(number, bytes_min);
  BN_free(number);
  return absl::WebSafeBase64Escape(bytes);
}

std::string Signer::Jwk(absl::string_view members) const {
  if (rsa_) {
    return absl::StrCat("{", members, R"("kty":"RSA","n":")", Number(OSSL_PKEY_PARAM_RSA_N, 0),
                        R"(","e":")", Number(OSSL_PKEY_PARAM_RSA_E, 0), R"("})");
  }
  return absl::StrCat("{", members, R"("kty":"EC","crv":"P-256","x":")",
                      Number(OSSL_PKEY_PARAM_EC_PUB_X, 32), R"(","y":")",
                      Number(OSSL_PKEY_PARAM_EC_PUB_Y, 32), R"("})");
}

std::string Signer::Sign(absl::string_view text) const {
  unsigned char signature[1024];
  size_t size = sizeof(signature);
  EVP_MD_CTX* context = EVP_MD_CTX_new();
  CHECK_EQ(EVP_DigestSignInit(context, nullptr, EVP_sha256(), nullptr, key_.get()), 1);
  CHECK_EQ(EVP_DigestSign(context, signature, &size,
                          reinterpret_cast<const unsigned char*>(text.data()), text.size()),
           1);
  EVP_MD_CTX_free(context);
  if (rsa_) return absl::WebSafeBase64Escape(std::string(signature, signature + size));
  const unsigned char* der = signature;
  ECDSA_SIG* pair = d2i_ECDSA_SIG(nullptr, &der, static_cast<int>(size));
  const std::string numbers =
      BytesOfNumber(ECDSA_SIG_get0_r(pair), 32) + BytesOfNumber(ECDSA_SIG_get0_s(pair), 32);
  ECDSA_SIG_free(pair);
  return absl::WebSafeBase64Escape(numbers);
}

std::string Signer::Jwt(absl::string_view header, absl::string_view claims) const {
  const std::string text =
      absl::StrCat(absl::WebSafeBase64Escape(header), ".", absl::WebSafeBase64Escape(claims));
  return absl::StrCat(text, ".", Sign(text));
}

}  // namespace quorum::access
