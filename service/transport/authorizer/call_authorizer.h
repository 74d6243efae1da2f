// CallAuthorizer makes all authentication, ACL and quota decisions about one RPC, and counts and
// logs them.
//
//   Admit      the headers have come: who calls, and does the caller hold the right on any topic?
//   Recheck    a request has come, or a stream is open: does all that still hold?
//   Authorize  the request is parsed: does the caller hold the right on each topic or key?
//   End        the audit line gets its outcome.
//
// Under --access=audit a denial is *waived*: it is logged as `would_deny`, and the request goes on
// without further checks, because under `enforce` it would have ended there.
//
// Lifecycle: as Caller. Thread: any.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/access/jwt.h"
#include "base/access/table.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/caller.h"
#include "service/rpc/server_call.h"
#include "service/transport/authorizer/authorizer_state.h"
#include "service/transport/authorizer/credential.h"
#include "service/transport/authorizer/method_rules.h"

namespace quorum::transport {

class CallAuthorizer final : public Caller {
 public:
  CallAuthorizer(AuthorizerState& authorizer, const MethodRules& rules, const ServerCall& call);

  // The first check. If it returns an error, no other function may be called.
  std::optional<CallError> Admit();
  // For a request that has arrived. Returns the error that a new call would get.
  std::optional<CallError> RecheckRequest();
  // For an open stream. While the node loads the cluster metadata, the ACLs are unknown, so only
  // the credential is checked.
  std::optional<CallError> RecheckStream();
  // The time until the quota lets the next message pass.
  Duration QuotaWait() const;
  void NoteResponse(size_t bytes);
  // Idempotent. `response` is the last message of the call, if it ends with one.
  void End(const grpc::Status& status, const grpc::ByteBuffer* response = nullptr);

  // A node's own RPC to another node. It needs only Admit and Authorize.
  bool is_between_nodes() const { return is_node() && !uses_node_certificate(); }
  const MethodRules& rules() const { return rules_; }

  const std::string& principal() const override { return principal_; }
  bool is_node() const override { return credential_.is_node(); }
  bool CanSee(absl::string_view topic) const override;
  bool Has(Right right, const std::optional<std::string>& topic) const override;
  bool IsConfined() const override;
  std::optional<CallError> AuthorizeTopic(const std::string& topic) override;
  void Describe(v1::DescribeCallerResponse* response) const override;
  void NoteScanned(uint64_t bytes) override;
  void NoteRequest(size_t bytes) override;
  std::optional<CallError> Authorize(google::protobuf::Message* request) override;
  void AddDenials(google::protobuf::Message* response) const override;

 private:
  bool uses_node_certificate() const {
    return credential_.kind == Credential::Kind::kNodeCertificate && rules_.is_for_clients();
  }
  // The client called this node directly, so this node counts and logs the call and enforces
  // quotas.
  bool is_entry_node() const {
    return credential_.kind != Credential::Kind::kForwarded && !is_between_nodes();
  }
  bool MayWaive() const;
  Meter meter() const;
  void CountPlaintext() const;
  CallError Unauthenticated(absl::string_view why) const;

  std::optional<CallError> Check() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<CallError> CheckIdentity() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsOutdated() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<CallError> CheckNeed(const Need& need) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<CallError> CheckSenders(const google::protobuf::Message& request)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<CallError> JudgeWhole(const google::protobuf::Message& request)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<CallError> JudgeNeed(const google::protobuf::Message& request, Need need)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void JudgeEntries(google::protobuf::Message* request) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool Holds(const Need& need) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  CallError DenialFor(const Need& need) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Counts and logs a denial. Returns the error unless it is waived. `reason` is AuditEntry's.
  std::optional<CallError> Deny(const CallError& error, const Need& need, bool may_waive,
                                const std::string& reason = "")
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns a retriable error, unless waived: the node has not read the ACLs yet.
  std::optional<CallError> Postpone() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::optional<CallError> OpenQuota() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<CallError> CheckDebt() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Duration Debt() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Charge(uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  // Adds a permission that passed its check to the audit line.
  void NoteNeed(const Need& need) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void NoteRequestInLine(const google::protobuf::Message& request)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  AuditEntry EntryOf(Decision decision, std::string outcome) const;
  void WriteLine(std::string outcome) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  AuthorizerState& authorizer_;
  const MethodRules& rules_;
  const ServerCall& call_;
  const Credential credential_;
  // Constant after Admit.
  std::string principal_ = access::kAnonymous;

  mutable Mutex mutex_;
  // The ACL table and the JWT keys of the last check. The table is null if there was none.
  std::shared_ptr<const access::Table> table_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const access::JwtVerifier> jwts_ ABSL_GUARDED_BY(mutex_);
  // The limits of the principal's quota that hold for this call.
  std::optional<uint64_t> rate_ ABSL_GUARDED_BY(mutex_);
  std::optional<uint32_t> calls_max_ ABSL_GUARDED_BY(mutex_);
  std::optional<int64_t> expires_ms_ ABSL_GUARDED_BY(mutex_);
  bool admitted_ ABSL_GUARDED_BY(mutex_) = false;
  // The caller could not be authenticated at the start, which only --access=audit lets pass.
  bool unauthenticated_ ABSL_GUARDED_BY(mutex_) = false;
  // No check applies to the present request any more.
  bool waived_ ABSL_GUARDED_BY(mutex_) = false;
  // The present request has been counted as denied.
  bool counted_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_confined_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_open_in_ledger_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t requests_ ABSL_GUARDED_BY(mutex_) = 0;
  // The response bytes that the minimum quota charge per request already covers.
  uint64_t prepaid_ ABSL_GUARDED_BY(mutex_) = 0;
  // The permissions on topics and keys that are rechecked while the stream is open.
  std::vector<Need> kept_needs_ ABSL_GUARDED_BY(mutex_);
  std::vector<DeniedEntry> denied_ ABSL_GUARDED_BY(mutex_);
  // The audit line that is still to be written. Its decision, topics and lists grow.
  std::optional<AuditEntry> line_ ABSL_GUARDED_BY(mutex_);
  bool has_written_ ABSL_GUARDED_BY(mutex_) = false;
  // The role and the reason of a denial that was waived.
  const char* waived_role_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::string waived_reason_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
