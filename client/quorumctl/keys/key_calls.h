// The unary calls of KeyService, with the client's retries.
//
// Thread: the main thread.

#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/client_options.h"
#include "client/error.h"
#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/session.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client::quorumctl {

// Any of the requests, with its topic and partition.
template <typename Request>
Request RequestFor(const Target& target) {
  Request request;
  request.set_topic(target.topic);
  if (target.partition.has_value()) request.set_partition(*target.partition);
  return request;
}

void SetTtl(Duration ttl, v1::TxnRequest::Put* put);

// With CallKind::kChange, the call is repeated only after a refusal.
Result<v1::TxnResponse> CallTxn(const Session& session, v1::TxnRequest request, CallKind kind,
                                const CallOptions& options);

// Passes each page to `take`, until that returns false.
std::optional<Error> ListPages(const Session& session, v1::ListRequest request,
                               const std::function<bool(const v1::ListResponse&)>& take);

// The error, with a message that helps if the node lacks KeyService.
Error OfKeyService(Error error);

// Explains a failed write, and returns its exit code.
ExitCode FailWrite(const Session& session, const std::string& what, const Error& error,
                   const Target& target);
// The same for a read.
ExitCode FailRead(const Session& session, const std::string& what, const Error& error,
                  const Target& target);

}  // namespace quorum::client::quorumctl
