#include "service/rpc/inner_calls.h"

#include <atomic>
#include <deque>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "service/rpc/call_host.h"
#include "service/rpc/nested_call.h"

namespace quorum {

// The handler's functions only change the state, on any thread. Step then runs the hooks of both
// ends on the poller.
class InnerCall final : public NestedCall, public std::enable_shared_from_this<InnerCall> {
 public:
  InnerCall(InnerCalls& calls, MonoTime deadline, IfCallerLeaves rule, InnerHooks hooks)
      : NestedCall(calls.carrier_, calls.clock_, deadline),
        calls_(calls),
        rule_(rule),
        hooks_(std::move(hooks)) {}
  ~InnerCall() override {
    if (reactor_ != nullptr) reactor_->OnDone();
  }

  void Send(const grpc::ByteBuffer& request) {
    MutexLock lock(&mutex_);
    requests_.push_back(request);
    if (read_into_ != nullptr) Poke();
  }

  void Next() {
    MutexLock lock(&mutex_);
    is_taken_ = true;
    Poke();
  }

  void Abandon(bool interrupts) {
    if (std::exchange(is_abandoned_, true)) return;
    is_interrupted_ = interrupts;
    Cancel();
  }

  bool IsInner() const override { return true; }
  bool IsCancelled() const override {
    return is_cancelled_ || remaining() <= Duration::zero() ||
           (rule_ == IfCallerLeaves::kCancel && carrier_.IsCancelled());
  }
  bool IsInterrupted() const override { return is_interrupted_; }

  void Read(grpc::ByteBuffer* into) override {
    MutexLock lock(&mutex_);
    read_into_ = into;
    Poke();
  }
  void Write(grpc::ByteBuffer* message) override {
    MutexLock lock(&mutex_);
    responses_.emplace_back().Swap(message);
    is_writing_ = true;
    is_taken_ = false;
    Poke();
  }
  void WriteAndRead(grpc::ByteBuffer* /*message*/, grpc::ByteBuffer* /*into*/) override {
    LOG(FATAL) << "No inner call is a stream of exchanges.";
  }
  void Finish(const grpc::Status& status) override { Close(nullptr, status); }
  void Close(grpc::ByteBuffer* last, const grpc::Status& status) override {
    MutexLock lock(&mutex_);
    if (last != nullptr) responses_.emplace_back().Swap(last);
    status_ = status;
    Poke();
  }
  void Cancel() override {
    MutexLock lock(&mutex_);
    is_cancelled_ = true;
    Poke();
  }
  void Hold() override {
    MutexLock lock(&mutex_);
    ++holds_;
  }
  void Release() override {
    MutexLock lock(&mutex_);
    --holds_;
    Poke();
  }

 private:
  struct Due {
    std::deque<grpc::ByteBuffer> responses;
    bool cancels = false;
    std::optional<bool> write;
    std::optional<bool> read;
    std::optional<grpc::Status> end;
  };

  void Poke() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (!std::exchange(is_poked_, true)) carrier_.host()->Post([this] { Step(); });
  }

  Due TakeDue() {
    MutexLock lock(&mutex_);
    is_poked_ = false;
    Due due;
    due.responses.swap(responses_);
    const bool is_over = is_cancelled_ || status_.has_value();
    due.cancels = is_cancelled_ && !status_.has_value() && !std::exchange(has_cancelled_, true);
    if (is_writing_ && (is_taken_ || is_over)) {
      is_writing_ = false;
      due.write = !is_cancelled_;
    }
    if (read_into_ != nullptr && (is_over || !requests_.empty())) {
      grpc::ByteBuffer* const into = std::exchange(read_into_, nullptr);
      due.read = !is_over;
      if (!is_over) {
        into->Swap(&requests_.front());
        requests_.pop_front();
      }
    }
    if (status_.has_value() && !std::exchange(has_ended_, true)) due.end = status_;
    return due;
  }

  void Step() {
    const Due due = TakeDue();
    for (const grpc::ByteBuffer& response : due.responses) {
      if (!is_abandoned_) hooks_.on_message(Flattened(response));
    }
    if (due.cancels && reactor_ != nullptr) reactor_->OnCancel();
    if (due.write.has_value()) reactor_->OnWriteDone(*due.write);
    if (due.read.has_value()) reactor_->OnReadDone(*due.read);
    if (due.end.has_value() && !is_abandoned_) hooks_.on_end(*due.end);
    {
      MutexLock lock(&mutex_);
      if (!has_ended_ || is_poked_ || holds_ > 0) return;
      // The handler's OnDone may still use the call.
      is_poked_ = true;
    }
    if (reactor_ != nullptr) std::exchange(reactor_, nullptr)->OnDone();
    ServerCall& carrier = carrier_;
    calls_.open_.erase(shared_from_this());
    carrier.Release();
  }

  InnerCalls& calls_;
  const IfCallerLeaves rule_;
  const InnerHooks hooks_;
  // Only the poller uses it.
  bool is_abandoned_ = false;
  std::atomic<bool> is_cancelled_{false};
  std::atomic<bool> is_interrupted_{false};

  Mutex mutex_;
  std::deque<grpc::ByteBuffer> requests_ ABSL_GUARDED_BY(mutex_);
  std::deque<grpc::ByteBuffer> responses_ ABSL_GUARDED_BY(mutex_);
  grpc::ByteBuffer* read_into_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::optional<grpc::Status> status_ ABSL_GUARDED_BY(mutex_);
  int holds_ ABSL_GUARDED_BY(mutex_) = 0;
  // Step is due.
  bool is_poked_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_writing_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_taken_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_cancelled_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;
};

std::weak_ptr<InnerCall> InnerCalls::Open(const std::string& path, const grpc::ByteBuffer& request,
                                          MonoTime deadline, IfCallerLeaves rule,
                                          InnerHooks hooks) {
  const auto call = std::make_shared<InnerCall>(*this, deadline, rule, std::move(hooks));
  open_.insert(call);
  carrier_.Hold();
  call->Send(request);
  carrier_.host()->Serve(*call, path, /*timer=*/nullptr, Admission::kAtOnce);
  return call;
}

InnerStream::~InnerStream() {
  if (const auto call = call_.lock()) call->Abandon(/*interrupts=*/true);
}

void InnerStream::Send(const google::protobuf::MessageLite& request) {
  if (const auto call = call_.lock()) call->Send(Serialized(request));
}

void InnerStream::Next() {
  if (const auto call = call_.lock()) call->Next();
}

void InnerStream::Close() {
  if (const auto call = call_.lock()) call->Abandon(/*interrupts=*/false);
}

}  // namespace quorum
