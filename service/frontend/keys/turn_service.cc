#include "service/frontend/keys/turn_service.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <expected>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "quorum/v1/turn.pb.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/key_topic.h"
#include "service/frontend/keys/write/turns.h"
#include "service/frontend/keys/write/txn.h"
#include "service/frontend/keys/write/txn_flow.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/routed_call.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

using ServedWait = ServedCall<v1::AwaitTurnRequest, v1::AwaitTurnResponse>;

// The leader does not learn of a caller that cancels at a forwarding node, so waits are short.
constexpr Duration kTurnWaitMax = std::chrono::seconds(2);
// A shorter wait could end before it has found the leader, which would look like an outage.
constexpr Duration kTurnWaitMin = std::chrono::milliseconds(1);
// Most waits last until their timeout, so a slow network must not make the leader look silent.
constexpr Duration kTurnHopSlack = std::chrono::milliseconds(400);
// A node allows one waiter for each so many bytes of --memory-max. Waiters are not charged to that
// budget, so that they never crowd out a renewal.
constexpr size_t kBytesPerWaiter = 16 << 10;

class RoutedWait final : public RoutedCall {
 public:
  RoutedWait(TxnParts& shared, const CallOptions& options, PartitionId id, MonoTime since,
             const ServedWait& call)
      : RoutedCall(shared.tables.parts(), options,
                   {/*may_wait=*/!options.forwarded, MayRepeat<v1::AwaitTurnRequest>(),
                    /*any_replica=*/false, ChannelUse::kTails}),
        turns_(*shared.turns),
        lock_{call.request.topic(), id, KeyIn(call.request)},
        since_(since),
        wait_end_(std::min(options.deadline, parts_.clock.Now() + kTurnWaitMax)),
        call_(call) {}

 private:
  std::expected<FoundPartition, CallError> Find() const override {
    return FindToAppend(parts_, options(), lock_.topic, lock_.partition.index,
                        lock_.partition.topic);
  }

  void TryHere() override {
    if (parts_.shutting_down.load()) return Refuse(NodeShuttingDown());
    if (parts_.hints.Find(lock_.partition).leader == parts_.self.self) return Join();
    PostOrRefuse(shard::DescribeCall{lock_.partition, Then(&RoutedWait::OnDescribed)});
  }

  void OnDescribed(const shard::PartitionDescription& own) {
    if (own.leads_since.has_value()) return Join();
    Note(own.hint);
    Fail(NotLeader(parts_, own.hint), AttemptResult::kElsewhere);
  }

  void Join() {
    turns_.Wait(lock_, since_, wait_end_, {options().cancelled, Then(&RoutedWait::OnWaited)});
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    v1::AwaitTurnRequest request = call_.request;
    request.set_partition(lock_.partition.index);
    request.set_topic_id(lock_.partition.topic.value());
    EncodeDuration(parts_.clock.Now() - since_, request.mutable_waited());
    const Duration timeout = MarkForwarded(parts_, wait_end_, &request) + kTurnHopSlack;
    CallUnary<v1::AwaitTurnResponse>(
        *channel, PrincipalOf(options().caller.get()), request, timeout,
        UntilReplaced(Then(&RoutedWait::OnForwarded), LeaderReplaced(), v1::AwaitTurnResponse()));
  }

  // A deposed leader ends its waits itself. With the other rules, each wait would count as overdue,
  // and make this node ask the replicas for a successor.
  GiveUp GiveUpRule() const override { return GiveUp::kIfReplacedAndSuspected; }

  void OnForwarded(const grpc::Status& status, const v1::AwaitTurnResponse& response) {
    OnWaited(status, response.called());
  }

  void OnWaited(const grpc::Status& status, bool called) {
    status_ = status;
    call_.response->set_called(called);
    if (status.ok()) return Ended(AttemptResult::kDone);
    // After THROTTLED the caller acquires without the queue, so it must see that.
    const google::rpc::Status error = RpcStatusOf(status);
    Ended(ResultOf(error, ErrorInfoOf(error).has_value()));
  }

  void Answer() override { call_.Finish(status_); }
  void Refuse(const CallError& error) override { call_.Fail(error); }

  Turns& turns_;
  const Turns::Lock lock_;
  const MonoTime since_;
  const MonoTime wait_end_;
  const ServedWait call_;
};

CallError NodeFullOfWaiters(size_t limit) {
  return Throttled(
             ThrottleCause::kNodeWaiters,
             absl::StrCat("this node has ", limit,
                          " waiters for locks: acquire without `turn`, or raise --memory-max"))
      .With("limit", absl::StrCat(limit));
}

void ServeAwaitTurn(TxnParts& shared,
                    const ClientCall<v1::AwaitTurnRequest, v1::AwaitTurnResponse>& call) {
  if (const char* fault = FindWrittenKeyFault(KeyIn(call.request))) {
    return call.Fail(InvalidField("key", fault));
  }
  const std::optional<Duration> waited = DecodeDuration(call.request.waited());
  if (!waited.has_value()) {
    return call.Fail(InvalidField("waited", "must be a duration of at least 0s"));
  }
  const ServedWait& served = call;
  const auto wait = [&shared, served,
                     since = call.parts.clock.Now() - *waited](const KeyTopic& topic) {
    const auto found = topic.PlaceOf(KeyIn(served.request));
    if (!found) return served.Fail(found.error());
    const auto& partition = *found;
    if (!partition.leases_keys) {
      return served.Fail(InvalidField(
          "topic", absl::StrCat("locks need a topic with key.leases=true: ", kCreateLeaseTopic)));
    }
    if (topic.options.deadline < topic.parts.clock.Now() + kTurnWaitMin) {
      return served.Finish(grpc::Status::OK);
    }
    std::make_shared<RoutedWait>(shared, topic.options, partition.id, since, served)->Start();
  };
  FindKeyTopic(call.parts, call.options, TopicAskedBy(call.request), wait,
               [served](const CallError& error) { served.Fail(error); });
}

}  // namespace

TurnService::TurnService(KeyService& keys)
    : ClientService("quorum.v1.TurnService", keys.writes().tables.parts()) {
  const size_t limit =
      std::max(parts_.limits.turn_waiters_min, parts_.limits.memory_max / kBytesPerWaiter);
  // A call may be destroyed after this service.
  const auto open = std::make_shared<std::atomic<size_t>>(0);
  const auto serve = [&writes = keys.writes(), limit, open](const auto& call) {
    const bool has_room = ++*open <= limit;
    call.context.Keep(std::shared_ptr<void>(nullptr, [open](void* /*nothing*/) { --*open; }));
    if (!has_room && !Planted(Plant::kWaitersOfNodeUnbounded))
      return call.Fail(NodeFullOfWaiters(limit));
    ServeAwaitTurn(writes, call);
  };
  AddCall<v1::AwaitTurnRequest, v1::AwaitTurnResponse>("AwaitTurn", serve);
}

}  // namespace quorum::frontend
