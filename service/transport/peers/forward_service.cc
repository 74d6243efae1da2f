#include "service/transport/peers/forward_service.h"

#include <grpcpp/support/slice.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/system_clock.h"
#include "quorum/v1/node.pb.h"
#include "service/rpc/carried_call.h"
#include "service/rpc/messages.h"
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
  void Answer(Call* call, uint64_t id, const grpc::Slice& response, const grpc::Status& status);
  void Write() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Ends one of `open_`.
  void Leave() {
    if (--open_ == 0) server_call().Close(nullptr, status_);
  }

  const RequestReader reader_;
  const SystemClock clock_;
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

// It has its own principal, and destroys itself.
class ForwardStream::Call final : public CarriedCall {
 public:
  Call(ForwardStream& stream, const v1::ForwardRequest::Call& call, MonoTime now)
      : CarriedCall(stream.server_call(), stream.clock_,
                    now + std::chrono::microseconds(std::min(call.timeout_us(), kTimeoutMicrosMax)),
                    grpc::Slice(call.request())),
        stream_(stream),
        id_(call.id()),
        principal_(call.principal()) {}

  std::optional<absl::string_view> Header(absl::string_view key) const override {
    return HasOwn(key) ? principal_ : CarriedCall::Header(key);
  }
  size_t HeaderCount(absl::string_view key) const override {
    return HasOwn(key) ? 1 : CarriedCall::HeaderCount(key);
  }

 private:
  void Answer(grpc::Slice response, const grpc::Status& status) override {
    stream_.Answer(this, id_, response, status);
  }
  void OnIdle() override {
    ForwardStream& stream = stream_;
    delete this;
    stream.Leave();
  }
  bool HasOwn(absl::string_view header) const {
    return header == kPrincipalHeader && !principal_.empty();
  }

  ForwardStream& stream_;
  const uint64_t id_;
  const std::string principal_;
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
  const MonoTime now = clock_.Now();
  for (const v1::ForwardRequest::Call& call : request_.calls()) {
    ++open_;
    (new Call(*this, call, now))->Start(PathOfCarried(call.method()), Admission::kByBacklog);
  }
  server_call().Read(&wire_);
}

void ForwardStream::Answer(Call* call, uint64_t id, const grpc::Slice& response,
                           const grpc::Status& status) {
  MutexLock lock(&mutex_);
  v1::ForwardResponse::Answer& answer = *unwritten_.add_answers();
  answer.set_id(id);
  answer.set_response(response.begin(), response.size());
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
