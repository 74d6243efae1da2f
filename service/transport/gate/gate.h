// Gate is the authorizer, which stands before every handler of a node with TLS. It authenticates
// the caller, checks the rights of the table in entrance/methods.cc, enforces the quotas of
// principals, and writes the audit lines (docs/adr/0034-one-gate-for-rights.md). A node without TLS
// has no gate.
//
// Lifecycle: it must outlive the gRPC servers. Thread: Guard before they start; the rest from any.

#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>

#include "service/access/jwt.h"
#include "service/rpc/entrance/service.h"
#include "service/rpc/server_call.h"
#include "service/transport/gate/gate_state.h"
#include "service/transport/gate/guarded_call.h"
#include "service/transport/gate/method_rules.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

class Gate {
 public:
  explicit Gate(GateParts parts);
  ~Gate();
  Gate(const Gate&) = delete;
  Gate& operator=(const Gate&) = delete;

  // Puts the gate before all handlers of the service.
  void Guard(Service& service);

  GateState& state() { return state_; }
  const GateState& state() const { return state_; }

 private:
  class AuditTimer;

  void Enter(const MethodRules& rules, const Service::Handler& handler, ServerCall& call);

  GateState state_;
  std::list<MethodRules> rules_;
  std::map<const Poller*, std::shared_ptr<StreamRound>> rounds_;
  const std::shared_ptr<AuditTimer> audit_timer_;
};

}  // namespace quorum::transport
