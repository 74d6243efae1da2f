#include "service/rpc/dispatch/exchange.h"

#include <chrono>
#include <cstdint>
#include <list>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/check.h"
#include "base/mutex.h"
#include "service/rpc/wire_limits.h"

namespace quorum {
namespace {

// The memory that gRPC uses for a call whose message has not been asked for: the first bytes of the
// message, which the client may send at once, and the objects of the call.
constexpr size_t kUnreadCallBytes = kStreamWindowBytes + (8 << 10);
// How long a call waits for memory. After a longer wait the client's own time-out could come before
// the refusal, and a time-out does not tell the client that nothing was executed.
constexpr Duration kMemoryWaitMax = std::chrono::milliseconds(500);
// A call whose message takes longer to arrive is refused if other calls wait for memory.
constexpr Duration kArrivalMax = std::chrono::seconds(5);
// A request stream ends if the next request takes longer to arrive.
constexpr Duration kStreamIdleMax = std::chrono::seconds(1);
// A stream whose first request has not come by then gives up its memory if others wait for it.
constexpr Duration kFirstRequestGrace = kMemoryWaitMax / 5;
// A larger request takes milliseconds, for which the poller would read no vote and no fetch.
constexpr size_t kPollerBytesMax = size_t{2} << 20;

class FirstRead final : public Reactor {
 public:
  FirstRead(ServerCall& call, std::function<void(grpc::ByteBuffer*)> serve)
      : Reactor(call), serve_(std::move(serve)) {
    call.Read(&wire_);
  }

  void OnReadDone(bool /*ok*/) override {
    ServerCall& call = server_call();
    call.Bind(nullptr);
    if (call.IsCancelled()) {
      call.Close(nullptr, grpc::Status::CANCELLED);
    } else {
      serve_(&wire_);
    }
    delete this;
  }
  // The call has another reactor, or none, by then.
  void OnDone() override {}

