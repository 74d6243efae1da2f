#include "service/transport/runtime/stream_pool.h"

#include <atomic>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/transport/runtime/principal_header.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {

class StreamPool::Pool : public std::enable_shared_from_this<Pool> {
 public:
  struct Call {
    OutstandingCalls& calls;
    grpc::ByteBuffer request;
    Duration timeout;
    PooledStream::Done done;
  };

  Pool(std::shared_ptr<grpc::Channel> channel, std::string path)
      : channel_(std::move(channel)), path_(std::move(path)) {}

  void Start(const std::shared_ptr<Call>& call) {
    if (lacks_streams_) return StartAlone(call);
    if (channel_->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY) EndIdle(false);
    while (const std::shared_ptr<PooledStream> idle = TakeIdle()) {
      if (StartOn(idle, call)) return;
    }
    const auto context = std::make_shared<grpc::ClientContext>();
    if (!call->calls.Add(context)) return call->done(ShuttingDownStatus(), {}, "");
    NamePrincipal({}, context.get());
    PooledStream::Open(
        channel_, path_ + "Stream", context,
        [&calls = call->calls, context] { calls.Remove(context); },
        [this, &call](const std::shared_ptr<PooledStream>& stream) { StartOn(stream, call); });
  }

  // If `for_good`, no stream becomes idle any more.
  void EndIdle(bool for_good) {
    std::vector<std::shared_ptr<PooledStream>> ended;
    {
      MutexLock lock(&mutex_);
      closed_ = closed_ || for_good;
      ended.swap(idle_);
    }
    for (const std::shared_ptr<PooledStream>& stream : ended) stream->Cancel();
  }

 private:
  bool StartOn(const std::shared_ptr<PooledStream>& stream, const std::shared_ptr<Call>& call) {
    return stream->Call(
        call->request, call->timeout,
        [self = shared_from_this(), stream, call](
            const grpc::Status& status, const grpc::ByteBuffer& answer, const std::string& peer) {
          if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) {
            self->lacks_streams_ = true;
            return self->StartAlone(call);
          }
          if (status.ok()) self->PutIdle(stream);
          // The idle streams of a broken connection may not know it yet. A call on one of them
          // would look like a second broken connection.
          if (status.error_code() == grpc::StatusCode::UNAVAILABLE) self->EndIdle(false);
          call->done(status, answer, peer);
        });
  }

  void StartAlone(const std::shared_ptr<Call>& call) {
    const auto context = std::make_shared<grpc::ClientContext>();
    StartUnaryBytes(
        call->calls, channel_, path_, call->request, call->timeout,
        [self = shared_from_this(), call, context](const grpc::Status& status,
                                                   const grpc::ByteBuffer& answer) {
          if (!status.ok()) self->lacks_streams_ = false;
          call->done(status, answer, context->peer());
        },
        context);
  }

  std::shared_ptr<PooledStream> TakeIdle() {
    MutexLock lock(&mutex_);
    if (idle_.empty()) return nullptr;
    std::shared_ptr<PooledStream> newest = std::move(idle_.back());
    idle_.pop_back();
    return newest;
  }

  void PutIdle(const std::shared_ptr<PooledStream>& stream) {
    {
      MutexLock lock(&mutex_);
      if (!closed_) return idle_.push_back(stream);
    }
    stream->Cancel();
  }

  const std::shared_ptr<grpc::Channel> channel_;
  const std::string path_;
  std::atomic<bool> lacks_streams_{false};
  Mutex mutex_;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  // Bounded by the calls that were outstanding at one time.
  std::vector<std::shared_ptr<PooledStream>> idle_ ABSL_GUARDED_BY(mutex_);
};

StreamPool::StreamPool(std::shared_ptr<grpc::Channel> channel, std::string path)
    : pool_(std::make_shared<Pool>(std::move(channel), std::move(path))) {}

StreamPool::~StreamPool() { pool_->EndIdle(/*for_good=*/true); }

void StreamPool::Call(OutstandingCalls& calls, const grpc::ByteBuffer& request, Duration timeout,
                      PooledStream::Done done) {
  pool_->Start(std::make_shared<Pool::Call>(Pool::Call{calls, request, timeout, std::move(done)}));
}

}  // namespace quorum::transport
