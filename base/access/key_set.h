// KeySet: the public keys of a JWKS file (RFC 7517), by their `kid`. The kind of a key decides its
// algorithm, so a token cannot choose `none` or HS256 (RFC 8725, section 3.1).
//
// Thread: a plain value; its const methods may run on several threads at once.

#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

// OpenSSL's EVP_PKEY.
struct evp_pkey_st;

namespace quorum::access {

inline constexpr size_t kKeySetBytesMax = 1 << 20;

struct VerifyingKey {
  // "RS256" or "ES256".
  std::string algorithm;
  std::shared_ptr<evp_pkey_st> key;

  // `signature` has the form of RFC 7518, section 3.
  bool VerifySignature(absl::string_view text, absl::string_view signature) const;
};

struct SkippedKey {
  std::string kid;
  // Meant to follow "because".
  std::string reason;

  // "the key 'KID' is skipped, because REASON"
  std::string ToString() const;
};

class KeySet {
 public:
  // Accepts RSA keys of at least 2,048 bits and P-256 keys, and skips all others. Their numbers may
  // be in base64url or base64, and a null member counts as absent. INVALID_ARGUMENT if the text is
  // not a JWKS, or has keys of which none is usable. `{"keys":[]}` is valid. An error's message is
  // meant to follow the file's name: "is no JSON".
  static absl::StatusOr<KeySet> Parse(absl::string_view text);

  // Keys may share a `kid` (RFC 7517, section 4.5). A key without a `kid` has the empty one.
  std::vector<const VerifyingKey*> Find(const std::string& kid) const;
  size_t size() const { return keys_.size(); }
  // The first hundred, in the order of the file.
  const std::vector<SkippedKey>& skipped() const { return skipped_; }

 private:
  std::multimap<std::string, VerifyingKey> keys_;
  std::vector<SkippedKey> skipped_;
};

}  // namespace quorum::access