 private:
  const std::function<void(grpc::ByteBuffer*)> serve_;
  grpc::ByteBuffer wire_;
};

// The thread that takes the call out of the states kAwaitsMemory, kReads and kIdle goes on with it.
// A timer or the budget may hold the object for longer than the call and the budget live. So they
// touch nothing else unless they are that thread.
class ExchangeLoop final : public Reactor,
                           public UnaryResponder,
                           public std::enable_shared_from_this<ExchangeLoop> {
 public:
  ExchangeLoop(ServerCall& call, const RequestReader& reader, const ExchangeMethod& method)
      : Reactor(call),
        reader_(reader),
        method_(method),
        budget_(method.budget ? &*method.budget : nullptr) {}

  void Start() {
    self_ = shared_from_this();
    if (budget_ == nullptr) return ReadFirst({});
    unread_ = budget_->memory.Take(MemoryUse::kUnread, kUnreadCallBytes);
    if (!unread_) return Fail(NoMemory());
    if (method_.streaming) Watch(kFirstRequestGrace);
    const uint64_t waiting = budget_->memory.Await(
        MemoryUse::kRequests, kRequestCopies * budget_->usual_max,
        [self = self_](MemoryBudget::Charge charge) { self->ReadFirst(std::move(charge)); });
    if (waiting == 0) return;
    waiting_ = waiting;
    MakeRoom();
    budget_->scheduler.RunAfter(2 * kFirstRequestGrace, [self = self_] {
      if (!self->AwaitsMemory()) return;
      self->MakeRoom();
      self->budget_->scheduler.RunAfter(kMemoryWaitMax - 2 * kFirstRequestGrace,
                                        [self] { self->EndWait(); });
    });
  }

  void OnReadDone(bool ok) override {
    if (!EndReading()) return;
    if (!ok && method_.streaming) return Close(nullptr, grpc::Status::OK);
    if (!ok && budget_ != nullptr) return End(ClientGone());
    if (budget_ == nullptr && !method_.streaming && server_call().IsCancelled()) {
      return Close(nullptr, grpc::Status::CANCELLED);
    }
    if (const auto unread = reader_.Take(&wire_, &flat_)) return Fail(*unread);
    if (budget_ == nullptr || flat_.bytes().size() <= kPollerBytesMax) return Serve();
    budget_->workers.Post([this] { Serve(); });
  }

  // After a failed write the others fail too, and the next read ends the call.
  void OnWriteDone(bool /*ok*/) override {
    std::optional<grpc::Status> status;
    {
      MutexLock lock(&mutex_);
      interim_.pop_front();
      if (!interim_.empty()) return server_call().Write(&interim_.front());
      status.swap(status_after_interim_);
    }
    if (status.has_value()) Finish(*status);
  }

  void OnCancel() override {
    if (GiveUpWaiting()) End(ClientGone());
  }

  void OnStop() override {
    if (method_.streaming && EndReading()) Close(nullptr, Stopped());
  }

  void OnDone() override {
    {
      MutexLock lock(&mutex_);
      state_ = State::kDone;
    }
    exchange_.reset();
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
    // A request stream waits for a further request.
    kIdle,
    kEnds,
    kDone,
  };

  void Serve() {
    size_t parsed_bytes = 0;
    exchange_ = method_.make();
    const std::optional<CallError> error = exchange_->Parse(reader_, flat_.bytes(), &parsed_bytes);
    if (error.has_value()) return Fail(*error);
    if (budget_ == nullptr) {
      flat_ = FlatMessage();
    } else if (!ChargeFor(kRequestCopies * (flat_.bytes().size() + parsed_bytes))) {
      return Fail(NoMemory());
    }
    exchange_->Serve(server_call(), parsed_bytes, this);
  }

  bool AwaitsMemory() {
    MutexLock lock(&mutex_);
    return state_ == State::kAwaitsMemory;
  }

  // Each idle stream holds one copy of a request.
  void MakeRoom() { budget_->memory.EndIdle(kRequestCopies); }

  // Returns false if the call did not wait for memory any more. Only on the call's poller.
  bool GiveUpWaiting() {
    return AwaitsMemory() && budget_->memory.GiveUp(MemoryUse::kRequests, waiting_);
  }

  void EndWait() {
    if (!GiveUpWaiting()) return;
    budget_->memory.EndSlow(budget_->clock.Now() - kArrivalMax);
    Fail(NoMemory());
  }

  void ReadFirst(MemoryBudget::Charge charge) {
    charge_ = std::move(charge);
    unread_.Release();
    MutexLock lock(&mutex_);
    state_ = State::kReads;
    if (budget_ != nullptr) {
      since_ = budget_->clock.Now();
      lingering_ = budget_->memory.Linger(since_, [self = self_] {
        if (self->EndReading()) self->Fail(self->NoMemory());
      });
    }
    server_call().Read(&wire_);
  }

  // Returns false if no request was awaited. Otherwise the caller must go on with the call, and
  // no request that arrives later is executed.
  bool EndReading() {
    MutexLock lock(&mutex_);
    if (state_ != State::kReads && state_ != State::kIdle) return false;
    if (budget_ != nullptr) budget_->memory.Settled(lingering_);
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
    charge_ = budget_->memory.Take(MemoryUse::kRequests, bytes);
    return static_cast<bool>(charge_);
  }

  void SendInterim() override {
    CHECK(method_.streaming && budget_ == nullptr);
    MutexLock lock(&mutex_);
    interim_.push_back(exchange_->TakeResponse(reader_));
    if (interim_.size() == 1) server_call().Write(&interim_.front());
  }

  void Finish(const grpc::Status& status) override {
    {
      MutexLock lock(&mutex_);
      if (!interim_.empty()) {
        status_after_interim_ = status;
        return;
      }
    }
    if (!status.ok()) return End(status);
    grpc::ByteBuffer response = exchange_->TakeResponse(reader_);
    if (!method_.streaming) return Close(&response, status);
    exchange_.reset();
    flat_ = FlatMessage();
    ++answered_;
    {
      MutexLock lock(&mutex_);
      if (!server_call().IsStopping() && (budget_ == nullptr || Idle())) {
        state_ = State::kIdle;
        return server_call().WriteAndRead(&response, &wire_);
      }
    }
    Close(&response, server_call().IsStopping() ? Stopped() : GivenUp("others need its memory"));
  }

  // Trades the charge for that of an idle stream. Returns false if there is no memory for that.
  bool Idle() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const uint64_t idle = budget_->memory.Idle(&charge_, budget_->usual_max, [self = self_] {
      if (self->EndReading()) {
        self->Close(nullptr, self->GivenUp("others need its memory"));
      }
    });
    if (idle == 0) return false;
    lingering_ = idle;
    since_ = budget_->clock.Now();
    return true;
  }

