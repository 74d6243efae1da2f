// Signer: the issuer of JWTs in tests, with a key that it makes itself.

#pragma once

#include <memory>
#include <string>

#include "absl/strings/string_view.h"

struct evp_pkey_st;

namespace quorum::access {

class Signer {
 public:
  // An RSA key of that size, or a P-256 key for 0.
  explicit Signer(unsigned rsa_bits = 0);

  // The public key as an entry of a JWKS. `members` are further ones, each with a comma after it.
  std::string Jwk(absl::string_view members) const;
  // The third part of a token whose first two parts are `text`.
  std::string Sign(absl::string_view text) const;
  // A whole token, from two texts of JSON.
  std::string Jwt(absl::string_view header, absl::string_view claims) const;

 private:
  // A number of the key in base64url, with zeros before it up to `bytes_min`.
  std::string Number(const char* name, int bytes_min) const;

  bool rsa_;
  std::shared_ptr<evp_pkey_st> key_;
};

}  // namespace quorum::access
