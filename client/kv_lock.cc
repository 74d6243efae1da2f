// KV::Lock: acquires the key, which a KeyLease then keeps.
//
// The writes have no stamp of the client, because each waiter would take a producer id. The key's
// value is unique instead, so a renewal with `if_value` settles an unknown outcome.

#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/client_core.h"
#include "client/deadline.h"
#include "client/key_lease.h"
#include "client/key_messages.h"
#include "client/kv.h"
#include "service/base/mutex.h"

namespace quorum::client {
namespace {

// How often a wait looks at LockOptions::cancelled.
constexpr Duration kCancelLook = std::chrono::milliseconds(50);
constexpr Duration kLockPauseMax = std::chrono::seconds(1);
constexpr size_t kLockNonceDigits = 32;
constexpr size_t kHolderBytesMax = 255;

// Scripts use the value without quotes.
bool IsUnfitForHolder(char c) {
  return !absl::ascii_isalnum(static_cast<unsigned char>(c)) && c != '.' && c != '_' && c != '-';
}

std::string OwnHolder() {
  std::array<char, 200> host = {};
  if (gethostname(host.data(), host.size() - 1) != 0) host = {};
  std::string holder = absl::StrCat(host.data(), "-", getpid());
  std::replace_if(holder.begin(), holder.end(), IsUnfitForHolder, '_');
  return holder;
}

const char* FindLockOptionFault(const LockOptions& options) {
  if (options.ttl < std::chrono::seconds(1) || options.ttl > std::chrono::hours(24)) {
    return "LockOptions::ttl must be from 1 s to 24 h";
  }
  if (options.holder.size() > kHolderBytesMax ||
      std::any_of(options.holder.begin(), options.holder.end(), IsUnfitForHolder)) {
    return "LockOptions::holder must be at most 255 characters of [A-Za-z0-9._-]";
  }
  return nullptr;
}

class LockAcquisition {
 public:
  LockAcquisition(const KV& kv, const std::shared_ptr<KeyCalls>& calls, const std::string& key,
                  const LockOptions& options)
      : kv_(kv), calls_(calls), key_(key), options_(options) {}

  // `timeout` limits an outage, until the lock was seen taken.
  Result<std::shared_ptr<KeyLease>> Run(Duration timeout) {
    MonoTime retry_until = DeadlineAfter(Now(), timeout);
    LockClaim claim = NewClaim();
    // The key may have the claim's value.
    bool in_doubt = false;
    int failures = 0;
    while (!IsCancelled()) {
      const MonoTime sent_at = Now();
      // The time grows, so that a slow cluster can finish.
      const CallOptions call{std::min(claim.attempt_time() * (1 + failures), kLockAttemptMax), {}};
      const auto result = calls_->Write(claim.Put(in_doubt), KeyCalls::Stamper::kNode, call);
      if (result.ok()) {
        if (!claim.granted.has_value()) claim.granted = DecodeKeyEntry(result.value().entries(0));
        claim.topic_id = result.value().topic_id();
        // After a slow write or a pause, the function would begin with little of its lease.
        if (Now() - sent_at < (in_doubt ? claim.lease_time() : claim.ttl / 3)) {
          return std::make_shared<KeyLease>(calls_, claim, sent_at);
        }
        in_doubt = true;
        continue;
      }
      const Error& error = result.error();
      if (error.reason == v1::ERROR_REASON_CONDITION_FAILED) {
        claim = NewClaim();
        if (std::exchange(in_doubt, false)) continue;
        if (!AwaitAbsence()) return error;
        retry_until = give_up_at_;
        failures = 0;
        continue;
      }
      in_doubt = in_doubt || !ProvesRefusal(error);
      const bool may_pass = error.reason == v1::ERROR_REASON_COMMIT_UNKNOWN ||
                            RetryPolicy::MayRepeat(CallKind::kIdempotent, error);
      if (!may_pass || error.code == google::rpc::INVALID_ARGUMENT || Now() >= retry_until) {
        return error;
      }
      ++failures;
      Pause(kCancelLook);
    }
    return NotSentError(google::rpc::CANCELLED, "the wait for the lock was cancelled");
  }

 private:
  MonoTime Now() const { return calls_->core()->clock.Now(); }
  bool IsCancelled() const { return options_.cancelled && options_.cancelled(); }

