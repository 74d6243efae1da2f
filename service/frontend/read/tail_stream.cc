// ServeTail serves the gRPC call of a Tail. It writes the messages of one PartitionTail, and ends
// the call exactly once.

#include <atomic>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "service/frontend/read/handlers.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {
namespace {

class TailStream final : public Reactor, public TailSink {
 public:
  explicit TailStream(ServerCall& call) : Reactor(call) {}

  void OnWriteDone(bool ok) override {
    {
      MutexLock lock(&mutex_);
      message_.reset();
    }
    if (!ok) return OnCancel();
    if (!HasEnded()) tail->OnSent();
  }
  void OnCancel() override { End({grpc::StatusCode::CANCELLED, "the reader has gone"}); }
  void OnDone() override { std::exchange(tail, nullptr)->Close(); }

  void Send(std::shared_ptr<const TailMessage> message) override {
    MutexLock lock(&mutex_);
    if (HasEnded()) return;
    grpc::ByteBuffer bytes = message->bytes;
    // The caller of an inner call has the bytes at once, and counts them itself.
    if (!server_call().IsInner()) message_ = std::move(message);
    server_call().Write(&bytes);
  }
  void End(const grpc::Status& status) override {
    MutexLock lock(&mutex_);
    if (!ended_.exchange(true)) server_call().Finish(status);
  }
  bool HasEnded() override { return ended_.load(); }

  // The tail and the stream own each other until OnDone. Only the poller uses this.
  std::shared_ptr<PartitionTail> tail;

 private:
  // Held while an operation of the call begins, so that none begins after its end.
  Mutex mutex_;
  std::atomic<bool> ended_{false};
  // The message that is being written.
  std::shared_ptr<const TailMessage> message_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void ServeTail(ReadParts& shared, const v1::TailRequest& request, const CallOptions& options) {
  const auto stream = std::make_shared<TailStream>(*options.context);
  stream->tail = std::make_shared<PartitionTail>(shared, request, options, stream);
  stream->tail->Open();
}

}  // namespace quorum::frontend
