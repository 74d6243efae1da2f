#include "tests/sim/clients/lockers.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "quorum/v1/turn.pb.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/clients/key_watcher.h"

namespace quorum::sim {
namespace {

constexpr char kLockKey[] = "lock/0";
// Longer than a turn, and than the leader keeps a waiter.
constexpr Duration kLongerThanAWait = std::chrono::seconds(3);

// The seed's memory is too small for a table.
bool RulesOutLocks(const grpc::Status& status) {
  return HasReason(RpcStatusOf(status), v1::ERROR_REASON_QUOTA_EXCEEDED);
}

}  // namespace

Lockers::Lockers(World* world, KeyOracle* oracle, size_t nodes, Prng prng)
    : world_(*world),
      oracle_(*oracle),
      nodes_(nodes),
      prng_(prng),
      lockers_(static_cast<size_t>(world->options.keys.lockers)) {
  for (size_t i = 0; i < lockers_.size(); ++i) {
    if (i > 0 && prng_.Chance(500'000))
      lockers_[i].kind = prng_.Chance(700'000) ? Kind::kLies : Kind::kPolls;
    Begin(&lockers_[i]);
  }
}

const controller::Topic* Lockers::LockTopic() const {
  const controller::Topic* topic = OldestKeyTopic(world_);
  return topic != nullptr && topic->policy.leases_keys ? topic : nullptr;
}

void Lockers::Later(Duration pause_max, std::function<void()> step) {
  world_.queue.After(prng_.Between(pause_max / 10, pause_max), [this, step = std::move(step)] {
    if (!stopped_) step();
  });
}

template <typename Response, typename Request, typename Done>
void Lockers::Call(const Request& request, Done done) {
  ++calls_;
  const NodeId node(static_cast<int32_t>(1 + prng_.Below(nodes_)));
  world_.tracer.Note(node, TextOf(request));
  const std::shared_ptr<SimChannel> channel = world_.calls.Dial(node);
  CallUnary<Response>(
      *channel, "", request, kLongerThanAWait + 8 * (election_ + world_.options.disk.slow_max),
      [this, node, done](const grpc::Status& status, const Response& response) {
        --calls_;
        world_.tracer.Note(node, absl::StrCat(response.GetTypeName(), " ", status.error_message()));
        if (status.error_code() == grpc::StatusCode::INVALID_ARGUMENT && recoveries_ == 0) {
          world_.failure.Report("lock", "a valid request is refused: ", status.error_message());
        }
        done(status, response);
      });
  if (Misbehaves()) Later(4 * election_, [channel] { channel->Reset(); });
}

void Lockers::Write(const KeyOracle::Txn& txn, std::function<void(const grpc::Status&)> done) {
  oracle_.OnSent(txn);
  Call<v1::TxnResponse>(txn.request,
                        [this, txn, done = std::move(done), recoveries = recoveries_](
                            const grpc::Status& status, const v1::TxnResponse& response) {
                          if (recoveries == recoveries_) oracle_.OnAnswer(txn, status, response);
                          done(status);
                        });
}

void Lockers::Begin(Locker* locker) {
  if (locker->is_served) return;
  Later(prng_.Chance(500'000) ? 4 * election_ : election_ / 10, [this, locker] {
    locker->waits_since = world_.queue.now();
    Acquire(locker, locker->kind == Kind::kPolls ? v1::TURN_UNSPECIFIED : v1::TURN_YIELD);
  });
}

void Lockers::Acquire(Locker* locker, v1::Turn turn) {
  const controller::Topic* topic = LockTopic();
  if (topic == nullptr) return Begin(locker);
  const PartitionId partition{
      topic->id, PartitionOfKey(topic->policy.partitioner, kLockKey, topic->partition_count)};
  KeyOracle::Txn txn{partition, {}, oracle_.Acknowledged(partition), world_.queue.now()};
  txn.request.set_topic(topic->name);
  txn.request.set_topic_id(topic->id.value());
  txn.request.set_turn(turn);
  v1::TxnRequest::Condition& absent = *txn.request.add_conditions();
  absent.set_key(kLockKey);
  absent.set_if_absent(true);
  if (locker->kind == Kind::kLies || Misbehaves()) {
    v1::TxnRequest::Condition& never = *txn.request.add_conditions();
    never.set_key(kLockKey);
    never.set_if_value("no holder has this value");
  }
  v1::TxnRequest::Put& put = *txn.request.add_puts();
  put.set_key(kLockKey);
  put.set_value(absl::StrCat("unique lock ", ++values_));
  EncodeDuration(world_.options.keys.ttl_max, put.mutable_ttl());
  Write(txn, [this, locker, turn, txn](const grpc::Status& status) {
    if (!status.ok()) return OnRefused(locker, turn, status);
    if (turn == v1::TURN_TAKE) world_.statistics.Add(Counter::kLockTurnsTaken);
    Hold(locker, txn);
  });
}

void Lockers::OnRefused(Locker* locker, v1::Turn turn, const grpc::Status& status) {
  if (RulesOutLocks(status)) {
    locker->is_served = healed_;
    return Begin(locker);
  }
  const bool is_taken = HasReason(RpcStatusOf(status), v1::ERROR_REASON_CONDITION_FAILED);
  if (is_taken && turn != v1::TURN_UNSPECIFIED) return Await(locker);
  Later(2 * election_, [this, locker, turn] { Acquire(locker, turn); });
}

void Lockers::Hold(Locker* locker, const KeyOracle::Txn& acquire) {
  locker->is_served = healed_;
  if (Misbehaves()) return Begin(locker);
  Later(election_, [this, locker, acquire] {
    KeyOracle::Txn txn{
        acquire.partition, {}, oracle_.Acknowledged(acquire.partition), world_.queue.now()};
    txn.request.set_topic(acquire.request.topic());
    txn.request.set_topic_id(acquire.request.topic_id());
    v1::TxnRequest::Condition& own = *txn.request.add_conditions();
    own.set_key(kLockKey);
    own.set_if_value(acquire.request.puts(0).value());
    txn.request.add_deletes()->set_key(kLockKey);
    Write(txn, [this, locker](const grpc::Status& /*status*/) { Begin(locker); });
  });
}

void Lockers::Await(Locker* locker) {
  const controller::Topic* topic = LockTopic();
  if (topic == nullptr || stopped_) return Begin(locker);
  v1::AwaitTurnRequest request;
  request.set_topic(topic->name);
  request.set_topic_id(topic->id.value());
  request.set_key(kLockKey);
  const Duration lie = std::chrono::hours(locker->kind == Kind::kLies ? 1'000'000 : 0);
  EncodeDuration(world_.queue.now() - locker->waits_since + lie, request.mutable_waited());
  Call<v1::AwaitTurnResponse>(
      request, [this, locker](const grpc::Status& status, const v1::AwaitTurnResponse& response) {
        if (status.ok()) return response.called() ? OnCalled(locker) : Await(locker);
        const bool polls =
            status.error_code() == grpc::StatusCode::UNIMPLEMENTED || RulesOutLocks(status);
        Later(election_, [this, locker, polls] {
          if (polls) return Acquire(locker, v1::TURN_UNSPECIFIED);
          Await(locker);
        });
      });
}

void Lockers::OnCalled(Locker* locker) {
  if (Misbehaves()) return Later(kLongerThanAWait, [this, locker] { Begin(locker); });
  Later(Misbehaves() ? kLongerThanAWait : election_ / 50,
        [this, locker] { Acquire(locker, v1::TURN_TAKE); });
}

std::string Lockers::WhoStillWaits() const {
  const auto waits = [](const Locker& one) { return one.kind != Kind::kLies && !one.is_served; };
  const auto found = std::find_if(lockers_.begin(), lockers_.end(), waits);
  if (found == lockers_.end() || LockTopic() == nullptr) return "";
  return absl::StrCat("locker ", found - lockers_.begin(), " has not had the lock");
}

}  // namespace quorum::sim