  LockClaim NewClaim() {
    std::string value;
    while (value.size() < kLockNonceDigits) {
      absl::StrAppend(&value, absl::Hex(entropy_(), absl::kZeroPad8));
    }
    absl::StrAppend(&value, "-", options_.holder.empty() ? OwnHolder() : options_.holder);
    return {key_, value, options_.ttl};
  }

  // Returns false at `give_up_at_`. After an error it returns true, and the next write tells more.
  bool AwaitAbsence() {
    if (Now() >= give_up_at_) return false;
    KeyWatch watch = kv_.Watch(key_, {/*one_key=*/true});
    while (!IsCancelled() && !watch.error().has_value()) {
      if (Now() >= give_up_at_) return false;
      if (!watch.Next(kCancelLook)) continue;
      if (watch.rows().empty()) break;
      if (options_.on_wait) options_.on_wait(HolderOf(watch.rows().begin()->second.value));
    }
    // All waiters wake together, and only one wins.
    pause_max_ = std::min(2 * pause_max_, kLockPauseMax);
    const Duration pause = Prng(entropy_()).Between(Duration(0), pause_max_);
    Pause(std::min(watch.error().has_value() ? kLockPauseMax : pause, give_up_at_ - Now()));
    return true;
  }

  void Pause(Duration time) const {
    Mutex mutex;
    CondVar never;
    MutexLock lock(&mutex);
    for (const MonoTime end = Now() + time; Now() < end && !IsCancelled();) {
      never.WaitFor(&mutex, std::min(kCancelLook, end - Now()));
    }
  }

  const KV& kv_;
  const std::shared_ptr<KeyCalls>& calls_;
  const std::string& key_;
  const LockOptions& options_;
  const MonoTime give_up_at_ =
      options_.wait_max.has_value() ? DeadlineAfter(Now(), *options_.wait_max) : kNever;
  std::random_device entropy_;
  Duration pause_max_ = std::chrono::milliseconds(5);
};

}  // namespace

bool IsLockLost(const Error& error) { return error.Detail("lock") == "lost"; }

std::string HolderOf(const std::string& value) {
  const bool has_nonce = value.find_first_not_of("0123456789abcdef") == kLockNonceDigits;
  return has_nonce ? value.substr(kLockNonceDigits + 1) : value;
}

KeyLock::KeyLock(std::shared_ptr<KeyCalls> calls, KVOptions options)
    : calls_(std::move(calls)), options_(std::move(options)) {}

KeyLock::~KeyLock() {
  if (lease_ != nullptr) Release();
}

std::optional<Error> KeyLock::Acquire(const KV& kv, const std::string& key,
                                      const LockOptions& options) {
  if (const char* fault = FindLockOptionFault(options)) {
    return NotSentError(google::rpc::INVALID_ARGUMENT, fault);
  }
  const auto lease = LockAcquisition(kv, calls_, key, options).Run(options_.call.timeout);
  if (!lease.ok()) return lease.error();
  lease_ = lease.value();
  lease_->Start();
  return std::nullopt;
}

std::optional<Error> KeyLock::Release() {
  std::optional<Error> loss = std::exchange(lease_, nullptr)->Release();
  if (loss.has_value()) loss->metadata["lock"] = "lost";
  return loss;
}

bool KeyLock::Held() const { return !lease_->AwaitLoss(Duration(0)); }
bool KeyLock::AwaitLoss(Duration time_max) const { return lease_->AwaitLoss(time_max); }
MonoTime KeyLock::lease_end() const { return lease_->end(); }
Epoch KeyLock::leader_epoch() const { return lease_->claim().granted->leader_epoch; }
Offset KeyLock::token() const { return lease_->claim().granted->offset; }
const std::string& KeyLock::value() const { return lease_->claim().value; }

Result<std::vector<KeyEntry>> KeyLock::Txn(KeyTxn txn) const {
  const auto stamper = options_.short_lived ? KeyCalls::Stamper::kNode : KeyCalls::Stamper::kClient;
  const std::string fence = std::to_string(txn.conditions.size());
  const Result<v1::TxnResponse> result =
      calls_->Write(lease_->claim().Fenced(std::move(txn)), stamper, options_.call);
  if (!result.ok()) {
    const std::string condition = result.error().Detail("condition");
    if (condition.empty() || condition == fence) lease_->NoteFailure(result.error());
  }
  return DecodeTxnResult(result);
}

}  // namespace quorum::client
