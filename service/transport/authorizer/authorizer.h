// Authorizer intercepts every RPC of a node with TLS. It authenticates the caller, checks the
// permissions that each method requires in dispatch/methods.cc, enforces the quotas of principals,
// and writes the audit lines (docs/adr/0034-one-gate-for-rights.md). A node without TLS has no
// authorizer.
//
// Lifecycle: it must outlive the gRPC servers. Thread: Guard before they start; the rest from any.

#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>

#include "base/access/jwt.h"
#include "service/rpc/dispatch/service.h"
#include "service/rpc/server_call.h"
#include "service/transport/authorizer/authorizer_state.h"
#include "service/transport/authorizer/guarded_call.h"
#include "service/transport/authorizer/method_rules.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

class Authorizer {
 public:
  explicit Authorizer(AuthorizerParts parts);
  ~Authorizer();
  Authorizer(const Authorizer&) = delete;
  Authorizer& operator=(const Authorizer&) = delete;

  // Wraps all handlers of the service.
  void Guard(Service& service);

  AuthorizerState& state() { return state_; }
  const AuthorizerState& state() const { return state_; }

 private:
  class AuditTimer;

  void Enter(const MethodRules& rules, const Service::Handler& handler, ServerCall& call);

  AuthorizerState state_;
  std::list<MethodRules> rules_;
  std::map<const Poller*, std::shared_ptr<StreamRechecker>> rounds_;
  const std::shared_ptr<AuditTimer> audit_timer_;
};

}  // namespace quorum::transport
