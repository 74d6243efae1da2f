#include "service/transport/authorizer/guarded_call.h"

namespace quorum::transport {

void StreamRechecker::Add(GuardedCall* stream) {
  streams_.insert(stream);
  Schedule();
}

void StreamRechecker::Schedule() {
  if (streams_.empty() || std::exchange(scheduled_, true)) return;
  Poller::Near().RunAfter(kStreamRecheckInterval, [self = shared_from_this()] {
    self->scheduled_ = false;
    // A stream is removed in an event of its own, so the set does not change meanwhile.
    for (GuardedCall* stream : self->streams_) stream->Review();
    self->Schedule();
  });
}

GuardedCall::GuardedCall(ServerCall& call, const std::shared_ptr<CallAuthorizer>& caller,
                         const Clock& clock, StreamRechecker* round)
    : Reactor(call), call_(call), judged_(*caller), clock_(clock), round_(round) {
  set_caller(caller);
  if (round_ != nullptr) round_->Add(this);
}

void GuardedCall::Review() {
  std::optional<Delay> delay;
  {
    MutexLock lock(&mutex_);
    if (ended_ || interrupted_ || (!judged_.rules().is_tail() && !reading_)) return;
    if (!delays_.empty()) delay = delays_.front();
  }
  if (std::optional<CallError> error = judged_.RecheckStream()) return Interrupt(*std::move(error));
  // Other calls may keep the principal in debt, so the stream waits only for the debt that it saw.
  if (delay.has_value() &&
      (clock_.Now() >= delay->until || judged_.QuotaWait() == Duration::zero())) {
    Later([this] { EndDelay(); });
  }
}

bool GuardedCall::IsCancelled() const {
  MutexLock lock(&mutex_);
  return interrupted_ || call_.IsCancelled();
}

bool GuardedCall::IsInterrupted() const {
  MutexLock lock(&mutex_);
  return interrupted_;
}

void GuardedCall::AddTrailer(const char* key, const std::string& value) {
  MutexLock lock(&mutex_);
  if (!interrupted_) call_.AddTrailer(key, value);
}

void GuardedCall::Read(grpc::ByteBuffer* into) {
  MutexLock lock(&mutex_);
  reading_ = true;
  if (!interrupted_) return call_.Read(into);
  Later([this] { Deliver(Operation::kRead, false); });
}

void GuardedCall::Write(grpc::ByteBuffer* message) {
  MutexLock lock(&mutex_);
  if (interrupted_) return Later([this] { Deliver(Operation::kWrite, false); });
  judged_.NoteResponse(message->Length());
  call_.Write(message);
}

void GuardedCall::WriteAndRead(grpc::ByteBuffer* message, grpc::ByteBuffer* into) {
  MutexLock lock(&mutex_);
  reading_ = true;
  if (interrupted_) return Later([this] { Deliver(Operation::kRead, false); });
  judged_.NoteResponse(message->Length());
  call_.WriteAndRead(message, into);
}

// The caller's end comes first, so that a client that has its answer finds room in its quota.
void GuardedCall::Finish(const grpc::Status& status) {
  MutexLock lock(&mutex_);
  if (!MarkEnded()) return;
  judged_.End(status);
  call_.Finish(status);
}

void GuardedCall::Close(grpc::ByteBuffer* last, const grpc::Status& status) {
  MutexLock lock(&mutex_);
  if (!MarkEnded()) return;
  if (last != nullptr) judged_.NoteResponse(last->Length());
  judged_.End(status, last);
  call_.Close(last, status);
}

bool GuardedCall::MarkEnded() {
  ended_ = true;
  if (!delays_.empty()) Later([this] { EndDelay(); });
  // Ends the hold of Interrupt.
  if (interrupted_) Later([this] { call_.Release(); });
  return !interrupted_;
}

void GuardedCall::OnReadDone(bool ok) {
  const MethodRules& rules = judged_.rules();
  const bool is_piece = rules.streams_requests() && !rules.streams_responses() && requests_ > 0;
  if (!ok || !(rules.is_tail() || is_piece) || !Slow(Operation::kRead))
    Deliver(Operation::kRead, ok);
}

void GuardedCall::OnWriteDone(bool ok) {
  if (!ok || !Slow(Operation::kWrite)) Deliver(Operation::kWrite, ok);
}

void GuardedCall::OnCancel() {
  {
    MutexLock lock(&mutex_);
    if (!delays_.empty()) Later([this] { EndDelay(); });
  }
  if (handler_ != nullptr) handler_->OnCancel();
}

void GuardedCall::OnStop() {
  {
    MutexLock lock(&mutex_);
    if (!delays_.empty()) Later([this] { EndDelay(); });
  }
  if (handler_ != nullptr) handler_->OnStop();
}

void GuardedCall::OnDone() {
  // The thread that has begun the last operation may still hold the lock.
  {
    MutexLock lock(&mutex_);
  }
  if (round_ != nullptr) round_->Remove(this);
  if (handler_ != nullptr) handler_->OnDone();
}

bool GuardedCall::Slow(Operation operation) {
  if (round_ == nullptr || call_.IsCancelled() || call_.IsStopping()) return false;
  const Duration wait = judged_.QuotaWait();
  if (wait == Duration::zero()) return false;
  MutexLock lock(&mutex_);
  if (ended_ || interrupted_) return false;
  delays_.push_back({operation, clock_.Now() + wait});
  call_.Hold();
  return true;
}

void GuardedCall::EndDelay() {
  std::vector<Delay> delays;
  {
    MutexLock lock(&mutex_);
    delays.swap(delays_);
  }
  for (const Delay& delay : delays) {
    Deliver(delay.operation, !call_.IsCancelled());
    call_.Release();
  }
}

void GuardedCall::Deliver(Operation operation, bool ok) {
  if (operation == Operation::kWrite) return handler_->OnWriteDone(ok && !IsCancelled());
  bool open = false;
  {
    MutexLock lock(&mutex_);
    open = !ended_ && !interrupted_;
  }
  if (ok && open) {
    if (std::optional<CallError> error = judged_.RecheckRequest()) Interrupt(*std::move(error));
    ++requests_;
  }
  {
    MutexLock lock(&mutex_);
    reading_ = false;
    ok = ok && !interrupted_;
  }
  handler_->OnReadDone(ok);
}

void GuardedCall::Interrupt(CallError error) {
  const MethodRules& rules = judged_.rules();
  if (rules.streams_requests() && rules.streams_responses()) error.With("answered", requests_);
  {
    MutexLock lock(&mutex_);
    if (ended_ || std::exchange(interrupted_, true)) return;
    call_.Hold();
    const grpc::Status status = error.ToGrpc();
    judged_.End(status);
    call_.Finish(status);
  }
  OnCancel();
}

void GuardedCall::Later(std::function<void()> run) {
  call_.Hold();
  poller_.RunAfter(Duration::zero(), [&call = call_, run = std::move(run)] {
    run();
    call.Release();
  });
}

}  // namespace quorum::transport
