#include "tests/sim/world/routed_appends.h"

#include <algorithm>
#include <utility>

namespace quorum::sim {
namespace {

using transport::AttemptResult;
using transport::CallRoute;

// How often there is no connection to the node that should get the append.
constexpr uint64_t kNotSentPpm = 50'000;

shard::AppendResult ResultWithout(shard::AppendResult::Outcome outcome, raft::RaftError error) {
  shard::AppendResult result;
  result.outcome = outcome;
  result.error = error;
  return result;
}

// The proof that the answer of a shard gives, as a real node reads it.
AttemptResult ProofOf(const shard::AppendResult& result) {
  switch (result.outcome) {
    case shard::AppendResult::Outcome::kCommitted:
      return AttemptResult::kDone;
    case shard::AppendResult::Outcome::kUnknown:
      return AttemptResult::kUnknown;
    case shard::AppendResult::Outcome::kRefused:
      break;
  }
  const bool elsewhere = result.refusal == shard::AppendRefusal::kNone &&
                         (result.error == raft::RaftError::kNotLeaderOrFollower ||
                          result.error == raft::RaftError::kUnknownTopicOrPartition ||
                          result.error == raft::RaftError::kBrokerNotAvailable);
  return elsewhere ? AttemptResult::kElsewhere : AttemptResult::kRefused;
}

}  // namespace

void RoutedAppends::Send(SimNode& entry, shard::AppendCall call, Duration timeout, Done done) {
  std::vector<NodeId> replicas;
  const auto& partitions = world_.catalog.partitions();
  const auto fact = partitions.find(call.partition);
  if (fact != partitions.end()) {
    for (const ReplicaKey& voter : fact->second.voters) replicas.push_back(voter.id);
  }
  const MonoTime deadline = MonoTime(world_.queue.now()) + timeout;
  transport::RouteRules rules;
  rules.self = entry.id();
  const FlowPointer flow = std::make_shared<Flow>(
      Flow{&entry, entry.life(), std::move(call), deadline,
           CallRoute(rules, std::move(replicas), deadline), std::move(done)});
  Follow(flow, flow->route.Begin(Hint(*flow), MonoTime(world_.queue.now())));
}

bool RoutedAppends::IsOver(const Flow& flow) const {
  return !flow.entry->up() || flow.entry->life() != flow.life;
}

std::optional<NodeId> RoutedAppends::Hint(const Flow& flow) const {
  const auto found = hints_.find({flow.entry->id(), flow.call.partition});
  if (found == hints_.end()) return std::nullopt;
  return found->second;
}

void RoutedAppends::Follow(const FlowPointer& flow, const CallRoute::Next& next) {
  switch (next.step) {
    case CallRoute::Step::kHere:
      Execute(flow, *flow->entry);
      return;
    case CallRoute::Step::kForward:
      Forward(flow, *nodes_[static_cast<size_t>(next.target.value() - 1)]);
      return;
    case CallRoute::Step::kWait:
      world_.queue.After(next.wait, [this, flow] {
        if (IsOver(*flow)) return;
        Follow(flow, flow->route.Begin(Hint(*flow), MonoTime(world_.queue.now())));
      });
      return;
    case CallRoute::Step::kAnswer:
      flow->done(flow->result);
      return;
    case CallRoute::Step::kGiveUp:
      flow->done(ResultWithout(shard::AppendResult::Outcome::kRefused,
                               raft::RaftError::kNotLeaderOrFollower));
      return;
  }
}

void RoutedAppends::Execute(const FlowPointer& flow, SimNode& node) {
  const MonoTime now(world_.queue.now());
  shard::AppendCall call = flow->call;
  call.deadline = node.clock().Now() + std::max(flow->deadline - now, Duration(1));
  const bool forwarded = &node != flow->entry;
  call.done = [this, flow, forwarded, attempt = flow->attempt](const shard::AppendResult& result) {
    if (!forwarded) return End(flow, attempt, result);
    const NetworkOptions& network = world_.options.network;
    if (prng_.Chance(network.answer_loss_ppm)) return;
    world_.queue.After(prng_.Between(network.delay_min, network.delay_max),
                       [this, flow, attempt, result] { End(flow, attempt, result); });
  };
  if (node.Post(flow->call.partition, std::move(call))) return;
  End(flow, flow->attempt,
      ResultWithout(shard::AppendResult::Outcome::kRefused, raft::RaftError::kThrottled));
}

void RoutedAppends::Forward(const FlowPointer& flow, SimNode& target) {
  world_.statistics.Add(Counter::kAppendsForwarded);
  const int attempt = flow->attempt;
  const MonoTime now(world_.queue.now());
  // If the request or its answer is lost, nobody knows whether the append was executed.
  world_.queue.After(std::max(flow->deadline - now, Duration(1)), [this, flow, attempt] {
    End(flow, attempt,
        ResultWithout(shard::AppendResult::Outcome::kUnknown, raft::RaftError::kNone));
  });
  const NetworkOptions& network = world_.options.network;
  const bool lost = prng_.Chance(network.request_loss_ppm);
  const bool unsent = prng_.Chance(kNotSentPpm);
  world_.queue.After(prng_.Between(network.delay_min, network.delay_max),
                     [this, flow, attempt, lost, unsent, &target] {
                       if (IsOver(*flow) || flow->attempt != attempt) return;
                       if (unsent || !target.up()) {
                         After(flow, AttemptResult::kNotSent);
                       } else if (!lost) {
                         Execute(flow, target);
                       }
                     });
}

void RoutedAppends::End(const FlowPointer& flow, int attempt, const shard::AppendResult& result) {
  if (IsOver(*flow) || flow->attempt != attempt) return;
  if (result.hint.leader.has_value()) {
    hints_[{flow->entry->id(), flow->call.partition}] = result.hint.leader->id;
  }
  flow->result = result;
  After(flow, ProofOf(result));
}

void RoutedAppends::After(const FlowPointer& flow, AttemptResult result) {
  ++flow->attempt;
  Follow(flow, flow->route.After(result, Hint(*flow), MonoTime(world_.queue.now())));
}

}  // namespace quorum::sim
