#include "client/cpp/keys/key_lease.h"

#include <algorithm>
#include <utility>

#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/waiter.h"
#include "client/cpp/keys/key_messages.h"

namespace quorum::client {
namespace {

bool ProvesLockLost(const Error& error) {
  return error.reason == v1::ERROR_REASON_CONDITION_FAILED ||
         error.reason == v1::ERROR_REASON_TOPIC_REPLACED || error.code == google::rpc::NOT_FOUND;
}

}  // namespace

v1::TxnRequest LockClaim::Fenced(KeyTxn txn) const {
  txn.conditions.emplace_back(request.binary_key(), IfValue(held.value()));
  v1::TxnRequest fenced = EncodeTxn(std::move(txn));
  if (request.has_topic_id()) fenced.set_topic_id(request.topic_id());
  return fenced;
}

Duration LockClaim::attempt_time() const { return std::min(ttl / 6, kLockAttemptMax); }

KeyLease::KeyLease(std::shared_ptr<KeyCalls> calls, LockClaim claim, MonoTime end)
    : calls_(std::move(calls)),
      claim_(std::move(claim)),
      ticket_(claim_.request.ticket()),
      end_(end) {}

void KeyLease::Start() {
  calls_->core()->loop.Post([self = shared_from_this()] { self->ScheduleRenewal(Duration(0)); });
}

bool KeyLease::AwaitLoss(Duration time_max) {
  const MonoTime deadline = time_max > kTimeMax ? kNever : Now() + time_max;
  MutexLock lock(&mutex_);
  while (!IsLost()) {
    if (Now() >= deadline) return false;
    ended_.WaitFor(&mutex_, std::min(deadline, end_) - Now());
  }
  return true;
}

MonoTime KeyLease::end() {
  MutexLock lock(&mutex_);
  return end_;
}

void KeyLease::NoteFailure(const Error& error) {
  MutexLock lock(&mutex_);
  if (released_ || IsLost() || !ProvesLockLost(error)) return;
  loss_ = error;
  end_ = Now();
  ended_.NotifyAll();
}

std::optional<Error> KeyLease::Release(bool stamps) {
  std::optional<Error> loss;
  {
    MutexLock lock(&mutex_);
    released_ = true;
    if (IsLost()) loss = loss_;
  }
  EventLoop& loop = calls_->core()->loop;
  loop.Post([self = shared_from_this(), &loop] { loop.CancelTimer(self->timer_); });
  std::optional<Error> error = Delete(stamps && !loss.has_value());
  if (loss.has_value() || !error.has_value()) return loss;
  // An earlier attempt may have deleted the key, or it may have expired since the function ended.
  if (ProvesLockLost(*error) && !error->earlier_unproven && Now() < end()) return error;
  // The key expires.
  return std::nullopt;
}

// Only a stamp tells a key that was taken away from a Delete that a proxy has repeated.
std::optional<Error> KeyLease::Delete(bool stamps) {
  KeyTxn txn;
  txn.deletes.push_back(claim_.request.binary_key());
  const Duration step = claim_.attempt_time();
  const MonoTime deadline = Now() + 2 * step;
  std::optional<Result<v1::TxnResponse>> stamped;
  if (stamps) stamped = calls_->WriteStamped(claim_.Fenced(std::move(txn)), {2 * step, {}}, step);
  // A vain wait for a stamp takes no time from the release.
  Duration rest = 2 * step;
  bool in_doubt = false;
  if (stamped.has_value()) {
    if (stamped->ok()) return std::nullopt;
    rest = deadline - Now();
    if (ProvesLockLost(stamped->error()) || rest <= Duration(0)) return stamped->error();
    in_doubt = !IsRefused(stamped->error());
  }
  v1::LockRequest request = NextRequest();
  request.set_release(true);
  Waiter<LockAnswer> waiter;
  StartLockCall(*calls_, std::move(request), {{rest, {}}, step},
                [&waiter](LockAnswer answer) { waiter.Give(std::move(answer)); });
  const LockAnswer answer = waiter.Take();
  if (answer.result.ok()) return std::nullopt;
  Error error = answer.result.error();
  if (in_doubt) error.earlier_unproven = true;
  return error;
}

v1::LockRequest KeyLease::NextRequest() {
  v1::LockRequest request = claim_.request;
  MutexLock lock(&mutex_);
  request.set_ticket(ticket_);
  return request;
}

MonoTime KeyLease::Now() const { return calls_->core()->clock.Now(); }

bool KeyLease::IsLost() {
  if (!loss_.has_value() && Now() >= end_) {
    loss_ = ClientError(google::rpc::DEADLINE_EXCEEDED, "the lock was not renewed within its TTL");
    if (!failure_.empty()) loss_->message += "; the last attempt failed with " + failure_;
  }
  return loss_.has_value();
}

bool KeyLease::IsRenewing() {
  MutexLock lock(&mutex_);
  return !released_ && !IsLost();
}

void KeyLease::ScheduleRenewal(Duration delay_min) {
  if (!IsRenewing()) return;
  const MonoTime due = end() - claim_.renewal_margin();
  timer_ = calls_->core()->loop.RunAfter(std::max(delay_min, due - Now()),
                                         [self = shared_from_this()] { self->Renew(); });
}

void KeyLease::Renew() {
  if (!IsRenewing()) return;
  const std::shared_ptr<KeyLease> self = shared_from_this();
  // The last callback keeps this object alive for the others.
  const auto note_failure = [this](const RetryNotice& notice) {
    MutexLock lock(&mutex_);
    failure_ = notice.error.ToString();
  };
  StartLockCall(
      *calls_, NextRequest(),
      {{end() - Now(), note_failure}, claim_.attempt_time(), [this] { return IsRenewing(); }},
      [self](const LockAnswer& answer) { self->OnRenewed(answer); });
}

void KeyLease::OnRenewed(const LockAnswer& answer) {
  const Result<v1::LockResponse>& result = answer.result;
  {
    MutexLock lock(&mutex_);
    if (released_ || IsLost()) return;
    failure_ = result.ok() ? "" : result.error().ToString();
    if (result.ok() && result.value().has_held()) {
      ticket_ = result.value().ticket();
      end_ = answer.lease_end;
    }
  }
  if (!result.ok()) NoteFailure(result.error());
  ScheduleRenewal(claim_.attempt_time() / 10);
}

}  // namespace quorum::client
