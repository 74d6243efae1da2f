// KV::Lock: acquires the key, which a KeyLease then keeps.
//
// These writes have no stamp of the client, because each waiter would take a producer id. The key's
// value is unique instead, so a renewal with `if_value` settles an unknown outcome.

#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <future>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/keys/key_lease.h"
#include "client/cpp/keys/key_messages.h"
#include "client/cpp/keys/lock_turn.h"
#include "client/kv.h"

namespace quorum::client {
namespace {

// A call that gives up waits so long for its key to be deleted. That then goes on in the
// background.
constexpr Duration kCleanupWait = std::chrono::milliseconds(500);
constexpr Duration kCleanupTimeMax = std::chrono::seconds(30);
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

// Deletes the key of an abandoned claim when the last owner lets go. The attempt under way is an
// owner, because a Delete that overtook it would find no key.
struct ClaimCleanup {
  ClaimCleanup(std::shared_ptr<KeyCalls> all_calls, LockClaim attempted)
      : calls(std::move(all_calls)), claim(std::move(attempted)) {}
  ~ClaimCleanup() {
    if (!abandoned) return;
    KeyTxn txn;
    txn.deletes.push_back(claim.key);
    calls->StartRepeatable(
        claim.Fenced(std::move(txn)), {std::min(claim.ttl, kCleanupTimeMax), {}},
        claim.attempt_time(), nullptr,
        [ended = deleted](const Result<v1::TxnResponse>&, MonoTime) { ended->set_value(); });
  }

  const std::shared_ptr<KeyCalls> calls;
  const LockClaim claim;
  std::atomic<bool> abandoned = false;
  const std::shared_ptr<std::promise<void>> deleted = std::make_shared<std::promise<void>>();
};

class LockAcquisition {
 public:
  LockAcquisition(LockTurn* turn, const std::shared_ptr<KeyCalls>& calls, const std::string& key,
                  const LockOptions& options)
      : turn_(*turn), calls_(calls), key_(key), options_(options) {}

  // `timeout` limits an outage, until the lock was seen taken.
  Result<std::shared_ptr<KeyLease>> Run(Duration timeout) {
    const bool has_waited = turn_.StandBack();
    MonoTime retry_until = DeadlineAfter(Now(), timeout);
    if (has_waited) retry_until = std::max(retry_until, turn_.give_up_at());
    LockClaim claim = NewClaim();
    // The key may have the claim's value.
    bool in_doubt = false;
    int failures = 0;
    while (!turn_.IsCancelled()) {
      const MonoTime sent_at = Now();
      // The time grows, so that a slow cluster can finish.
      const CallOptions call{std::min(claim.attempt_time() * (1 + failures), kLockAttemptMax), {}};
      const std::optional<Result<v1::TxnResponse>> answer = Attempt(claim, in_doubt, call);
      if (!answer.has_value()) {
        in_doubt = true;
        break;
      }
      const Result<v1::TxnResponse>& result = *answer;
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
        // A proxy has repeated the attempt.
        if (!in_doubt && error.found_value == claim.value) {
          in_doubt = true;
          continue;
        }
        claim = NewClaim();
        if (std::exchange(in_doubt, false)) continue;
        if (!turn_.AwaitChance(error) && !turn_.IsCancelled()) return error;
        retry_until = turn_.give_up_at();
        failures = 0;
        continue;
      }
      in_doubt = in_doubt || !ProvesRefusal(error);
      const bool may_pass = error.reason == v1::ERROR_REASON_COMMIT_UNKNOWN ||
                            RetryPolicy::MayRepeat(CallKind::kIdempotent, error);
      if (!may_pass || error.code == google::rpc::INVALID_ARGUMENT || Now() >= retry_until) {
        if (in_doubt) Abandon();
        return error;
      }
      ++failures;
      turn_.PauseUntil(Now() + kCancelLook);
    }
    if (in_doubt) Abandon();
    return NotSentError(google::rpc::CANCELLED, "the wait for the lock was cancelled");
  }

 private:
  MonoTime Now() const { return calls_->core()->clock.Now(); }

  LockClaim NewClaim() {
    std::string value;
    while (value.size() < kLockNonceDigits) {
      absl::StrAppend(&value, absl::Hex(entropy_(), absl::kZeroPad8));
    }
    absl::StrAppend(&value, "-", options_.holder.empty() ? OwnHolder() : options_.holder);
    return {key_, value, options_.ttl};
  }

  // Returns nothing if the call is cancelled first.
  std::optional<Result<v1::TxnResponse>> Attempt(const LockClaim& claim, bool renews,
                                                 const CallOptions& call) {
    cleanup_ = std::make_shared<ClaimCleanup>(calls_, claim);
    v1::TxnRequest request = claim.Put(renews);
    if (!renews) request.set_turn(turn_.BeginAttempt());
    if (!options_.cancelled)
      return calls_->Write(std::move(request), KeyCalls::Stamper::kNode, call);
    const auto given = std::make_shared<std::promise<Result<v1::TxnResponse>>>();
    auto answer = given->get_future();
    calls_->StartOnce(std::move(request), call,
                      [given, cleanup = cleanup_](Result<v1::TxnResponse> result) mutable {
                        cleanup.reset();
                        given->set_value(std::move(result));
                      });
    while (answer.wait_for(kCancelLook) != std::future_status::ready) {
      if (turn_.IsCancelled()) return std::nullopt;
    }
    return answer.get();
  }

  void Abandon() {
    const std::future<void> deleted = cleanup_->deleted->get_future();
    std::exchange(cleanup_, nullptr)->abandoned = true;
    deleted.wait_for(kCleanupWait);
  }

  LockTurn& turn_;
  const std::shared_ptr<KeyCalls>& calls_;
  const std::string& key_;
  const LockOptions& options_;
  std::random_device entropy_;
  // Of the last attempt.
  std::shared_ptr<ClaimCleanup> cleanup_;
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
  LockTurn turn(kv, *calls_, key, options, Prng(std::random_device()()));
  const auto lease = LockAcquisition(&turn, calls_, key, options).Run(options_.call.timeout);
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
Epoch KeyLock::leader_epoch() const { return lease_->claim().granted->leader_epoch; }
Offset KeyLock::token() const { return lease_->claim().granted->offset; }
const std::string& KeyLock::value() const { return lease_->claim().value; }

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
