#include "service/frontend/keys/lock.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/plant.h"
#include "base/task.h"
#include "quorum/v1/turn.pb.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/write/txn.h"
#include "service/frontend/routing/number_token.h"
#include "service/rpc/inner_calls.h"

namespace quorum::frontend {
namespace {

using std::chrono::milliseconds;
using LockCall = ClientCall<v1::LockRequest, v1::LockResponse>;

constexpr Duration kLockTtlDefault = std::chrono::seconds(15);
constexpr Duration kLockWaitMax = std::chrono::seconds(2);
// With less of its wait left, a caller ignores the queue, whose first waiter may be dead.
constexpr Duration kHurryTime = milliseconds(500);
// The pause between two attempts of a caller that hurries.
constexpr Duration kLockPollInterval = milliseconds(100);
constexpr size_t kNonceBytesMin = 16;
constexpr size_t kHolderBytesMax = 255;

struct Ticket {
  // The hash of the nonce.
  int64_t mark = 0;
  int64_t waited_ms = 0;
  // The rest is 0 until the caller has the lock. `draw` is the random part of its value.
  int64_t draw = 0;
  int64_t topic_id = 0;
  int64_t leader_epoch = 0;
  int64_t offset = 0;
};

int64_t DrawPositive(const ClientParts& parts) {
  return static_cast<int64_t>(parts.draw() >> 1 | 1);
}

int64_t MarkOf(const std::string& nonce) {
  uint64_t mark = 0;
  const Digest digest = DigestOf(nonce);
  for (const char byte : digest.bytes().substr(0, sizeof(mark))) {
    mark = mark << 8 | static_cast<unsigned char>(byte);
  }
  return static_cast<int64_t>(mark >> 1);
}

std::string HexOf(int64_t number) { return absl::StrCat(absl::Hex(number, absl::kZeroPad16)); }

std::string SafeInShells(std::string text) {
  const auto is_unsafe = [](unsigned char c) {
    return !absl::ascii_isalnum(c) && c != '.' && c != '_' && c != '-';
  };
  std::replace_if(text.begin(), text.end(), is_unsafe, '_');
  return text;
}

bool IsConflict(const grpc::Status& status) {
  return HasReason(RpcStatusOf(status), v1::ERROR_REASON_CONDITION_FAILED);
}

bool ProvesLoss(const grpc::Status& status) {
  const google::rpc::Status error = RpcStatusOf(status);
  return IsConflict(status) || HasReason(error, v1::ERROR_REASON_TOPIC_REPLACED) ||
         HasReason(error, v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION);
}

// A repeat of the inner write could not settle its outcome, but one of the Lock reads the key.
grpc::Status AsRepeatable(const grpc::Status& status) {
  if (status.ok() || !MetadataText(RpcStatusOf(status), "final").has_value()) return status;
  return CallError(v1::ERROR_REASON_COMMIT_UNKNOWN,
                   "a write of the lock's key got no answer: repeat the call")
      .WithCode(grpc::StatusCode::UNAVAILABLE)
      .ToGrpc();
}

// The value that has made a condition fail; empty if the error does not show one.
std::string ValueFoundBy(const grpc::Status& conflict) {
  const google::rpc::Status error = RpcStatusOf(conflict);
  v1::KeyEntry entry;
  for (const google::protobuf::Any& detail : error.details()) {
    if (detail.UnpackTo(&entry)) break;
  }
  return entry.value();
}

class LockStep {
 public:
  explicit LockStep(const LockCall& call)
      : call_(call),
        request_(call.request),
        clock_(call.parts.clock),
        kind_(TokenKindOf("l", absl::StrCat(request_.topic(), " ", SafeInShells(request_.holder()),
                                            " ", KeyIn(request_)))),
        calls_(call.context, clock_, call.parts.scheduler) {}

  void Start() {
    if (auto error = Check()) return call_.Fail(error->Refused());
    Task<grpc::Status> step = request_.release() ? Release()
                              : ticket_.draw > 0 ? Renew()
                                                 : Acquire();
    std::move(step).Start([this](const grpc::Status& status) {
      const auto waited = std::chrono::duration_cast<milliseconds>(Waited());
      call_.response->set_ticket(
          FormatNumbers(kind_, {ticket_.mark, ticket_.draw > 0 ? 0 : waited.count(), ticket_.draw,
                                ticket_.topic_id, ticket_.leader_epoch, ticket_.offset}));
      call_.Finish(AsRepeatable(status));
    });
  }