  // One timer serves all requests of a stream, because setting one has a price.
  void Watch(Duration wait) {
    budget_->scheduler.RunAfter(wait, [weak = weak_from_this()] {
      if (const std::shared_ptr<ExchangeLoop> self = weak.lock()) self->OnTimer();
    });
  }

  void OnTimer() {
    State state = State::kDone;
    Duration age{};
    {
      MutexLock lock(&mutex_);
      if (state_ == State::kDone) return;
      state = state_;
      age = budget_->clock.Now() - since_;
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
    if (state_ == State::kReads) budget_->memory.CountAsIdle(lingering_);
  }

  static grpc::Status ClientGone() { return {grpc::StatusCode::CANCELLED, "the client has gone"}; }

  CallError NoMemory() {
    return Throttled(ThrottleCause::kCallMemory, "this node has no memory left for calls")
        .WithRetryAfter(budget_->memory.RetryDelay(budget_->clock.Now()));
  }

  grpc::Status GivenUp(const std::string& why) const {
    return Refusal(Throttled(ThrottleCause::kSlowClient,
                             "the node has ended this stream, because " + why + ": open a new one")
                       .WithRetryAfter(Duration::zero()));
  }

  grpc::Status Stopped() const {
    return Refusal(CallError(v1::ERROR_REASON_SHUTTING_DOWN, "this node is shutting down"));
  }

  grpc::Status Refusal(CallError error) const {
    if (method_.streaming && budget_ != nullptr) error.With("answered", answered_);
    return error.Refused().ToGrpc();
  }

  void Fail(const CallError& error) { End(budget_ == nullptr ? error.ToGrpc() : Refusal(error)); }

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
    if (budget_ != nullptr) since_ = budget_->clock.Now();
  }

  const RequestReader reader_;
  const ExchangeMethod& method_;
  // Null if requests are read at once.
  const ExchangeBudget* const budget_;
  std::shared_ptr<ExchangeLoop> self_;
  MemoryBudget::Charge unread_;
  MemoryBudget::Charge charge_;
  // The number under which the call waits for memory.
  uint64_t waiting_ = 0;
  int64_t answered_ = 0;
  grpc::ByteBuffer wire_;
  FlatMessage flat_;
  std::unique_ptr<Exchange> exchange_;

  Mutex mutex_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kAwaitsMemory;
  // The first one is being written. Finish waits for the last.
  std::list<grpc::ByteBuffer> interim_ ABSL_GUARDED_BY(mutex_);
  std::optional<grpc::Status> status_after_interim_ ABSL_GUARDED_BY(mutex_);
  MonoTime since_ ABSL_GUARDED_BY(mutex_);
  // The number under which the budget may end the call.
  uint64_t lingering_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace

void ServeExchanges(ServerCall& call, const RequestReader& reader, const ExchangeMethod& method) {
  std::make_shared<ExchangeLoop>(call, reader, method)->Start();
}

// The reactor destroys itself.
// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks)
void ReadRequest(ServerCall& call, std::function<void(grpc::ByteBuffer* wire)> serve) {
  new FirstRead(call, std::move(serve));
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

}  // namespace quorum
