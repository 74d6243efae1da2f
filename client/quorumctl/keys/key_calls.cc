#include "client/quorumctl/keys/key_calls.h"

#include <grpcpp/generic/generic_stub.h>

#include <chrono>
#include <memory>
#include <utility>

#include "client/calls.h"

namespace quorum::client::quorumctl {
namespace {

template <typename Response, typename Request>
Result<Response> CallKeyService(const Session& session, const char* method, CallSettings settings,
                                Request request) {
  typename UnaryCall<Request, Response>::Steps steps;
  steps.prepare = [method](NodeStubs& node, grpc::ClientContext* context, const Request& sent,
                           grpc::CompletionQueue* queue) {
    return grpc::TemplatedGenericStub<Request, Response>(node.channel)
        .PrepareUnaryCall(context, method, sent, queue);
  };
  steps.set_timeout = &SetTimeout<Request>;
  Waiter<Result<Response>> waiter;
  steps.done = [&waiter](Result<Response> result) { waiter.Give(std::move(result)); };
  StartCall<Request, Response>(session.client.core(), std::move(settings), std::move(request),
                               std::move(steps));
  Result<Response> result = waiter.Take();
  session.ClearProgress();
  if (!result.ok()) return OfKeyService(result.error());
  return result;
}

}  // namespace

void SetTtl(Duration ttl, v1::TxnRequest::Put* put) {
  put->mutable_ttl()->set_seconds(ttl / std::chrono::seconds(1));
  put->mutable_ttl()->set_nanos(static_cast<int32_t>((ttl % std::chrono::seconds(1)).count()));
}

Result<v1::TxnResponse> CallTxn(const Session& session, v1::TxnRequest request, CallKind kind,
                                const CallOptions& options) {
  CallSettings settings{kind, std::nullopt, options};
  settings.transfers = request.ByteSizeLong() > kTransferBytesMin;
  return CallKeyService<v1::TxnResponse>(session, "/quorum.v1.KeyService/Txn", std::move(settings),
                                         std::move(request));
}

std::optional<Error> ListPages(const Session& session, v1::ListRequest request,
                               const std::function<bool(const v1::ListResponse&)>& take) {
  CallSettings settings{CallKind::kRead, std::nullopt, session.Call()};
  settings.transfers = true;
  do {
    const auto page =
        CallKeyService<v1::ListResponse>(session, "/quorum.v1.KeyService/List", settings, request);
    if (!page.ok()) return page.error();
    if (!take(page.value())) break;
    request.set_page_token(page.value().next_page_token());
  } while (!request.page_token().empty());
  return std::nullopt;
}

Error OfKeyService(Error error) {
  if (error.code != google::rpc::UNIMPLEMENTED) return error;
  error.origin = Error::Origin::kServer;
  error.reason = v1::ERROR_REASON_FORMAT_LEVEL_TOO_LOW;
  error.metadata["outcome"] = "refused";
  error.message = "KeyService needs quorumd 0.5.0 or later on all nodes";
  return error;
}

ExitCode FailWrite(const Session& session, const std::string& what, const Error& error,
                   const Target& target) {
  ExitCode code = ExitCodeOf(AppendOutcome(Refused{error}));
  if (!ProvesRefusal(error) && !IsDenial(error)) {
    code = ExitCode::kUnknown;
  } else if (error.reason == v1::ERROR_REASON_CONDITION_FAILED) {
    code = ExitCode::kConditionFailed;
  } else if (error.code == google::rpc::UNAVAILABLE ||
             error.code == google::rpc::DEADLINE_EXCEEDED) {
    code = ExitCode::kUnreachable;
  }
  const char* look =
      code == ExitCode::kUnreachable ? "quorumctl quorum describe " : "quorumctl list ";
  return session.Report(what, error, code, look + target.ToString());
}

ExitCode FailRead(const Session& session, const std::string& what, const Error& error,
                  const Target& target) {
  return session.Fail(CallKind::kRead, what, error,
                      "quorumctl quorum describe " + target.ToString());
}

}  // namespace quorum::client::quorumctl
