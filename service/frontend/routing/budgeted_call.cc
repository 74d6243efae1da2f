#include "service/frontend/routing/budgeted_call.h"

#include <cstdint>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/rpc/messages.h"
#include "service/transport/entrance/memory_budget.h"

namespace quorum::transport {
namespace {

// A stream whose first request has not come by then gives up its memory if others wait for it.
constexpr Duration kFirstRequestGrace = kMemoryWaitMax / 5;
// A larger request takes milliseconds, for which the poller would read no vote and no fetch.
constexpr size_t kPollerBytesMax = size_t{2} << 20;

// The thread that takes the call out of the states kAwaitsMemory, kReads and kIdle goes on with it.
// A timer or the budget may hold the object for longer than the call and the budget live. So they
// touch nothing else unless they are that thread.
class BudgetedCall final : public Reactor, public std::enable_shared_from_this<BudgetedCall> {
 public:
  BudgetedCall(ClientParts& parts, ServerCall& call, const RequestReader& reader,
               const BudgetedMethod& method)
      : Reactor(call), parts_(parts), reader_(reader), method_(method) {}

  void Start() {
    self_ = shared_from_this();
    unread_ = parts_.memory.Take(MemoryUse::kUnread, kUnreadCallBytes);
    if (!unread_) return Fail(NoMemory());
    if (method_.kept) Watch(kFirstRequestGrace);
    const uint64_t waiting = parts_.memory.Await(
        MemoryUse::kRequests, kRequestCopies * method_.usual_max,
        [self = self_](MemoryBudget::Charge charge) { self->ReadFirst(std::move(charge)); });
    if (waiting == 0) return;
    waiting_ = waiting;
    MakeRoom();
    parts_.scheduler.RunAfter(2 * kFirstRequestGrace, [self = self_] {
      if (!self->AwaitsMemory()) return;
      self->MakeRoom();
      self->parts_.scheduler.RunAfter(kMemoryWaitMax - 2 * kFirstRequestGrace,
                                      [self] { self->EndWait(); });
    });
  }

  void OnReadDone(bool ok) override {
    if (!EndReading()) return;
    if (!ok && method_.kept) return Close(nullptr, grpc::Status::OK);
    if (!ok) return End(grpc::Status(grpc::StatusCode::CANCELLED, "the client has gone"));
    if (const auto unread = reader_.Take(&wire_, &flat_)) return Fail(*unread);
    if (flat_.bytes().size() <= kPollerBytesMax) return Serve();
    parts_.workers.Post([this] { Serve(); });
  }

  void OnCancel() override {
    if (GiveUpWaiting()) End(grpc::Status(grpc::StatusCode::CANCELLED, "the client has gone"));
  }

  void OnStop() override {
    if (method_.kept && EndReading()) Close(nullptr, Stopped());
  }

  void OnDone() override {
    {
      MutexLock lock(&mutex_);
      state_ = State::kDone;
    }
    request_.reset();
    flat_ = FlatMessage();
    wire_.Clear();
    unread_.Release();
    charge_.Release();
    self_.reset();
  }

 private:
  enum class State {
    kAwaitsMemory,
    // The first request arrives. It may take long, because the line may be slow.
    kReads,
    kServes,
    // A kept stream waits for a further request.
    kIdle,
    kEnds,
    kDone,
  };

  void Serve() {
    size_t bytes = flat_.bytes().size();
    request_ = method_.make();
    const std::optional<CallError> error = request_->Parse(reader_, flat_.bytes(), &bytes);
    if (error.has_value()) return Fail(*error);
    if (!ChargeFor(kRequestCopies * bytes)) return Fail(NoMemory());
    request_->Serve(parts_, server_call(), [this](const grpc::Status& status) { Answer(status); });
  }

  bool AwaitsMemory() {
    MutexLock lock(&mutex_);
    return state_ == State::kAwaitsMemory;
  }

  // Each idle stream holds one copy of a request.
  void MakeRoom() { parts_.memory.EndIdle(kRequestCopies); }

  // Returns false if the call did not wait for memory any more. Only on the call's poller.
  bool GiveUpWaiting() {
    return AwaitsMemory() && parts_.memory.GiveUp(MemoryUse::kRequests, waiting_);
  }

  void EndWait() {
    if (!GiveUpWaiting()) return;
    parts_.memory.EndSlow(parts_.clock.Now() - kArrivalMax);
    Fail(NoMemory());
  }

  void ReadFirst(MemoryBudget::Charge charge) {
    charge_ = std::move(charge);
    unread_.Release();
    MutexLock lock(&mutex_);
    state_ = State::kReads;
    since_ = parts_.clock.Now();
    lingering_ = parts_.memory.Linger(since_, [self = self_] {
      if (self->EndReading()) self->Fail(self->NoMemory());
    });
    server_call().Read(&wire_);
  }

