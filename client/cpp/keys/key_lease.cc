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
  txn.conditions.emplace_back(key, IfValue(value));
  v1::TxnRequest request = EncodeTxn(std::move(txn));
  if (topic_id.has_value()) request.set_topic_id(*topic_id);
  return request;
}

v1::TxnRequest LockClaim::Put(bool renews) const {
  KeyTxn txn;
  txn.puts.push_back({key, value, ttl});
  if (renews) return Fenced(std::move(txn));
  txn.conditions.emplace_back(key, IfAbsent());
  return EncodeTxn(std::move(txn));
}

Duration LockClaim::attempt_time() const { return std::min(ttl / 6, kLockAttemptMax); }

KeyLease::KeyLease(std::shared_ptr<KeyCalls> calls, LockClaim claim, MonoTime sent_at)
    : calls_(std::move(calls)), claim_(std::move(claim)), end_(sent_at + claim_.lease_time()) {}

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
  const Result<v1::TxnResponse> result = Delete(stamps && !loss.has_value());
  if (loss.has_value() || result.ok()) return loss;
  // An earlier attempt may have deleted the key, or it may have expired since the function ended.
  const Error& error = result.error();
  if (ProvesLockLost(error) && !error.earlier_unproven && Now() < end()) return error;
  // The key expires.
  return std::nullopt;
}

// Only a stamp tells a key that was taken away from a Delete that a proxy has repeated.
Result<v1::TxnResponse> KeyLease::Delete(bool stamps) {
  KeyTxn txn;
  txn.deletes.push_back(claim_.key);
  const v1::TxnRequest request = claim_.Fenced(std::move(txn));
  const Duration step = claim_.attempt_time();
  const MonoTime deadline = Now() + 2 * step;
  std::optional<Result<v1::TxnResponse>> stamped;
  if (stamps) stamped = calls_->WriteStamped(request, {2 * step, {}}, step);
  // A vain wait for a stamp takes no time from the Delete.
  Duration rest = 2 * step;
  bool in_doubt = false;
  if (stamped.has_value()) {
    rest = deadline - Now();
    if (stamped->ok() || ProvesLockLost(stamped->error()) || rest <= Duration(0)) return *stamped;
    in_doubt = !IsRefused(stamped->error());
  }
  Waiter<Result<v1::TxnResponse>> waiter;
  calls_->StartRepeatable(
      request, {rest, {}}, step, nullptr,
      [&waiter](Result<v1::TxnResponse> answer, MonoTime) { waiter.Give(std::move(answer)); });
  Result<v1::TxnResponse> result = waiter.Take();
  if (result.ok() || !in_doubt) return result;
  Error error = result.error();
  error.earlier_unproven = true;
  return error;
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
  const MonoTime due = end() - claim_.lease_time() + claim_.ttl / 3;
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
  calls_->StartRepeatable(
      claim_.Put(/*renews=*/true), {end() - Now(), note_failure}, claim_.attempt_time(),
      [this] { return IsRenewing(); },
      [self](const Result<v1::TxnResponse>& result, MonoTime sent_at) {
        self->OnRenewed(result, sent_at);
      });
}

void KeyLease::OnRenewed(const Result<v1::TxnResponse>& result, MonoTime sent_at) {
  {
    MutexLock lock(&mutex_);
    if (released_ || IsLost()) return;
    failure_ = result.ok() ? "" : result.error().ToString();
    if (result.ok()) end_ = sent_at + claim_.lease_time();
  }
  if (!result.ok()) NoteFailure(result.error());
  ScheduleRenewal(result.ok() ? Duration(0) : claim_.attempt_time() / 10);
}

}  // namespace quorum::client
