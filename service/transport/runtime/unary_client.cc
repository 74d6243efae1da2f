#include "service/transport/runtime/unary_client.h"

#include <grpc/support/time.h>
#include <grpcpp/generic/generic_stub.h>

#include "service/transport/runtime/poller.h"
#include "service/transport/runtime/principal_header.h"

namespace quorum::transport {
namespace {

struct StartedCall final : Event {
  StartedCall(OutstandingCalls& all, std::shared_ptr<grpc::ClientContext> own,
              UnaryDone<grpc::ByteBuffer> then)
      : calls(all), context(std::move(own)), done(std::move(then)) {}

  void OnEvent(bool /*ok*/) override {
    done(status, response);
    done = nullptr;
    calls.Remove(context);
    delete this;
  }

  OutstandingCalls& calls;
  const std::shared_ptr<grpc::ClientContext> context;
  UnaryDone<grpc::ByteBuffer> done;
  grpc::ByteBuffer response;
  grpc::Status status;
};

}  // namespace

grpc::Status ShuttingDownStatus() {
  return {grpc::StatusCode::CANCELLED, "this node is shutting down"};
}

grpc::Status NoAddressStatus() {
  return {grpc::StatusCode::UNAVAILABLE, "the node's address is not known"};
}

void StartUnaryBytes(OutstandingCalls& calls, const std::shared_ptr<grpc::Channel>& channel,
                     const std::string& path, const grpc::ByteBuffer& request, Duration timeout,
                     UnaryDone<grpc::ByteBuffer> done,
                     const std::shared_ptr<grpc::ClientContext>& context,
                     absl::string_view principal) {
  if (channel == nullptr) return done(NoAddressStatus(), {});
  NamePrincipal(principal, context.get());
  context->set_deadline(gpr_time_from_nanos(timeout.count(), GPR_TIMESPAN));
  if (!calls.Add(context)) return done(ShuttingDownStatus(), {});
  auto* started = new StartedCall(calls, context, std::move(done));
  // The reader lies in memory that belongs to the context.
  const auto reader = grpc::GenericStub(channel).PrepareUnaryCall(context.get(), path, request,
                                                                  Poller::Near().queue());
  reader->StartCall();
  reader->Finish(&started->response, &started->status, started->tag());
}

}  // namespace quorum::transport
