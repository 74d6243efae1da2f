#include "client/cpp/keys/lock_turn.h"

#include <google/protobuf/util/time_util.h>
#include <grpcpp/generic/generic_stub.h>

#include <algorithm>
#include <future>
#include <set>
#include <utility>

#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/keys/key_calls.h"
#include "quorum/v1/turn.pb.h"

namespace quorum::client {
namespace {

// A call with less time left ignores the queue, so that it gets a free lock.
constexpr Duration kLockHurry = std::chrono::milliseconds(500);
// The leader answers an AwaitTurn by then, and its answer may take the second time.
constexpr Duration kLockWaitMax = std::chrono::seconds(2);
constexpr Duration kLockAnswerTime = std::chrono::seconds(1);
constexpr Duration kLockBackoffMin = std::chrono::milliseconds(20);
constexpr Duration kLockBackoffMax = std::chrono::seconds(1);
// The others apply without the leader's queue. All waiters then see a deletion at the same moment.
constexpr Duration kLockUnqueuedTime = std::chrono::minutes(1);
constexpr Duration kLockJitter = std::chrono::milliseconds(10);
// A round is cut short once the client has met another holder.
constexpr Duration kLockRacedRound = std::chrono::milliseconds(400);
// The library of 0.7.0 notices a gap of 120 ms, and leaves one of 150 ms.
constexpr Duration kLockGap = std::chrono::milliseconds(135);
// The last holder waits longer, so that a distant client comes first.
constexpr Duration kLockOwnGap = std::chrono::milliseconds(250);
// Other clients may leave no gap, so a rest also ends when it has reached both limits.
constexpr Duration kLockRestMax = std::chrono::seconds(10);
constexpr size_t kLockRestHoldersMax = 16;

// An AwaitTurn is not late before its timeout, so its node is not probed until then.
class AwaitTurnCall final : public UnaryCall<v1::AwaitTurnRequest, v1::AwaitTurnResponse> {
 public:
  AwaitTurnCall(ClientCore& core, v1::AwaitTurnRequest request, MonoTime began, Duration wait,
                std::function<void(Result<v1::AwaitTurnResponse>)> done)
      : UnaryCall(core, SettingsOf(wait), std::move(request),
                  {&Prepare,
                   [&core, began, wait](v1::AwaitTurnRequest* sent, Duration time_max) {
                     *sent->mutable_waited() =
                         google::protobuf::util::TimeUtil::NanosecondsToDuration(
                             (core.clock.Now() - began).count());
                     SetTimeout(sent, std::min(wait, time_max));
                   },
                   nullptr, std::move(done)}),
        wait_(wait) {}

 private:
  // The caller repeats it, because THROTTLED must not be retried.
  static CallSettings SettingsOf(Duration wait) {
    CallSettings settings{CallKind::kRead, std::nullopt, {wait + kLockAnswerTime, {}}};
    settings.may_repeat = [] { return false; };
    return settings;
  }

  static Reader Prepare(NodeStubs& node, grpc::ClientContext* context,
                        const v1::AwaitTurnRequest& request, grpc::CompletionQueue* queue) {
    static const auto* const method = new std::string("/quorum.v1.TurnService/AwaitTurn");
    return grpc::TemplatedGenericStub<v1::AwaitTurnRequest, v1::AwaitTurnResponse>(node.channel)
        .PrepareUnaryCall(context, *method, request, queue);
  }

  void Send(NodeStubs& node) override {
    ExpectAnswer(core().loop.Now() + wait_);
    UnaryCall::Send(node);
  }

