#include "service/transport/runtime/grpc_stream.h"

#include <grpc/grpc.h>

#include <array>
#include <utility>

#include "base/check.h"
#include "service/rpc/messages.h"

namespace quorum::transport {

bool GrpcStream::Start(Hooks hooks) {
  MutexLock lock(&mutex_);
  outstanding_ = calls_.Add([self = shared_from_this()] { self->Cancel(); });
  if (outstanding_ == nullptr) {
    ending_ = true;
    return false;
  }
  hooks_ = std::move(hooks);
  stream_ = grpc::GenericStub(channel_).PrepareCall(&context_, path_, poller_.queue());
  stream_->StartCall(begun_.tag());
  stream_->ReadInitialMetadata(begun_.tag());
  if (ending_) AskForStatus();
  return true;
}

void GrpcStream::Write(grpc::ByteBuffer message) {
  MutexLock lock(&mutex_);
  if (ending_ || writes_closed_) return;
  writes_closed_ = !message.Valid();
  unwritten_.emplace_back().Swap(&message);
  if (unwritten_.size() == 1) WriteFirst();
}

void GrpcStream::WriteFirst() {
  grpc_op write{};
  write.op = unwritten_.front().Valid() ? GRPC_OP_SEND_MESSAGE : GRPC_OP_SEND_CLOSE_FROM_CLIENT;
  write.data.send_message.send_message = CoreOf(unwritten_.front());
  ++open_;
  CHECK_EQ(grpc_call_start_batch(context_.c_call(), &write, 1, written_.tag(), nullptr),
           GRPC_CALL_OK);
}

// After a failed write, a read fails too and leads to the status.
void GrpcStream::OnWritten(bool ok) {
  bool was_message = false;
  {
    MutexLock lock(&mutex_);
    was_message = unwritten_.front().Valid();
    unwritten_.pop_front();
    if (!ending_ && !unwritten_.empty()) WriteFirst();
  }
  if (ok && was_message && hooks_.on_written) hooks_.on_written();
  Release(ok);
}

bool GrpcStream::WriteAndRead(const grpc::ByteBuffer* message) {
  {
    MutexLock lock(&mutex_);
    if (ending_) return false;
    ++open_;
  }
  std::array<grpc_op, 2> batch{};
  batch[0].op = GRPC_OP_RECV_MESSAGE;
  batch[0].data.recv_message.recv_message = &CoreOf(message_);
  if (message != nullptr) {
    request_ = *message;
    batch[1].op = GRPC_OP_SEND_MESSAGE;
    batch[1].data.send_message.send_message = CoreOf(request_);
  }
  CHECK_EQ(grpc_call_start_batch(context_.c_call(), batch.data(), message == nullptr ? 1 : 2,
                                 read_.tag(), nullptr),
           GRPC_CALL_OK);
  return true;
}

void GrpcStream::OnRead(bool ok) {
  grpc::ByteBuffer message;
  message.Swap(&message_);
  if (ok && message.Valid()) {
    hooks_.on_message(message);
  } else {
    MutexLock lock(&mutex_);
    ending_ = true;
    AskForStatus();
  }
  Release(ok);
}

void GrpcStream::Cancel() {
  context_.TryCancel();
  MutexLock lock(&mutex_);
  ending_ = true;
  if (stream_ != nullptr) AskForStatus();
}

void GrpcStream::WatchEnd() {
  MutexLock lock(&mutex_);
  AskForStatus();
}

void GrpcStream::AskForStatus() {
  if (!std::exchange(asked_for_status_, true)) stream_->Finish(&status_, finished_.tag());
}

void GrpcStream::OnStatus(bool ok) {
  {
    MutexLock lock(&mutex_);
    ending_ = true;
  }
  Release(ok);
}

void GrpcStream::Release(bool /*ok*/) {
  {
    MutexLock lock(&mutex_);
    if (--open_ > 0) return;
  }
  const std::shared_ptr<GrpcStream> self = shared_from_this();
  hooks_.on_end(status_);
  hooks_ = {};
  outstanding_.reset();
}

}  // namespace quorum::transport