  // Returns false if no request was awaited. Otherwise the caller must go on with the call, and
  // no request that arrives later is executed.
  bool EndReading() {
    MutexLock lock(&mutex_);
    if (state_ != State::kReads && state_ != State::kIdle) return false;
    parts_.memory.Settled(lingering_);
    state_ = State::kServes;
    return true;
  }

  // The first request has waited for all its copies, and a later one only for one.
  bool ChargeFor(size_t bytes) {
    if (answered_ == 0 || bytes <= charge_.bytes()) {
      charge_.Resize(bytes);
      return true;
    }
    charge_.Release();
    charge_ = parts_.memory.Take(MemoryUse::kRequests, bytes);
    return static_cast<bool>(charge_);
  }

  void Answer(const grpc::Status& status) {
    if (!status.ok()) return End(status);
    reader_.Complete(&request_->response());
    grpc::ByteBuffer response = Serialized(request_->response());
    if (!method_.kept) return Close(&response, status);
    request_.reset();
    flat_ = FlatMessage();
    ++answered_;
    {
      MutexLock lock(&mutex_);
      if (!server_call().IsStopping() && Idle()) {
        return server_call().WriteAndRead(&response, &wire_);
      }
    }
    Close(&response, server_call().IsStopping() ? Stopped() : GivenUp("others need its memory"));
  }

  // Trades the charge for that of an idle stream. Returns false if there is no memory for that.
  bool Idle() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const uint64_t idle = parts_.memory.Idle(&charge_, method_.usual_max, [self = self_] {
      if (self->EndReading()) {
        self->Close(nullptr, self->GivenUp("others need its memory"));
      }
    });
    if (idle == 0) return false;
    lingering_ = idle;
    since_ = parts_.clock.Now();
    state_ = State::kIdle;
    return true;
  }

  // One timer serves all requests of a stream, because setting one has a price.
  void Watch(Duration wait) {
    parts_.scheduler.RunAfter(wait, [weak = weak_from_this()] {
      if (const std::shared_ptr<BudgetedCall> self = weak.lock()) self->OnTimer();
    });
  }

  void OnTimer() {
    State state = State::kDone;
    Duration age{};
    {
      MutexLock lock(&mutex_);
      if (state_ == State::kDone) return;
      state = state_;
      age = parts_.clock.Now() - since_;
    }
    // The client does not take its last answer, behind which the status waits.
    if (state == State::kEnds && age >= kArrivalMax) return server_call().Cancel();
    // A stream may be opened long before its first request. It stays until others need its memory.
    if (state == State::kReads) OfferMemory();
    if (state == State::kAwaitsMemory) return Watch(kFirstRequestGrace);
    if (state == State::kIdle && age < kStreamIdleMax) return Watch(kStreamIdleMax - age);
    Watch(kStreamIdleMax);
    if (state == State::kIdle && EndReading()) Close(nullptr, GivenUp("it was idle"));
  }

  void OfferMemory() {
    MutexLock lock(&mutex_);
    if (state_ == State::kReads) parts_.memory.CountAsIdle(lingering_);
  }

  CallError NoMemory() {
    return Throttled("this node has no memory left for calls")
        .WithRetryAfter(parts_.memory.RetryDelay(parts_.clock.Now()));
  }

  grpc::Status GivenUp(const std::string& why) const {
    return Refusal(Throttled("the node has ended this stream, because " + why + ": open a new one")
                       .WithRetryAfter(Duration::zero()));
  }

  grpc::Status Stopped() const {
    return Refusal(CallError(v1::ERROR_REASON_SHUTTING_DOWN, "this node is shutting down"));
  }

  grpc::Status Refusal(CallError error) const {
    if (method_.kept) error.With("answered", answered_);
    return error.Refused().ToGrpc();
  }

  void Fail(const CallError& error) { End(Refusal(error)); }

  void End(const grpc::Status& status) {
    MarkEnded();
    server_call().Finish(status);
  }

  void Close(grpc::ByteBuffer* last, const grpc::Status& status) {
    MarkEnded();
    server_call().Close(last, status);
  }

  void MarkEnded() {
    MutexLock lock(&mutex_);
    state_ = State::kEnds;
    since_ = parts_.clock.Now();
  }

  ClientParts& parts_;
  const RequestReader reader_;
  const BudgetedMethod method_;
  std::shared_ptr<BudgetedCall> self_;
  MemoryBudget::Charge unread_;
  MemoryBudget::Charge charge_;
  // The number under which the call waits for memory.
  uint64_t waiting_ = 0;
  int64_t answered_ = 0;
  grpc::ByteBuffer wire_;
  FlatMessage flat_;
  std::unique_ptr<BudgetedRequest> request_;

  Mutex mutex_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kAwaitsMemory;
  MonoTime since_ ABSL_GUARDED_BY(mutex_);
  // The number under which the budget may end the call.
  uint64_t lingering_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace

void ServeBudgeted(ClientParts& parts, ServerCall& call, const RequestReader& reader,
                   const BudgetedMethod& method) {
  std::make_shared<BudgetedCall>(parts, call, reader, method)->Start();
}

}  // namespace quorum::transport
