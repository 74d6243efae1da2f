#include "service/transport/runtime/forward_sender.h"

#include <grpcpp/support/slice.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/system_clock.h"
#include "quorum/v1/node.pb.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"
#include "service/transport/runtime/forward_methods.h"

namespace quorum::transport {
namespace {

constexpr Duration kStreamAge = std::chrono::milliseconds(100);
// The other fields of a call, and the headers of a message that it may have to itself.
constexpr size_t kCallOverheadBytes = 32;

using Done = std::function<void(PeerAnswer)>;

struct OutgoingCall {
  v1::ForwardRequest::Method method;
  absl::string_view principal;
  grpc::Slice request;
  MonoTime deadline;
  Done done;
};

const grpc::Status& TooManyWrites() {
  static const auto* const refusal =
      new FrequentRefusal(ThrottleCause::kForwardQueue,
                          "too many writes of this node wait for the answers of their leader");
  return refusal->Refuse();
}

grpc::Status NotSent() {
  return CallError(v1::ERROR_REASON_LEADER_NOT_AVAILABLE, "the connection to the leader has ended")
      .Refused()
      .ToGrpc();
}

PeerAnswer AnswerOf(const v1::ForwardResponse::Answer& answer) {
  if (answer.code() != grpc::StatusCode::OK) {
    const bool is_known = answer.code() > 0 && answer.code() <= grpc::StatusCode::UNAUTHENTICATED;
    return {{is_known ? static_cast<grpc::StatusCode>(answer.code()) : grpc::StatusCode::UNKNOWN,
             answer.message(), answer.details()}};
  }
  const grpc::Slice response(answer.response());
  return {grpc::Status::OK, grpc::ByteBuffer(&response, 1)};
}

}  // namespace

// Only Start and Add may run off its poller.
class ForwardSender::Stream : public std::enable_shared_from_this<Stream> {
 public:
  Stream(Poller& poller, std::shared_ptr<PeerStream> wire, std::shared_ptr<OpenWrites> open_writes)
      : poller_(poller), wire_(std::move(wire)), open_writes_(std::move(open_writes)) {}

  // Returns false if the node is shutting down. Otherwise it takes the call.
  bool Start(OutgoingCall& first) {
    const std::shared_ptr<Stream> self = shared_from_this();
    MutexLock lock(&mutex_);
    if (!wire_->Start({[self](grpc::ByteBuffer message) { self->OnMessage(&message); },
                       [self](const grpc::Status& status) { self->OnEnd(status); }})) {
      return false;
    }
    takes_calls_ = true;
    Take(first);
    ExpireAfter(kStreamAge);
    return true;
  }

  // Returns false if the call needs a new stream.
  bool Add(OutgoingCall& call) {
    MutexLock lock(&mutex_);
    if (!takes_calls_) return false;
    if (calls_.size() < kCarriedCallsPerStream && bytes_ + SizeOf(call) <= kStreamWindowBytes) {
      Take(call);
      return true;
    }
    TakeNoMore();
    return false;
  }

 private:
  struct Taken {
    // Empty once the call has ended.
    Done done;
    MonoTime deadline;
    // 0 for a read.
    size_t write_bytes = 0;
  };

  static size_t SizeOf(const OutgoingCall& call) {
    return call.request.size() + call.principal.size() + kCallOverheadBytes;
  }

  void Take(OutgoingCall& call) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    v1::ForwardRequest::Call& unsent = *unsent_.add_calls();
    unsent.set_id(calls_.size());
    unsent.set_method(call.method);
    unsent.set_principal(call.principal.data(), call.principal.size());
    unsent.set_request(call.request.begin(), call.request.size());
    bytes_ += SizeOf(call);
    const bool writes = call.method != v1::ForwardRequest::METHOD_LIST_OFFSETS;
    calls_.push_back({std::move(call.done), call.deadline, writes ? SizeOf(call) : 0});
    open_writes_->count += writes;
    open_writes_->bytes += calls_.back().write_bytes;
    FlushSoon();
  }

