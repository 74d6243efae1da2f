#include "service/frontend/read/tail_stream.h"

#include <utility>

namespace quorum::transport {

void TailStream::Start(ClientParts& parts, TailFeeds& feeds, const v1::TailRequest& request,
                       const CallOptions& options) {
  const auto stream = std::make_shared<TailStream>(*options.context);
  const auto tail = std::make_shared<PartitionTail>(parts, feeds, request, options, stream);
  stream->tail_ = tail;
  tail->Open();
}

void TailStream::Send(std::shared_ptr<const TailMessage> message) {
  {
    MutexLock lock(&mutex_);
    if (ended_) return;
    writing_ = true;
  }
  message_ = std::move(message);
  grpc::ByteBuffer bytes = message_->bytes;
  server_call().Write(&bytes);
}

void TailStream::OnWriteDone(bool ok) {
  // Another thread may end the stream as soon as `writing_` is false.
  const std::shared_ptr<PartitionTail> tail = tail_;
  message_.reset();
  std::optional<grpc::Status> status;
  {
    MutexLock lock(&mutex_);
    writing_ = false;
    status = status_;
    if (status.has_value()) ended_ = true;
  }
  if (status.has_value()) return server_call().Finish(*status);
  if (!ok) return OnCancel();
  tail->OnSent();
}

void TailStream::OnCancel() {
  End(grpc::Status(grpc::StatusCode::CANCELLED, "the reader has gone"));
}

void TailStream::OnDone() { std::exchange(tail_, nullptr)->Close(); }

// gRPC must not get the status before the message that is being written has been taken.
void TailStream::End(const grpc::Status& status) {
  {
    MutexLock lock(&mutex_);
    if (ended_ || status_.has_value()) return;
    if (writing_) {
      status_ = status;
      return;
    }
    ended_ = true;
  }
  server_call().Finish(status);
}

bool TailStream::HasEnded() {
  MutexLock lock(&mutex_);
  return ended_ || status_.has_value();
}

}  // namespace quorum::transport