  const Duration wait_;
};

}  // namespace

LockTurn::LockTurn(const KV& kv, const KeyCalls& calls, const std::string& key,
                   const LockOptions& options, Prng prng)
    : kv_(kv),
      calls_(calls),
      key_(key),
      options_(options),
      clock_(calls.core()->clock),
      lines_(calls.core()->lock_lines),
      give_up_at_(options.wait_max.has_value() ? DeadlineAfter(began_, *options.wait_max) : kNever),
      hurry_at_(give_up_at_ - kLockHurry),
      line_(lines_.Enter({calls.topic(), calls.partition(), key}, began_)),
      prng_(prng) {}

LockTurn::~LockTurn() {
  LeaveLine();
  if (!has_acquired_) return;
  MutexLock lock(&line_->mutex);
  line_->kept_until =
      std::max(line_->kept_until, clock_.Now() + (has_raced_ ? kLockRound : kLockOwnGap));
}

bool LockTurn::StandBack() {
  bool has_line = false;
  {
    MutexLock lock(&line_->mutex);
    has_line = !line_->queue.empty();
  }
  if ((has_line || IsRoundOver()) && ReachFront(hurry_at_) && IsRoundOver()) {
    // A client that wins each race meets no conflict, so it must ask whether there is a queue.
    // The wait is short, because an outage must still fail a call that has not seen the lock taken.
    if (!IsUnqueued()) AwaitCall(std::min(clock_.Now() + kLockWaitMax, hurry_at_));
    if (IsUnqueued()) Rest();
    MutexLock lock(&line_->mutex);
    line_->round_end = clock_.Now() + kLockRound;
  }
  return has_line || has_raced_;
}

bool LockTurn::IsRoundOver() const {
  MutexLock lock(&line_->mutex);
  return line_->round_end < clock_.Now();
}

void LockTurn::Rest() {
  const MonoTime began = clock_.Now();
  // The key counts as absent at first, so that a slow watch cannot delay a free lock.
  MonoTime until = std::min(began + kLockOwnGap, hurry_at_);
  std::set<std::string> holders;
  KeyWatch watch = kv_.Watch(key_, {/*one_key=*/true});
  // The next attempt tells whether an error matters.
  while (MayWait(until) && !watch.error().has_value()) {
    if (!watch.Next(std::clamp(until - clock_.Now(), Duration(0), kCancelLook))) continue;
    if (holders.size() >= kLockRestHoldersMax && clock_.Now() >= began + kLockRestMax) return;
    // The nodes may have a queue by now.
    if (!IsUnqueued()) AwaitCall(std::min(clock_.Now() + kLockWaitMax, hurry_at_));
    if (!IsUnqueued()) return;
    if (!watch.rows().empty()) {
      NoteHolder(*holders.insert(watch.rows().begin()->second.value).first);
      has_raced_ = true;
      until = hurry_at_;
    } else if (has_raced_) {
      until = std::min(clock_.Now() + kLockGap, hurry_at_);
    }
  }
}

v1::Turn LockTurn::BeginAttempt() {
  hurried_ = clock_.Now() >= hurry_at_;
  turn_ = is_called_ || hurried_ ? v1::TURN_TAKE : v1::TURN_YIELD;
  if (IsUnqueued() && !is_called_) turn_ = v1::TURN_UNSPECIFIED;
  return turn_;
}

bool LockTurn::AwaitChance(const Error& conflict) {
  has_raced_ = has_raced_ || IsUnqueued();
  is_called_ = false;
  // One more attempt follows at `hurry_at_`, because the key may be free and promised to others.
  const MonoTime until = hurried_ ? give_up_at_ : hurry_at_;
  if (conflict.found_value.has_value() && MayWait(until)) NoteHolder(*conflict.found_value);
  bool has_chance = ReachFront(until);
  if (has_chance && (hurried_ || turn_ == v1::TURN_UNSPECIFIED)) {
    has_chance = AwaitAbsence(until);
  } else if (has_chance) {
    AwaitCall(hurry_at_);
  }
  return has_chance || !hurried_;
}

void LockTurn::NoteAcquired() {
  has_acquired_ = true;
  if (has_raced_) {
    MutexLock lock(&line_->mutex);
    line_->round_end = std::min(line_->round_end, clock_.Now() + kLockRacedRound);
  }
  LeaveLine();
}

bool LockTurn::ReachFront(MonoTime until) {
  while (!is_front_ && MayWait(until)) {
    std::string holder;
    {
      MutexLock lock(&line_->mutex);
      std::list<const LockTurn*>& queue = line_->queue;
      if (std::find(queue.begin(), queue.end(), this) == queue.end()) queue.push_back(this);
      if (queue.front() != this) line_->moved.WaitFor(&line_->mutex, kCancelLook);
      is_front_ = queue.front() == this;
      holder = line_->holder;
    }
    if (!holder.empty()) TellHolder(holder);
  }
  return is_front_ && MayWait(until);
}

void LockTurn::LeaveLine() {
  MutexLock lock(&line_->mutex);
  if (std::exchange(is_front_, false)) line_->holder.clear();
  line_->queue.remove(this);
  line_->moved.NotifyAll();
}

void LockTurn::AwaitCall(MonoTime until) {
  std::optional<KeyWatch> watch;
  Duration backoff = kLockBackoffMin;
  while (!is_called_ && MayWait(until)) {
    const std::optional<Result<bool>> answer = AskLeader(&watch);
    if (!answer.has_value()) return;
    if (answer->ok()) {
      is_called_ = answer->value();
      backoff = kLockBackoffMin;
      continue;
    }
    // A proxy may deny only this method. The next acquire reports an error that concerns it too.
    if (answer->error().reason == v1::ERROR_REASON_THROTTLED ||
        !RetryPolicy::MayRepeat(CallKind::kRead, answer->error())) {
      lines_.unqueued_until = clock_.Now() + kLockUnqueuedTime;
      return;
    }
    PauseUntil(std::min(clock_.Now() + prng_.Between(backoff / 2, backoff), until));
    backoff = std::min(2 * backoff, kLockBackoffMax);
  }
}

std::optional<Result<bool>> LockTurn::AskLeader(std::optional<KeyWatch>* watch) {
  v1::AwaitTurnRequest request;
  request.set_topic(calls_.topic());
  request.set_binary_key(key_);
  if (const std::optional<uint32_t> partition = calls_.partition()) {
    request.set_partition(*partition);
  }
  const auto given = std::make_shared<std::promise<Result<v1::AwaitTurnResponse>>>();
  auto answer = given->get_future();
  ClientCore& core = *calls_.core();
  const auto call = std::make_shared<AwaitTurnCall>(
      core, std::move(request), began_,
      std::clamp(hurry_at_ - clock_.Now(), Duration(0), kLockWaitMax),
      [given](Result<v1::AwaitTurnResponse> result) { given->set_value(std::move(result)); });
  core.loop.Post([call] { call->Start(); });
  while (answer.wait_for(kCancelLook) != std::future_status::ready) {
    if (!MayWait(hurry_at_)) {
      core.loop.Post([call] { call->Cancel(); });
      return std::nullopt;
    }
    // The leader does not say who holds the lock meanwhile.
    if (!watch->has_value() && HasListener()) *watch = kv_.Watch(key_, {/*one_key=*/true});
    if (watch->has_value() && (*watch)->Next(Duration(0)) && !(*watch)->rows().empty()) {
      NoteHolder((*watch)->rows().begin()->second.value);
    }
  }
  const Result<v1::AwaitTurnResponse> result = answer.get();
  return result.ok() ? Result<bool>(result.value().called()) : Result<bool>(result.error());
}

bool LockTurn::AwaitAbsence(MonoTime until) {
  KeyWatch watch = kv_.Watch(key_, {/*one_key=*/true});
  while (MayWait(until)) {
    if (watch.error().has_value()) {
      // The next attempt tells whether the error matters.
      PauseUntil(std::min(clock_.Now() + kLockBackoffMax, until));
      return true;
    }
    if (!watch.Next(std::clamp(until - clock_.Now(), Duration(0), kCancelLook))) continue;
    if (watch.rows().empty()) {
      PauseUntil(std::min(clock_.Now() + prng_.Between(Duration(0), kLockJitter), hurry_at_));
      return true;
    }
    NoteHolder(watch.rows().begin()->second.value);
  }
  return false;
}

bool LockTurn::HasListener() const {
  MutexLock lock(&line_->mutex);
  return std::any_of(line_->queue.begin(), line_->queue.end(),
                     [](const LockTurn* waiter) { return waiter->options_.on_wait != nullptr; });
}

void LockTurn::NoteHolder(const std::string& value) {
  TellHolder(value);
  MutexLock lock(&line_->mutex);
  if (is_front_ || line_->queue.empty()) line_->holder = value;
}

void LockTurn::TellHolder(const std::string& value) {
  if (options_.on_wait && std::exchange(told_holder_, value) != value)
    options_.on_wait(HolderOf(value));
}

void LockTurn::PauseUntil(MonoTime end) const {
  Mutex mutex;
  CondVar never;
  MutexLock lock(&mutex);
  while (MayWait(end)) never.WaitFor(&mutex, std::min(kCancelLook, end - clock_.Now()));
}

}  // namespace quorum::client
