// AuthorizerState: what all calls of a node share in the authorizer (authorizer.h).
//
// Thread: any.

#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/access/current_table.h"
#include "base/access/jwt.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "base/tls/certificate.h"
#include "service/rpc/security_config.h"
#include "service/transport/authorizer/audit_log.h"
#include "service/transport/authorizer/quota_ledger.h"
#include "service/transport/authorizer/recent_refusals.h"

namespace quorum::transport {

// The references must outlive the authorizer.
struct AuthorizerParts {
  const SecurityConfig& config;
  NodeId node;
  const access::CurrentTable& tables;
  const Clock& clock;
  // The validity periods of the node's own certificates.
  std::function<tls::Validities()> validities;
  std::function<void(const std::string&)> write_audit_line;
};

class AuthorizerState : public AuthorizerParts {
 public:
  explicit AuthorizerState(AuthorizerParts parts)
      : AuthorizerParts(std::move(parts)), audit(node, clock, write_audit_line) {}

  // Null on a node that accepts no JWTs.
  std::shared_ptr<const access::JwtVerifier> Jwts() const {
    MutexLock lock(&mutex_);
    return jwts_;
  }
  void SetJwts(std::shared_ptr<const access::JwtVerifier> jwts) {
    MutexLock lock(&mutex_);
    jwts_.swap(jwts);
    // A failure that the new keys have not fixed will be recorded again.
    refused_credentials.Clear();
  }

  void Count(Decision decision) { ++decisions.at(static_cast<size_t>(decision)); }

  // Null unless the node fetches its JWT signing keys; set before the first call. Gets the error
  // text for a JWT with an unknown key, and returns true if a fetch may still bring that key.
  std::function<bool(const std::string&)> may_find_key;
  AuditLog audit;
  QuotaLedger quotas;
  RecentRefusals refused_credentials;
  // By Decision.
  std::array<std::atomic<uint64_t>, 3> decisions{};
  // Requests received without TLS. Each request of a stream counts, because a node may keep one
  // stream for hours.
  std::atomic<uint64_t> plaintext_of_nodes{0};
  std::atomic<uint64_t> plaintext_of_clients{0};

 private:
  mutable Mutex mutex_;
  std::shared_ptr<const access::JwtVerifier> jwts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
