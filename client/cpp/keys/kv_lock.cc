// KV::Lock: repeats KeyService.Lock until it holds the key, which a KeyLease then keeps.

#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <future>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/duration_message.h"
#include "client/cpp/keys/key_lease.h"
#include "client/cpp/keys/key_messages.h"
#include "client/cpp/keys/lock_call.h"
#include "client/cpp/keys/lock_place.h"
#include "client/kv.h"

namespace quorum::client {
namespace {

// A call that gives up waits so long for its key to be deleted. That then goes on in the
// background.
constexpr Duration kCleanupWait = std::chrono::milliseconds(500);
constexpr Duration kCleanupTimeMax = std::chrono::seconds(30);
// With less time left, a call leaves its client's line, and the node lets it take a free lock.
constexpr Duration kLockHurry = std::chrono::milliseconds(500);
// The first call is short, because only its answer shows that the lock is taken.
constexpr Duration kFirstLockCallTime = std::chrono::seconds(1);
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
      : calls_(calls), key_(key), options_(options), place_(kv, *calls, key, options) {}

  // `timeout` limits an outage, until the lock was seen taken.
  Result<std::shared_ptr<KeyLease>> Run(Duration timeout) {
    const bool has_line = place_.HasLine();
    if (has_line) place_.ReachFront(give_up_at_ - kLockHurry);
    MonoTime retry_until = DeadlineAfter(Now(), timeout);
    if (has_line) retry_until = std::max(retry_until, give_up_at_);
    while (!place_.IsCancelled()) {
      const LockAnswer answer = Ask();
      if (answer.result.ok()) {
        if (Accept(answer) && !place_.IsCancelled()) {
          return std::make_shared<KeyLease>(calls_, claim_, answer.lease_end);
        }
        if (!is_held_) retry_until = std::max(retry_until, give_up_at_);
        continue;
      }
      Error error = answer.result.error();
      if (IsLockLost(error)) {
        claim_ = NewClaim();
        is_held_ = may_hold_ = false;
        continue;
      }
      // The node would have found the key of an earlier attempt by its nonce.
      if (error.reason == v1::ERROR_REASON_CONDITION_FAILED) {
        error.earlier_unproven = false;
        return error;
      }
      may_hold_ = may_hold_ || !IsRefused(error);
      if (place_.IsCancelled()) break;
      if (!RetryPolicy::MayRepeat(CallKind::kIdempotent, error) ||
          error.code == google::rpc::INVALID_ARGUMENT || Now() >= retry_until) {
        Abandon();
        return error;
      }
      ++failures_;
      std::this_thread::sleep_for(kCancelLook);
    }
    Abandon();
    return NotSentError(google::rpc::CANCELLED, "the wait for the lock was cancelled");
  }

 private:
  MonoTime Now() const { return calls_->core()->clock.Now(); }

  LockClaim NewClaim() const {
    LockClaim claim{{}, options_.ttl};
    v1::LockRequest& request = claim.request;
    std::random_device entropy;
    while (request.nonce().size() < kLockNonceDigits) {
      absl::StrAppend(request.mutable_nonce(), absl::Hex(entropy(), absl::kZeroPad8));
    }
    request.set_binary_key(key_);
    request.set_holder(options_.holder.empty() ? OwnHolder() : options_.holder);
    *request.mutable_ttl() = EncodeDuration(options_.ttl);
    return claim;
  }

  // It grows with each failure, so that a slow cluster can finish.
  Duration CallTime() const {
    Duration time = kLockAttemptMax;
    if (is_held_) {
      time = claim_.attempt_time();
    } else if (claim_.request.ticket().empty()) {
      time = Now() < give_up_at_ ? kFirstLockCallTime : claim_.attempt_time();
    }
    return std::min(time * (1 + std::min(failures_, 30)), kLockAttemptMax);
  }