 private:
  std::optional<CallError> Check() {
    if (const char* fault = FindWrittenKeyFault(KeyIn(request_))) return InvalidField("key", fault);
    if (request_.holder().size() > kHolderBytesMax) {
      return InvalidField("holder", "must have at most 255 bytes");
    }
    if (!request_.nonce().empty() && request_.nonce().size() < kNonceBytesMin) {
      return InvalidField("nonce", "must be random text of at least 16 bytes, such as a UUID");
    }
    if (request_.has_ttl()) ttl_ = DecodeDuration(request_.ttl()).value_or(Duration::zero());
    if (ttl_ < call_.parts.limits.lease_ttl_min || ttl_ > std::chrono::hours(24)) {
      return InvalidField("ttl", "must be from 1s to 86400s");
    }
    const std::optional<Duration> wait = DecodeDuration(request_.wait());
    const std::optional<Duration> waited = DecodeDuration(request_.waited());
    if (!wait.has_value() || !waited.has_value()) {
      return InvalidField(wait.has_value() ? "waited" : "wait",
                          "must be a duration of at least 0s");
    }
    if (auto error = ReadTicket()) return error;
    if (request_.has_wait()) wait_ = *wait;
    waited_before_ = request_.has_waited() ? *waited : milliseconds(ticket_.waited_ms);
    return std::nullopt;
  }

  std::optional<CallError> ReadTicket() {
    if (request_.ticket().empty()) {
      const bool has_nonce = !request_.nonce().empty();
      if (request_.release() && !has_nonce) {
        return InvalidField("ticket", "is required for a release, unless it has the nonce");
      }
      ticket_.mark = has_nonce ? MarkOf(request_.nonce()) : DrawPositive(call_.parts);
      return std::nullopt;
    }
    const auto numbers = ParseNumbers(request_.ticket(), kind_, 6);
    if (!numbers.has_value()) {
      return InvalidField("ticket", "must be that of an answer for the same topic, key and holder");
    }
    const auto& n = *numbers;
    constexpr int64_t kYearMs = int64_t{365} * 24 * 3'600'000;
    ticket_ = {n[0], std::min(n[1], kYearMs), n[2], n[3], n[4], n[5]};
    return std::nullopt;
  }

  Duration Waited() const { return waited_before_ + (clock_.Now() - began_); }
  Duration WaitLeft() const { return wait_ - Waited(); }
  Duration CallLeft() const { return call_.options.deadline - clock_.Now(); }
  bool Hurries() const { return WaitLeft() <= kHurryTime; }

  std::string ValueOf(int64_t draw) const {
    return absl::StrCat(HexOf(ticket_.mark), HexOf(draw), "-", SafeInShells(request_.holder()));
  }

  // Takes the value for the caller's, if an earlier call with its nonce has written it.
  bool Adopt(const std::string& value) {
    if (Planted(Plant::kLockAdoptsForeignValue)) {
      (void)absl::SimpleHexAtoi(value.substr(0, 16), &ticket_.mark);
    }
    int64_t draw = 0;
    if (value.size() < 32 || !absl::SimpleHexAtoi(value.substr(16, 16), &draw) || draw <= 0 ||
        value != ValueOf(draw)) {
      return false;
    }
    ticket_.draw = draw;
    return true;
  }

  template <typename Request>
  Request About() const {
    Request inner;
    inner.set_topic(request_.topic());
    inner.set_binary_key(KeyIn(request_));
    if (request_.has_partition()) inner.set_partition(request_.partition());
    if (request_.has_topic_id()) inner.set_topic_id(request_.topic_id());
    if (ticket_.topic_id > 0) inner.set_topic_id(static_cast<uint64_t>(ticket_.topic_id));
    inner.set_no_forward(request_.no_forward());
    return inner;
  }

  auto Look() { return client_.Ask<v1::GetKeyResponse>(About<v1::GetKeyRequest>(), CallLeft()); }

  // An acquire has a turn.
  auto Put(int64_t draw, std::optional<v1::Turn> turn) {
    auto put = About<v1::PutRequest>();
    put.set_value(ValueOf(draw));
    EncodeDuration(ttl_, put.mutable_ttl());
    if (turn.has_value()) {
      put.set_if_absent(true);
      put.set_turn(*turn);
    } else {
      put.set_if_value(put.value());
    }
    put_at_ = clock_.Now();
    return client_.Ask<v1::PutResponse>(put, CallLeft(), IfCallerLeaves::kGoOn);
  }

  void Hold(const v1::PutResponse& put) {
    if (ticket_.topic_id == 0) {
      ticket_.topic_id = static_cast<int64_t>(put.topic_id());
      ticket_.leader_epoch = put.entry().leader_epoch();
      ticket_.offset = put.entry().offset();
    }
    call_.response->set_topic_id(put.topic_id());
    v1::LockResponse::Held& held = *call_.response->mutable_held();
    EncodeDuration((put_at_ - began_ + ttl_) / 10 * 9, held.mutable_valid_for());
    held.set_value(ValueOf(ticket_.draw));
    held.set_leader_epoch(ticket_.leader_epoch);
    held.set_offset(ticket_.offset);
    held.set_partition(put.entry().partition());
  }

