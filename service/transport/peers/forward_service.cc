#include "service/transport/peers/forward_service.h"

#include <grpcpp/support/slice.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/check.h"
#include "base/mutex.h"
#include "base/system_clock.h"
#include "quorum/v1/node.pb.h"
#include "service/rpc/messages.h"
#include "service/transport/runtime/call_host.h"
#include "service/transport/runtime/forward_methods.h"
#include "service/transport/runtime/poller.h"
#include "service/transport/runtime/principal_header.h"

namespace quorum::transport {
namespace {

constexpr uint64_t kTimeoutMicrosMax = std::chrono::microseconds(std::chrono::hours(1)).count();

// The receiving end of one stream. It destroys itself.
class ForwardStream final : public Reactor {
 public:
  ForwardStream(ServerCall& call, const RequestReader& reader) : Reactor(call), reader_(reader) {
    call.Read(&wire_);
  }

  void OnReadDone(bool ok) override;
  void OnWriteDone(bool ok) override;
  void OnDone() override { delete this; }

 private:
  class Call;

  // On any thread. `call` is released once its answer is written.
  void Answer(Call* call, uint64_t id, grpc::ByteBuffer* response, const grpc::Status& status);
  void Write() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Ends one of `open_`.
  void Leave() {
    if (--open_ == 0) server_call().Close(nullptr, status_);
  }

  const RequestReader reader_;
  Poller& poller_ = Poller::Near();
  grpc::ByteBuffer wire_;
  v1::ForwardRequest request_;
  size_t received_ = 0;
  // The calls, and the reading of further ones.
  size_t open_ = 1;
  grpc::Status status_;

  Mutex mutex_;
  v1::ForwardResponse unwritten_ ABSL_GUARDED_BY(mutex_);
  // The calls of `unwritten_`, and those of the message that is being written. While there are
  // any, a write is under way or due.
  std::vector<Call*> answered_ ABSL_GUARDED_BY(mutex_);
  std::vector<Call*> written_ ABSL_GUARDED_BY(mutex_);
};

// A unary call. Its reactor gets neither OnCancel nor OnStop, and must ask.
class ForwardStream::Call final : public ServerCall {
 public:
  Call(ForwardStream& stream, const v1::ForwardRequest::Call& call, MonoTime now)
      : stream_(stream),
        carrier_(stream.server_call()),
        id_(call.id()),
        deadline_(now + std::chrono::microseconds(std::min(call.timeout_us(), kTimeoutMicrosMax))),
        principal_(call.principal()),
        request_(call.request()) {}

  // The call destroys itself.
  void Start(absl::string_view path) { carrier_.host()->Serve(*this, path, &timer_); }

  Duration remaining() const override { return deadline_ - SystemClock().Now(); }
  std::optional<absl::string_view> Header(absl::string_view key) const override {
    return HasOwn(key) ? principal_ : carrier_.Header(key);
  }
  size_t HeaderCount(absl::string_view key) const override {
    return HasOwn(key) ? 1 : carrier_.HeaderCount(key);
  }
  const CallOrigin& origin() const override { return carrier_.origin(); }
  std::string RemoteAddress() const override { return carrier_.RemoteAddress(); }
  bool IsCancelled() const override {
    return carrier_.IsCancelled() || remaining() <= Duration::zero();
  }
  bool IsStopping() const override { return carrier_.IsStopping(); }
  void Keep(std::shared_ptr<void> object) override { kept_.push_back(std::move(object)); }
  void Bind(Reactor* reactor) override { reactor_ = reactor; }

  void Read(grpc::ByteBuffer* into) override {
    *into = grpc::ByteBuffer(&request_, 1);
    Hold();
    stream_.poller_.RunAfter(Duration::zero(), [this] {
      reactor_->OnReadDone(true);
      Release();
    });
  }

  void Finish(const grpc::Status& status) override {
    carrier_.host()->OnStatus(status);
    Close(nullptr, status);
  }

