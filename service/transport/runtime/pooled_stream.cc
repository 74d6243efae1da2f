#include "service/transport/runtime/pooled_stream.h"

#include <grpc/grpc.h>

#include <array>
#include <utility>

#include "service/base/check.h"
#include "service/rpc/messages.h"

namespace quorum::transport {

PooledStream::PooledStream(std::shared_ptr<grpc::ClientContext> context,
                           std::function<void()> on_end)
    : context_(std::move(context)), on_end_(std::move(on_end)) {}

void PooledStream::Open(
    const std::shared_ptr<grpc::Channel>& channel, const std::string& path,
    std::shared_ptr<grpc::ClientContext> context, std::function<void()> on_end,
    const std::function<void(const std::shared_ptr<PooledStream>&)>& first_call) {
  const std::shared_ptr<PooledStream> self(new PooledStream(std::move(context), std::move(on_end)));
  self->self_ = self;
  self->stream_ =
      grpc::GenericStub(channel).PrepareCall(self->context_.get(), path, self->poller_.queue());
  self->stream_->StartCall(self->begun_.tag());
  self->stream_->ReadInitialMetadata(self->begun_.tag());
  // Before the status is asked for, so that the first call gets it if the stream fails at once.
  first_call(self);
  self->stream_->Finish(&self->status_, self->finished_.tag());
}

bool PooledStream::Call(const grpc::ByteBuffer& request, Duration timeout, Done done) {
  {
    MutexLock lock(&mutex_);
    if (ended_ || timed_out_) return false;
    CHECK(done_ == nullptr);
    done_ = std::move(done);
    ++open_;
    deadline_ = Steady::now() + timeout;
    Watch();
  }
  request_ = request;
  // One batch: gRPC sends a packet of its own for a read that begins by itself (grpc#34265).
  std::array<grpc_op, 2> batch{};
  batch[0].op = GRPC_OP_SEND_MESSAGE;
  batch[0].data.send_message.send_message = CoreOf(request_);
  batch[1].op = GRPC_OP_RECV_MESSAGE;
  batch[1].data.recv_message.recv_message = &CoreOf(answer_);
  CHECK_EQ(grpc_call_start_batch(context_->c_call(), batch.data(), batch.size(), answered_.tag(),
                                 nullptr),
           GRPC_CALL_OK);
  return true;
}

void PooledStream::Watch() {
  if (timer_.has_value() && *timer_ <= deadline_) return;
  timer_ = deadline_;
  poller_.RunAfter(deadline_ - Steady::now(), [weak = weak_from_this(), set_for = deadline_] {
    if (const std::shared_ptr<PooledStream> self = weak.lock()) self->OnTimer(set_for);
  });
}

void PooledStream::OnTimer(Steady::time_point set_for) {
  {
    MutexLock lock(&mutex_);
    if (timer_ != set_for) return;
    timer_.reset();
    if (done_ == nullptr) return;
    if (set_for < deadline_) return Watch();
    timed_out_ = true;
  }
  Cancel();
}

// Without an answer, the call waits for the status.
void PooledStream::OnAnswer(bool ok) {
  grpc::ByteBuffer answer;
  answer.Swap(&answer_);
  if (ok && answer.Valid()) {
    Done done;
    {
      MutexLock lock(&mutex_);
      done.swap(done_);
    }
    done(grpc::Status::OK, answer, Peer());
  }
  Release(ok);
}

void PooledStream::OnStatus(bool ok) {
  {
    MutexLock lock(&mutex_);
    ended_ = true;
  }
  Release(ok);
}

void PooledStream::Release(bool /*ok*/) {
  Done done;
  {
    MutexLock lock(&mutex_);
    if (--open_ > 0) return;
    done.swap(done_);
    if (timed_out_)
      status_ = grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded");
  }
  if (status_.ok()) status_ = grpc::Status(grpc::StatusCode::INTERNAL, "the stream gave no answer");
  const std::shared_ptr<PooledStream> self = std::move(self_);
  if (done) done(status_, grpc::ByteBuffer(), Peer());
  done = nullptr;
  on_end_();
}

const std::string& PooledStream::Peer() {
  if (peer_.empty()) peer_ = context_->peer();
  return peer_;
}

}  // namespace quorum::transport