  // Returns an empty function if the call has ended already.
  Done End(Taken& call) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    open_writes_->count -= call.write_bytes > 0;
    open_writes_->bytes -= std::exchange(call.write_bytes, 0);
    return std::exchange(call.done, nullptr);
  }

  void TakeNoMore() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (std::exchange(takes_calls_, false)) FlushSoon();
  }

  void FlushSoon() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (std::exchange(flush_is_due_, true)) return;
    auto flush = [self = shared_from_this()] { self->Flush(); };
    // The calls that are in the sockets join too, because each message costs the leader a commit.
    if (poller_.IsCurrent()) return poller_.RunWhenIdle(std::move(flush));
    poller_.RunAfter(Duration::zero(), std::move(flush));
  }

  void Flush() {
    const MonoTime now = SystemClock().Now();
    MutexLock lock(&mutex_);
    flush_is_due_ = false;
    auto& unsent = *unsent_.mutable_calls();
    for (v1::ForwardRequest::Call& call : unsent) {
      const Duration left = std::max(calls_[call.id()].deadline - now, Duration::zero());
      call.set_timeout_us(static_cast<uint64_t>(left / std::chrono::microseconds(1)));
    }
    unsent.erase(std::remove_if(unsent.begin(), unsent.end(),
                                [](const auto& call) { return call.timeout_us() == 0; }),
                 unsent.end());
    if (!unsent.empty()) wire_->Write(Serialized(unsent_));
    unsent.Clear();
    if (!takes_calls_) wire_->CloseWrites();
    if (std::exchange(sent_, calls_.size()) == 0) wire_->Read();
  }

  void ExpireAfter(Duration wait) {
    poller_.RunAfter(wait, [weak = weak_from_this()] {
      if (const std::shared_ptr<Stream> self = weak.lock()) self->Expire();
    });
  }

  void Expire() {
    const MonoTime now = SystemClock().Now();
    std::vector<Done> expired;
    MonoTime next = kNever;
    {
      MutexLock lock(&mutex_);
      TakeNoMore();
      for (Taken& call : calls_) {
        if (call.done == nullptr) continue;
        if (call.deadline > now) {
          next = std::min(next, call.deadline);
        } else {
          expired.push_back(End(call));
        }
      }
    }
    if (next != kNever) ExpireAfter(next - now);
    // A frozen receiver would keep the stream, and gRPC the bytes that it could not send.
    if (next == kNever && !expired.empty()) wire_->Cancel();
    for (const Done& done : expired) {
      done({{grpc::StatusCode::DEADLINE_EXCEEDED, "the other node has not answered in time"}});
    }
  }

  void OnMessage(grpc::ByteBuffer* message) {
    was_opened_ = true;
    if (!grpc::SerializationTraits<v1::ForwardResponse>::Deserialize(message, &answers_).ok()) {
      return wire_->Cancel();
    }
    for (const v1::ForwardResponse::Answer& answer : answers_.answers()) {
      Done done;
      {
        MutexLock lock(&mutex_);
        if (answer.id() < sent_) done = End(calls_[answer.id()]);
      }
      if (done != nullptr) done(AnswerOf(answer));
    }
    wire_->Read();
  }

  void OnEnd(const grpc::Status& status) {
    std::vector<Done> unanswered;
    size_t sent = 0;
    {
      MutexLock lock(&mutex_);
      takes_calls_ = false;
      sent = sent_;
      for (Taken& call : calls_) unanswered.push_back(End(call));
    }
    // The receiver gives its status details only if it has read no call.
    const bool is_refused = !was_opened_ && IsRefused(RpcStatusOf(status));
    const grpc::Status unknown(grpc::StatusCode::UNAVAILABLE,
                               "the stream to the other node has ended: " + status.error_message());
    for (size_t i = 0; i < unanswered.size(); ++i) {
      if (unanswered[i] == nullptr) continue;
      unanswered[i]({is_refused ? status : i < sent ? unknown : NotSent()});
    }
  }

  Poller& poller_;
  const std::shared_ptr<PeerStream> wire_;
  const std::shared_ptr<OpenWrites> open_writes_;
  bool was_opened_ = false;
  v1::ForwardResponse answers_;

  Mutex mutex_;
  // By id. The first `sent_` have been given to gRPC.
  std::vector<Taken> calls_ ABSL_GUARDED_BY(mutex_);
  size_t sent_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  v1::ForwardRequest unsent_ ABSL_GUARDED_BY(mutex_);
  bool takes_calls_ ABSL_GUARDED_BY(mutex_) = false;
  bool flush_is_due_ ABSL_GUARDED_BY(mutex_) = false;
};

bool ForwardSender::Carries(absl::string_view path, const grpc::ByteBuffer& request) {
  return request.Length() <= kCarriedRequestBytesMax &&
         CarriedMethodAt(path) != v1::ForwardRequest::METHOD_UNSPECIFIED;
}

void ForwardSender::Call(NewStream new_stream, absl::string_view path, absl::string_view principal,
                         const grpc::ByteBuffer& request, Duration timeout, Done done) {
  OutgoingCall call{CarriedMethodAt(path), principal, Flattened(request),
                    SystemClock().Now() + timeout, std::move(done)};
  if (call.method != v1::ForwardRequest::METHOD_LIST_OFFSETS &&
      (open_writes_->count >= kOpenWritesMax || open_writes_->bytes >= kOpenWriteBytesMax)) {
    return call.done({TooManyWrites()});
  }
  Poller& poller = Poller::Near();
  {
    MutexLock lock(&mutex_);
    std::weak_ptr<Stream>& newest = newest_[&poller];
    std::shared_ptr<Stream> stream = newest.lock();
    if (stream != nullptr && stream->Add(call)) return;
    newest = stream = std::make_shared<Stream>(poller, new_stream(poller), open_writes_);
    if (stream->Start(call)) return;
  }
  call.done({ShuttingDownStatus()});
}

}  // namespace quorum::transport
