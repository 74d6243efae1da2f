#include "tests/sim/world/lead_calls.h"

#include <utility>

namespace quorum::sim {

SimNode* AnyLeaderOf(const std::vector<std::unique_ptr<SimNode>>& nodes, PartitionId partition,
                     Prng& prng) {
  std::vector<SimNode*> leaders;
  for (const auto& node : nodes) {
    const raft::Replica* replica = node->Find(partition);
    if (replica != nullptr && replica->role() == raft::RoleKind::kLeader) {
      leaders.push_back(node.get());
    }
  }
  return leaders.empty() ? nullptr : leaders[prng.Below(leaders.size())];
}

Duration LeadCalls::DrawDelay() {
  return prng_.Between(world_.options.network.delay_min, world_.options.network.delay_max);
}

void LeadCalls::Send(const SimNode& from, LeadPlace place, std::optional<GrantWish> wish,
                     WorldTime deadline, Done done) {
  const auto flow = std::make_shared<Flow>(
      Flow{&from, from.life(), std::move(place), wish, deadline, std::move(done)});
  world_.queue.At(deadline, [this, flow] {
    if (flow->done) End(flow, BindingReport{BindingReport::Outcome::kUnknown, std::nullopt, {}});
  });
  Try(flow);
}

void LeadCalls::Try(const FlowPointer& flow) {
  if (!flow->done || flow->from->life() != flow->life) return;
  SimNode* leader = AnyLeaderOf(nodes_, flow->place.first, prng_);
  if (leader == nullptr || world_.network.IsCut(flow->from->id(), leader->id())) {
    return world_.queue.After(world_.options.raft.election_timeout / 4,
                              [this, flow] { Try(flow); });
  }
  if (!healed_ && prng_.Chance(world_.options.network.request_loss_ppm)) return Lose(*flow);
  const LeadOptions& options = world_.options.lead;
  const bool late = !healed_ && flow->wish.has_value() && prng_.Chance(options.late_bind_ppm);
  const Duration delay =
      late ? prng_.Between(Duration::zero(), 2 * options.settings.timeout) : DrawDelay();
  if (late) FailsAt(world_.queue.now() + delay);
  // The timeout of a call is relative, so the receiver cannot see how late it is.
  world_.queue.After(delay, [this, flow, leader, timeout = flow->deadline - world_.queue.now()] {
    Execute(flow, *leader, timeout);
  });
}

void LeadCalls::Execute(const FlowPointer& flow, SimNode& node, Duration timeout) {
  if (!node.up()) return Try(flow);
  if (!flow->done) FailsAt(world_.queue.now());
  const auto& [partition, name] = flow->place;
  const MonoTime deadline = node.clock().Now() + timeout;
  const OpenCalls::Then<shard::BindingResult> then = [this, flow, &node](const auto* result) {
    OnAnswer(flow, node, result);
  };
  if (flow->wish.has_value()) {
    open_.Post(node, shard::BindIfCall{partition, name, *flow->wish, deadline, nullptr}, then);
  } else {
    open_.Post(node, shard::WhoIsBoundCall{partition, name, deadline, nullptr}, then);
  }
}

void LeadCalls::OnAnswer(const FlowPointer& flow, const SimNode& node,
                         const shard::BindingResult* result) {
  if (result == nullptr) return Lose(*flow);
  const BindingReport::Outcome outcome = result->report.outcome;
  if (outcome == BindingReport::Outcome::kBound) {
    oracle_.OnBound(flow->place, *flow->wish, result->report.holder.value().grant.value());
    if (!flow->done) world_.statistics.Add(Counter::kLateBindings);
  } else if (outcome == BindingReport::Outcome::kFound && flow->wish.has_value()) {
    world_.statistics.Add(Counter::kBindingsOutrun);
  }
  if (world_.network.IsCut(node.id(), flow->from->id())) return Lose(*flow);
  if (!healed_ && prng_.Chance(world_.options.network.answer_loss_ppm)) return Lose(*flow);
  world_.queue.After(DrawDelay(), [this, flow, report = result->report] { End(flow, report); });
}

void LeadCalls::End(const FlowPointer& flow, const BindingReport& report) {
  if (!flow->done) return;
  if (report.outcome == BindingReport::Outcome::kRefused ||
      report.outcome == BindingReport::Outcome::kUnknown) {
    FailsAt(world_.queue.now());
  }
  std::exchange(flow->done, nullptr)(report);
}

}  // namespace quorum::sim
