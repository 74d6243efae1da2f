// JwtVerifier: validates a JWT (RFC 7519), and returns its principal. The keys of a verifier never
// change. A changed JWKS file gets a new verifier, which also empties the cache:
//
//   absl::StatusOr<KeySet> keys = KeySet::Parse(text);
//   if (keys.ok()) verifier = std::make_shared<const JwtVerifier>(*std::move(keys), claims);
//
// A verifier with an empty KeySet refuses every token.
//
// Thread: any. The cache has a lock, which is not held while a signature is checked.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/access/key_set.h"
#include "base/access/principal.h"
#include "base/digest.h"
#include "base/mutex.h"

namespace quorum::access {

inline constexpr size_t kCachedJwtsMax = 10'000;

// The claims that a token must have.
struct JwtClaims {
  // One of them equals `iss`.
  std::set<std::string> issuers;
  // Is `aud`, or one of its entries.
  std::string audience;
  // The issuers come with the keys. A token of another issuer then counts as one of an unknown key,
  // because a newer key set may bring its issuer.
  bool issuers_follow_keys = false;
};

// Whether a token was refused because no key verifies it, which a newer key set may change.
bool IsUnknownKey(const absl::Status& refusal);

class JwtVerifier {
 public:
  JwtVerifier(KeySet keys, JwtClaims wanted, size_t cached_max = kCachedJwtsMax)
      : keys_(std::move(keys)), wanted_(std::move(wanted)), cached_max_(cached_max) {}

  // Returns `jwt:SUBJECT` with the expiry, or UNAUTHENTICATED with the reason. Of the token, the
  // message shows at most the `kid`, the issuer and the expiry. `now_ms` is Unix time.
  absl::StatusOr<Identity> Verify(absl::string_view token, int64_t now_ms) const;

  size_t CountCached() const;

 private:
  absl::StatusOr<Identity> VerifyUncached(absl::string_view token, int64_t now_ms) const;
  void Remember(const Digest& digest, const Identity& identity, int64_t now_ms) const;

  const KeySet keys_;
  const JwtClaims wanted_;
  const size_t cached_max_;
  mutable Mutex mutex_;
  // Valid tokens by their SHA-256, and the same ones by their expiry. Bounded by cached_max_.
  mutable std::map<Digest, Identity> cached_ ABSL_GUARDED_BY(mutex_);
  mutable std::set<std::pair<int64_t, Digest>> by_expiry_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::access