  Task<grpc::Status> Renew() {
    const auto [status, put] = co_await Put(ticket_.draw, std::nullopt);
    if (status.ok()) Hold(put);
    if (!ProvesLoss(status)) co_return status;
    if (ticket_.topic_id > 0) {
      call_.response->set_lost(true);
    } else {
      // The caller has never learnt of this value, so it goes on waiting.
      ticket_.draw = 0;
    }
    co_return grpc::Status::OK;
  }

  Task<grpc::Status> Release() {
    if (ticket_.draw == 0) {
      const auto [status, found] = co_await Look();
      if (!status.ok() || !Adopt(found.entry().value())) co_return status;
    }
    auto remove = About<v1::DeleteRequest>();
    remove.set_if_value(ValueOf(ticket_.draw));
    const auto [status, removed] =
        co_await client_.Ask<v1::DeleteResponse>(remove, CallLeft(), IfCallerLeaves::kGoOn);
    if (status.ok()) call_.response->set_topic_id(removed.topic_id());
    call_.response->set_lost(ProvesLoss(status));
    co_return call_.response->lost() ? grpc::Status::OK : status;
  }

  // Ends with a conflict if others have the lock, or wait before this caller.
  Task<grpc::Status> Attempt(v1::Turn turn) {
    const int64_t draw = DrawPositive(call_.parts);
    const auto [status, put] = co_await Put(draw, turn);
    if (IsConflict(status) && Adopt(ValueFoundBy(status))) co_return co_await Renew();
    if (!status.ok()) co_return status;
    ticket_.draw = draw;
    Hold(put);
    if (!call_.context.IsCancelled()) co_return grpc::Status::OK;
    // The lock would block the others for a whole TTL. The version spares it if a later call of the
    // same caller has found it meanwhile.
    auto remove = About<v1::DeleteRequest>();
    remove.set_if_version(put.entry().version());
    co_await client_.Ask<v1::DeleteResponse>(remove, kLockWaitMax, IfCallerLeaves::kGoOn);
    co_return grpc::Status::CANCELLED;
  }

  Task<grpc::Status> Acquire() {
    const MonoTime end = began_ + std::min(kLockWaitMax, CallLeft() / 2);
    bool tries = request_.ticket().empty() || Hurries();
    if (!tries) {
      // A waiter only reads, so that it leaves the write quota to the renewals.
      const auto [status, found] = co_await Look();
      if (!status.ok()) co_return status;
      if (Adopt(found.entry().value())) co_return co_await Renew();
      tries = !found.has_entry() || Hurries();
    }
    for (bool is_called = false;; tries = is_called || Hurries()) {
      if (tries) {
        const grpc::Status status =
            co_await Attempt(is_called || Hurries() ? v1::TURN_TAKE : v1::TURN_YIELD);
        if (!IsConflict(status) || WaitLeft() <= Duration::zero()) co_return status;
      }
      const MonoTime now = clock_.Now();
      if (now >= end) co_return grpc::Status::OK;
      const Duration limit =
          Hurries() ? std::min(kLockPollInterval, WaitLeft()) : WaitLeft() - kHurryTime;
      const Duration time = std::clamp(limit, Duration::zero(), end - now);
      auto wait = About<v1::AwaitTurnRequest>();
      EncodeDuration(Waited(), wait.mutable_waited());
      EncodeDuration(time, wait.mutable_timeout());
      const auto [status, turn] = co_await client_.Ask<v1::AwaitTurnResponse>(wait, CallLeft());
      // A caller for which the queue has no room finds a free lock in its next call.
      if (!status.ok()) co_return status;
      is_called = turn.called();
      if (is_called) continue;
      // A very short wait is answered at once.
      co_await client_.Sleep(now + time - clock_.Now());
      if (call_.context.IsCancelled()) co_return grpc::Status::CANCELLED;
    }
  }

  const LockCall call_;
  const v1::LockRequest& request_;
  const Clock& clock_;
  const std::string kind_;
  const MonoTime began_ = clock_.Now();
  Ticket ticket_;
  Duration ttl_ = kLockTtlDefault;
  Duration wait_ = Duration::max();
  Duration waited_before_ = Duration::zero();
  MonoTime put_at_;
  InnerCalls calls_;
  InnerClient client_{calls_};
};

}  // namespace

void ServeLock(const LockCall& call) {
  const auto step = std::make_shared<LockStep>(call);
  call.context.Keep(step);
  step->Start();
}

}  // namespace quorum::frontend
