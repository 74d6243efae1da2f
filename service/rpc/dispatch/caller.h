// Caller is the principal of one call on a node with TLS, as the authorizer
// (service/transport/authorizer) has authenticated it. A handler needs it only to filter a list,
// because Service (service.h) does all other checks.
//
// Lifecycle: `principal` and `is_node` are valid after the end of the call too. Thread: any.

#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/rights.h"

namespace quorum::v1 {
class DescribeCallerResponse;
}  // namespace quorum::v1

namespace quorum {

class Caller {
 public:
  virtual ~Caller() = default;

  virtual const std::string& principal() const = 0;
  // The principal is `node`, which stands for any node of the cluster and may do everything.
  virtual bool is_node() const = 0;
  // Whether the caller's ACLs let it see this topic in a listing.
  virtual bool CanSee(absl::string_view topic) const = 0;
  // Whether the caller has `right` on the whole topic, or on the cluster without a topic.
  virtual bool Has(Right right, const std::optional<std::string>& topic) const = 0;
  // Whether a client has sent the request itself, and has the method's right only on some keys of
  // the topic. Its keys are checked, but it must choose nothing else that reaches other keys.
  virtual bool IsConfined() const = 0;
  // For a stream that serves many topics (Rights::Naming::kParts): returns the denial if the caller
  // lacks the method's right on this topic now.
  virtual std::optional<CallError> AuthorizeTopic(const std::string& topic) = 0;
  // Counts bytes that the call has read, but not sent, against the read quota.
  virtual void NoteScanned(uint64_t bytes) = 0;
  // Fills the fields that a node without TLS has no value for.
  virtual void Describe(v1::DescribeCallerResponse* response) const = 0;

  // The functions below are for RequestReader. They handle one request at a time.

  // A request of this size has arrived.
  virtual void NoteRequest(size_t bytes) = 0;
  // Checks the ACLs of each topic in the request; an error rejects the whole request. In a batch
  // request it clears the name of each denied topic and the number of each denied partition
  // instead, so that no handler can execute these entries.
  virtual std::optional<CallError> Authorize(google::protobuf::Message* request) = 0;
  // Overwrites the handler's results for those cleared entries with their authorization errors.
  virtual void AddDenials(google::protobuf::Message* response) const = 0;
};

// Whether a list may show the topic. `caller` is null on a node without TLS.
inline bool IsShown(const Caller* caller, absl::string_view topic) {
  return caller == nullptr || caller->CanSee(topic);
}

inline bool HasRight(const Caller* caller, Right right, const std::optional<std::string>& topic) {
  return caller == nullptr || caller->Has(right, topic);
}

inline bool IsConfined(const Caller* caller) { return caller != nullptr && caller->IsConfined(); }

// The principal for whom a call is forwarded (runtime/principal_header.h).
inline absl::string_view PrincipalOf(const Caller* caller) {
  return caller == nullptr ? absl::string_view() : caller->principal();
}

}  // namespace quorum