  void Close(grpc::ByteBuffer* last, const grpc::Status& status) override {
    timer_.End(status.error_code());
    stream_.Answer(this, id_, last, status);
  }

  void Hold() override { ++open_; }
  void Release() override {
    if (--open_ > 0) return;
    if (reactor_ != nullptr) reactor_->OnDone();
    ForwardStream& stream = stream_;
    delete this;
    stream.Leave();
  }

  void AddTrailer(const char* /*key*/, const std::string& /*value*/) override { Unsupported(); }
  void Write(grpc::ByteBuffer* /*message*/) override { Unsupported(); }
  void WriteAndRead(grpc::ByteBuffer* /*message*/, grpc::ByteBuffer* /*into*/) override {
    Unsupported();
  }
  void Cancel() override { Unsupported(); }

 private:
  static void Unsupported() { LOG(FATAL) << "Forward carries only unary calls without trailers."; }
  bool HasOwn(absl::string_view header) const {
    return header == kPrincipalHeader && !principal_.empty();
  }

  ForwardStream& stream_;
  ServerCall& carrier_;
  const uint64_t id_;
  const MonoTime deadline_;
  const std::string principal_;
  const grpc::Slice request_;
  CallMeter::Timer timer_;
  Reactor* reactor_ = nullptr;
  std::vector<std::shared_ptr<void>> kept_;
  // The read and the Holds. The answer is counted in advance.
  std::atomic<int> open_{1};
};

void ForwardStream::OnReadDone(bool ok) {
  if (!ok) return Leave();
  const auto is_large = [](const v1::ForwardRequest::Call& call) {
    return call.request().size() + call.principal().size() > kStreamWindowBytes;
  };
  if (reader_.Parse(&wire_, &request_).has_value() ||
      (received_ += static_cast<size_t>(request_.calls_size())) > kCarriedCallsPerStream ||
      std::any_of(request_.calls().begin(), request_.calls().end(), is_large)) {
    status_ = {grpc::StatusCode::INVALID_ARGUMENT,
               "a message of Forward is malformed, or has too many or too large calls"};
    return Leave();
  }
  const MonoTime now = SystemClock().Now();
  for (const v1::ForwardRequest::Call& call : request_.calls()) {
    ++open_;
    (new Call(*this, call, now))->Start(PathOfCarried(call.method()));
  }
  server_call().Read(&wire_);
}

void ForwardStream::Answer(Call* call, uint64_t id, grpc::ByteBuffer* response,
                           const grpc::Status& status) {
  grpc::Slice bytes;
  if (response != nullptr) bytes = Flattened(*response);
  MutexLock lock(&mutex_);
  v1::ForwardResponse::Answer& answer = *unwritten_.add_answers();
  answer.set_id(id);
  answer.set_response(bytes.begin(), bytes.size());
  if (!status.ok()) {
    answer.set_code(status.error_code());
    answer.set_message(status.error_message());
    answer.set_details(status.error_details());
  }
  answered_.push_back(call);
  if (answered_.size() > 1 || !written_.empty()) return;
  // To wake the poller would delay a lone answer.
  if (!poller_.IsCurrent()) return Write();
  poller_.RunAfter(Duration::zero(), [this] {
    MutexLock later(&mutex_);
    Write();
  });
}

void ForwardStream::Write() {
  grpc::ByteBuffer message = Serialized(unwritten_);
  unwritten_.Clear();
  written_.swap(answered_);
  server_call().Write(&message);
}

// After a failed write the others fail too, and the read.
void ForwardStream::OnWriteDone(bool /*ok*/) {
  std::vector<Call*> written;
  {
    MutexLock lock(&mutex_);
    written.swap(written_);
    if (!answered_.empty()) Write();
  }
  for (Call* call : written) call->Release();
}

}  // namespace

// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks)
ForwardService::ForwardService() : Service("quorum.v1.NodeService") {
  AddRequestStream<v1::ForwardRequest>(
      "Forward",
      [](ServerCall& call, const RequestReader& reader) { new ForwardStream(call, reader); });
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

}  // namespace quorum::transport
