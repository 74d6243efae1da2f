#include "service/transport/runtime/unary_client.h"

#include <grpc/support/time.h>
#include <grpcpp/generic/generic_stub.h>

#include "service/transport/runtime/poller.h"
#include "service/transport/runtime/principal_header.h"

namespace quorum::transport {
namespace {

struct StartedCall final : Event {
  void OnEvent(bool /*ok*/) override {
    for (const auto& [key, value] : context->GetServerTrailingMetadata()) {
      answer.trailers.emplace(std::string(key.data(), key.size()),
                              std::string(value.data(), value.size()));
    }
    done(std::move(answer));
    delete this;
  }

  std::shared_ptr<grpc::ClientContext> context;
  // Destroyed after `done`, whose captures may use objects of the node.
  std::shared_ptr<void> outstanding;
  std::function<void(PeerAnswer)> done;
  PeerAnswer answer;
};

}  // namespace

grpc::Status NoAddressStatus() {
  return {grpc::StatusCode::UNAVAILABLE, "the node's address is not known"};
}

void StartUnaryBytes(OutstandingCalls& calls, const std::shared_ptr<grpc::Channel>& channel,
                     const std::string& path, const grpc::ByteBuffer& request, Duration timeout,
                     std::function<void(PeerAnswer)> done,
                     const std::shared_ptr<grpc::ClientContext>& context,
                     absl::string_view principal) {
  if (channel == nullptr) return done({NoAddressStatus()});
  AddPrincipalHeader(principal, context.get());
  context->set_deadline(gpr_time_from_nanos(timeout.count(), GPR_TIMESPAN));
  std::shared_ptr<void> outstanding = calls.Add([context] { context->TryCancel(); });
  if (outstanding == nullptr) return done({ShuttingDownStatus()});
  auto* started = new StartedCall;
  started->context = context;
  started->outstanding = std::move(outstanding);
  started->done = std::move(done);
  // The reader lies in memory that belongs to the context.
  const auto reader = grpc::GenericStub(channel).PrepareUnaryCall(context.get(), path, request,
                                                                  Poller::Near().queue());
  reader->StartCall();
  reader->Finish(&started->answer.message, &started->answer.status, started->tag());
}

}  // namespace quorum::transport
