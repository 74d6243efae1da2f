#include "client/cpp/keys/lock_turn.h"

#include <google/protobuf/util/time_util.h>
#include <grpcpp/generic/generic_stub.h>

#include <algorithm>
#include <future>
#include <memory>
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
      name_(calls.topic(), calls.partition(), key),
      line_(lines_.Enter(name_)),
      prng_(prng) {}

LockTurn::~LockTurn() {
  {
    MutexLock lock(&line_.mutex);
    if (is_front_) line_.holder.clear();
    line_.queue.remove(this);
    line_.moved.NotifyAll();
  }
  lines_.Leave(name_);
}

bool LockTurn::StandBack() {
  {
    MutexLock lock(&line_.mutex);
    if (line_.queue.empty()) return false;
  }
  ReachFront(hurry_at_);
  return true;
}

v1::Turn LockTurn::BeginAttempt() {
  hurried_ = clock_.Now() >= hurry_at_;
  turn_ = is_called_ || hurried_ ? v1::TURN_TAKE : v1::TURN_YIELD;
  if (IsUnqueued() && !is_called_) turn_ = v1::TURN_UNSPECIFIED;
  return turn_;
}

bool LockTurn::AwaitChance(const Error& conflict) {
  is_called_ = false;
  // One more attempt follows at `hurry_at_`, because the key may be free and promised to others.
  const MonoTime until = hurried_ ? give_up_at_ : hurry_at_;
  if (conflict.found_value.has_value() && MayWait(until)) NoteHolder(*conflict.found_value);
  bool has_chance = ReachFront(until);
  if (has_chance && (hurried_ || turn_ == v1::TURN_UNSPECIFIED)) {
    has_chance = AwaitAbsence(until);
  } else if (has_chance) {
    AwaitCall();
  }
  return has_chance || !hurried_;
}

bool LockTurn::ReachFront(MonoTime until) {
  while (!is_front_ && MayWait(until)) {
    std::string holder;
    {
      MutexLock lock(&line_.mutex);
      std::list<const LockTurn*>& queue = line_.queue;
      if (std::find(queue.begin(), queue.end(), this) == queue.end()) queue.push_back(this);
      if (queue.front() != this) line_.moved.WaitFor(&line_.mutex, kCancelLook);
      is_front_ = queue.front() == this;
      holder = line_.holder;
    }
    if (!holder.empty()) TellHolder(holder);
  }
  return is_front_ && MayWait(until);
}

void LockTurn::AwaitCall() {
  std::optional<KeyWatch> watch;
  Duration backoff = kLockBackoffMin;
  while (!is_called_ && MayWait(hurry_at_)) {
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
    PauseUntil(std::min(clock_.Now() + prng_.Between(backoff / 2, backoff), hurry_at_));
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
    if (!watch->has_value()) continue;
    const Result<bool> changed = (*watch)->Poll(Duration(0));
    if (changed.ok() && changed.value() && !(*watch)->rows().empty()) {
      NoteHolder((*watch)->rows().begin()->second.value);
    }
  }
  const Result<v1::AwaitTurnResponse> result = answer.get();
  return result.ok() ? Result<bool>(result.value().called()) : Result<bool>(result.error());
}

bool LockTurn::AwaitAbsence(MonoTime until) {
  KeyWatch watch = kv_.Watch(key_, {/*one_key=*/true});
  while (MayWait(until)) {
    const Result<bool> changed =
        watch.Poll(std::clamp(until - clock_.Now(), Duration(0), kCancelLook));
    if (!changed.ok()) {
      // The next attempt tells whether the error matters.
      PauseUntil(std::min(clock_.Now() + kLockBackoffMax, until));
      return true;
    }
    if (!changed.value()) continue;
    if (watch.rows().empty()) {
      PauseUntil(std::min(clock_.Now() + prng_.Between(Duration(0), kLockJitter), hurry_at_));
      return true;
    }
    NoteHolder(watch.rows().begin()->second.value);
  }
  return false;
}

bool LockTurn::HasListener() const {
  MutexLock lock(&line_.mutex);
  return std::any_of(line_.queue.begin(), line_.queue.end(),
                     [](const LockTurn* waiter) { return waiter->options_.on_wait != nullptr; });
}

void LockTurn::NoteHolder(const std::string& value) {
  TellHolder(value);
  MutexLock lock(&line_.mutex);
  if (is_front_ || line_.queue.empty()) line_.holder = value;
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