  LockAnswer Ask() {
    v1::LockRequest request = claim_.request;
    LockCallOptions call{{CallTime(), {}}, kLockAttemptMax};
    if (!is_held_) call.waits_since = began_;
    if (!is_held_ && options_.wait_max.has_value()) {
      *request.mutable_wait() = EncodeDuration(*options_.wait_max);
    }
    const auto given = std::make_shared<std::promise<LockAnswer>>();
    std::future<LockAnswer> answer = given->get_future();
    const std::shared_ptr<CallFlow> flow =
        StartLockCall(*calls_, std::move(request), std::move(call),
                      [given](LockAnswer result) { given->set_value(std::move(result)); });
    while (answer.wait_for(kCancelLook) != std::future_status::ready) {
      if (place_.IsCancelled()) {
        calls_->core()->loop.Post([flow] { flow->Cancel(); });
        break;
      }
      if (!is_held_ && Now() < give_up_at_) place_.LookAtHolder();
    }
    return answer.get();
  }

  // Returns true if the function may begin.
  bool Accept(const LockAnswer& answer) {
    const v1::LockResponse& response = answer.result.value();
    claim_.request.set_ticket(response.ticket());
    const bool has_renewed = std::exchange(is_held_, response.has_held());
    may_hold_ = is_held_;
    if (!is_held_) {
      failures_ = 0;
      place_.ReachFront(give_up_at_ - kLockHurry);
      return false;
    }
    claim_.held = response.held();
    if (response.has_topic_id()) claim_.request.set_topic_id(response.topic_id());
    // After a slow write or a pause, the function would begin with little of its lease.
    return answer.lease_end - Now() > (has_renewed ? Duration(0) : claim_.renewal_margin());
  }

  void Abandon() const {
    if (!may_hold_) return;
    v1::LockRequest request = claim_.request;
    request.set_release(true);
    const auto ended = std::make_shared<std::promise<void>>();
    const std::future<void> released = ended->get_future();
    StartLockCall(*calls_, std::move(request),
                  {{std::min(claim_.ttl, kCleanupTimeMax), {}}, claim_.attempt_time()},
                  [ended](const LockAnswer&) { ended->set_value(); });
    released.wait_for(kCleanupWait);
  }

  const std::shared_ptr<KeyCalls>& calls_;
  const std::string& key_;
  const LockOptions& options_;
  LockPlace place_;
  const MonoTime began_ = Now();
  const MonoTime give_up_at_ =
      DeadlineAfter(began_, std::max(options_.wait_max.value_or(kTimeMax), Duration(0)));
  LockClaim claim_ = NewClaim();
  // The last answer had `held`, so the next call is a renewal.
  bool is_held_ = false;
  // The key may have a value of this claim.
  bool may_hold_ = false;
  int failures_ = 0;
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
  std::optional<Error> loss =
      std::exchange(lease_, nullptr)->Release(/*stamps=*/!options_.short_lived);
  if (loss.has_value()) loss->metadata["lock"] = "lost";
  return loss;
}

bool KeyLock::Held() const { return !lease_->AwaitLoss(Duration(0)); }
bool KeyLock::AwaitLoss(Duration time_max) const { return lease_->AwaitLoss(time_max); }
MonoTime KeyLock::lease_end() const { return lease_->end(); }
Epoch KeyLock::leader_epoch() const { return Epoch(lease_->claim().held.leader_epoch()); }
Offset KeyLock::token() const { return Offset(lease_->claim().held.offset()); }
const std::string& KeyLock::value() const { return lease_->claim().held.value(); }

Result<std::vector<KeyEntry>> KeyLock::Txn(KeyTxn txn) const {
  const auto stamper = options_.short_lived ? KeyCalls::Stamper::kNode : KeyCalls::Stamper::kClient;
  const std::string fence = std::to_string(txn.conditions.size());
  const Result<v1::TxnResponse> result =
      calls_->Write(lease_->claim().Fenced(txn), stamper, options_.call);
  if (result.ok()) return DecodeTxnResult(result, std::move(txn));
  Error error = result.error();
  const std::string condition = error.Detail("condition");
  if (condition.empty() || condition == fence) lease_->NoteFailure(error);
  if (condition == fence) {
    error.message = "the lock is lost, so nothing was written; retry only while Held() is true";
  }
  return error;
}

}  // namespace quorum::client
