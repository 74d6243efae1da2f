#include "service/rpc/carried_call.h"

#include "base/check.h"
#include "service/rpc/messages.h"

namespace quorum {

CarriedCall::~CarriedCall() {
  if (reactor_ != nullptr) reactor_->OnDone();
}

// A handler that asks for its request at once gets it as soon as it has returned.
void CarriedCall::Start(absl::string_view path, Admission admission) {
  carrier_.host()->Serve(*this, path, &timer_, admission);
  if (phase_.exchange(Phase::kStarted) == Phase::kAskedWhileStarting) {
    reactor_->OnReadDone(true);
  }
}

void CarriedCall::Read(grpc::ByteBuffer* into) {
  *into = grpc::ByteBuffer(&request_, 1);
  Phase starting = Phase::kStarting;
  if (phase_.compare_exchange_strong(starting, Phase::kAskedWhileStarting)) return;
  Hold();
  carrier_.host()->Post([this] {
    reactor_->OnReadDone(true);
    Release();
  });
}

void CarriedCall::Finish(const grpc::Status& status) {
  carrier_.host()->OnStatus(status);
  Close(nullptr, status);
}

void CarriedCall::Close(grpc::ByteBuffer* last, const grpc::Status& status) {
  timer_.End(status.error_code());
  Answer(last == nullptr ? grpc::Slice() : Flattened(*last), status);
}

void CarriedCall::Write(grpc::ByteBuffer* /*message*/) { LOG(FATAL) << "The call is unary."; }

void CarriedCall::WriteAndRead(grpc::ByteBuffer* message, grpc::ByteBuffer* /*into*/) {
  Write(message);
}

void CarriedCall::Cancel() { LOG(FATAL) << "Only a stream is cancelled by its handler."; }

}  // namespace quorum
