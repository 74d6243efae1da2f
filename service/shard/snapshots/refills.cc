#include "service/shard/snapshots/refills.h"

#include <optional>

namespace quorum::shard {

RefillVerdict Refills::Judge(const HostedReplica* hosted) const {
  if (hosted == nullptr) return RefillVerdict::kUnknownPartition;
  if (!hosted->replica.quarantine().has_value()) return RefillVerdict::kNotQuarantined;
  if (hosted->election_damaged) return RefillVerdict::kElectionDamaged;
  const bool alone = raft::Acquaintances(hosted->replica.state(), std::nullopt).empty();
  return alone ? RefillVerdict::kNoPeer : RefillVerdict::kBegun;
}

void Refills::OnCall(const RefillCall& call) {
  const RefillVerdict verdict = Judge(replicas_.Find(call.partition));
  if (verdict != RefillVerdict::kBegun) return call.done(verdict);
  // A question to a dead peer takes one timeout, and another peer must get its turn afterwards.
  constexpr int kPatienceTimeouts = 3;
  Asking& asking = asking_[call.partition];
  asking.next = context_.now;
  asking.demands.push_back(
      Demand{context_.now + kPatienceTimeouts * context_.config.raft.fetch_timeout, call.done});
  agenda_.LookNow(call.partition);
}

void Refills::Look(const HostedReplica& hosted, Steps& steps) {
  const RefillVerdict verdict = Judge(&hosted);
  if (verdict != RefillVerdict::kBegun) return End(hosted.id, verdict);
  Asking& asking = asking_[hosted.id];
  std::deque<Demand>& demands = asking.demands;
  const raft::State& state = hosted.replica.state();
  while (!demands.empty() && (demands.front().deadline <= context_.now || context_.shutting_down)) {
    // The answer to a question in flight may still begin the refill.
    if (state.fetch.outstanding != 0) {
      return agenda_.LookAt(hosted.id, context_.now + state.config.retry_backoff);
    }
    demands.front().done(state.end_unknown ? RefillVerdict::kEndUnknown : RefillVerdict::kNoSource);
    demands.pop_front();
  }
  // A superseded log may hold the last copy of acknowledged records, even if it is damaged.
  const bool by_itself = !hosted.damage.empty() && !hosted.replica.election().superseded;
  if (context_.shutting_down || (!by_itself && demands.empty())) return;
  if (asking.next <= context_.now) {
    const raft::Config& config = context_.config.raft;
    const Duration pause = demands.empty() ? context_.config.snapshots.retry : config.retry_backoff;
    asking.next = RoundUp(context_.now + pause, config.timer_grid);
    steps.Add({hosted.id, raft::RefillWanted{!demands.empty()}});
  }
  agenda_.LookAt(hosted.id, asking.next);
}

void Refills::Forget(const HostedReplica& hosted) {
  const bool begins = hosted.refill_with.has_value();
  End(hosted.id, begins ? RefillVerdict::kBegun : RefillVerdict::kUnknownPartition);
}

void Refills::End(PartitionId partition, RefillVerdict verdict) {
  const auto asking = asking_.extract(partition);
  if (asking.empty()) return;
  for (const Demand& demand : asking.mapped().demands) demand.done(verdict);
}

}  // namespace quorum::shard
