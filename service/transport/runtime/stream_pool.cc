#include "service/transport/runtime/stream_pool.h"

#include <atomic>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/system_clock.h"
#include "service/transport/runtime/grpc_stream.h"
#include "service/transport/runtime/poller.h"
#include "service/transport/runtime/principal_header.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {
namespace {

// A stream that carries one call after the other. A time-out ends it.
class PooledStream : public std::enable_shared_from_this<PooledStream> {
 public:
  using Done = std::function<void(const grpc::Status& status, const grpc::ByteBuffer& answer,
                                  const std::string& peer, bool more)>;

  explicit PooledStream(std::shared_ptr<GrpcStream> stream) : stream_(std::move(stream)) {}

  GrpcStream& stream() { return *stream_; }

  bool Start() {
    const auto self = shared_from_this();
    return stream_->Start(
        {[self](const grpc::ByteBuffer& answer) { self->Deliver(grpc::Status::OK, answer); },
         [self](const grpc::Status& status) { self->OnEnd(status); }});
  }

  // No other call may be outstanding. Returns false, and does nothing, if the stream has ended.
  bool Call(const grpc::ByteBuffer& request, Duration timeout, StreamPool::HasMore has_more,
            Done done) {
    {
      MutexLock lock(&mutex_);
      if (ended_) return false;
      done_ = std::move(done);
      has_more_ = has_more;
      deadline_ = Steady::now() + timeout;
      Watch();
    }
    // OnEnd may have answered the call meanwhile.
    return (!timed_out_ && stream_->WriteAndRead(&request)) || TakeDone() == nullptr;
  }

 private:
  using Steady = std::chrono::steady_clock;

  Done TakeDone() {
    MutexLock lock(&mutex_);
    return std::exchange(done_, nullptr);
  }

  void Deliver(const grpc::Status& status, const grpc::ByteBuffer& answer) {
    Done done;
    bool more = false;
    {
      MutexLock lock(&mutex_);
      more = status.ok() && has_more_ != nullptr && has_more_(answer);
      done = more ? done_ : std::exchange(done_, nullptr);
    }
    if (done == nullptr) return;
    if (peer_.empty()) peer_ = stream_->context().peer();
    done(status, answer, peer_, more);
    if (more) stream_->Read();
  }

  void OnEnd(grpc::Status status) {
    {
      MutexLock lock(&mutex_);
      ended_ = true;
    }
    if (timed_out_) status = {grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded"};
    if (status.ok()) status = {grpc::StatusCode::INTERNAL, "the stream gave no answer"};
    Deliver(status, grpc::ByteBuffer());
  }

  // One timer serves many calls, because setting one has a price.
  void Watch() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (timer_.has_value() && *timer_ <= deadline_) return;
    timer_ = deadline_;
    Poller::Near().RunAfter(deadline_ - Steady::now(), [weak = weak_from_this(), at = deadline_] {
      if (const std::shared_ptr<PooledStream> self = weak.lock()) self->OnTimer(at);
    });
  }

  void OnTimer(Steady::time_point at) {
    {
      MutexLock lock(&mutex_);
      if (timer_ != at) return;
      timer_.reset();
      if (done_ == nullptr) return;
      if (at < deadline_) return Watch();
      timed_out_ = true;
    }
    stream_->Cancel();
  }

  const std::shared_ptr<GrpcStream> stream_;
  std::string peer_;
  std::atomic<bool> timed_out_{false};
  Mutex mutex_;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  // Empty while no call is outstanding.
  Done done_ ABSL_GUARDED_BY(mutex_);
  StreamPool::HasMore has_more_ ABSL_GUARDED_BY(mutex_) = nullptr;
  Steady::time_point deadline_ ABSL_GUARDED_BY(mutex_);
  // The time of the next timer.
  std::optional<Steady::time_point> timer_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

class StreamPool::Pool : public std::enable_shared_from_this<Pool> {
 public:
  struct Call {
    OutstandingCalls& calls;
    grpc::ByteBuffer request;
    Duration timeout;
    Done done;
    HasMore has_more;
  };

  Pool(std::shared_ptr<grpc::Channel> channel, std::string path, Duration idle_max)
      : channel_(std::move(channel)), path_(std::move(path)), idle_max_(idle_max) {}

  void Start(const std::shared_ptr<Call>& call) {
    if (channel_->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY) EndIdle(false);
    while (const std::shared_ptr<PooledStream> idle = TakeIdle()) {
      if (StartOn(idle, call)) return;
    }
    const auto opened = std::make_shared<PooledStream>(
        std::make_shared<GrpcStream>(call->calls, channel_, path_ + "Stream"));
    AddPrincipalHeader({}, &opened->stream().context());
    if (!opened->Start() || !StartOn(opened, call)) return call->done(ShuttingDownStatus(), {}, "");
    // After the first call, so that it gets the status if the stream fails at once.
    opened->stream().WatchEnd();
  }

  // If `for_good`, no stream becomes idle any more.
  void EndIdle(bool for_good) {
    std::vector<Idle> ended;
    {
      MutexLock lock(&mutex_);
      closed_ = closed_ || for_good;
      ended.swap(idle_);
    }
    for (const Idle& idle : ended) idle.pooled->stream().Cancel();
  }

 private:
  struct Idle {
    std::shared_ptr<PooledStream> pooled;
    MonoTime since;
  };

  bool StartOn(const std::shared_ptr<PooledStream>& stream, const std::shared_ptr<Call>& call) {
    return stream->Call(call->request, call->timeout, call->has_more,
                        [self = shared_from_this(), stream, call](
                            const grpc::Status& status, const grpc::ByteBuffer& answer,
                            const std::string& peer, bool more) {
                          if (status.ok() && !more) self->PutIdle(stream);
                          // The idle streams of a broken connection may not know it yet. A call on
                          // one of them would look like a second broken connection.
                          if (status.error_code() == grpc::StatusCode::UNAVAILABLE)
                            self->EndIdle(false);
                          call->done(status, answer, peer);
                        });
  }

  std::shared_ptr<PooledStream> TakeIdle() {
    MutexLock lock(&mutex_);
    if (idle_.empty()) return nullptr;
    std::shared_ptr<PooledStream> newest = std::move(idle_.back().pooled);
    idle_.pop_back();
    return newest;
  }

  void PutIdle(const std::shared_ptr<PooledStream>& stream) {
    const MonoTime now = SystemClock().Now();
    std::shared_ptr<PooledStream> ended;
    {
      MutexLock lock(&mutex_);
      idle_.push_back({stream, now});
      if (!closed_ && now - idle_.front().since <= idle_max_) return;
      ended = std::move(idle_.front().pooled);
      idle_.erase(idle_.begin());
    }
    ended->stream().Cancel();
  }

  const std::shared_ptr<grpc::Channel> channel_;
  const std::string path_;
  const Duration idle_max_;
  Mutex mutex_;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  // Bounded by the calls that were outstanding at one time.
  std::vector<Idle> idle_ ABSL_GUARDED_BY(mutex_);
};

StreamPool::StreamPool(std::shared_ptr<grpc::Channel> channel, std::string path, Duration idle_max)
    : pool_(std::make_shared<Pool>(std::move(channel), std::move(path), idle_max)) {}

StreamPool::~StreamPool() { pool_->EndIdle(/*for_good=*/true); }

void StreamPool::Call(OutstandingCalls& calls, const grpc::ByteBuffer& request, Duration timeout,
                      Done done, HasMore has_more) {
  pool_->Start(
      std::make_shared<Pool::Call>(Pool::Call{calls, request, timeout, std::move(done), has_more}));
}

}  // namespace quorum::transport
