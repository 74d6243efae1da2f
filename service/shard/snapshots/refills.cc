#include "service/shard/snapshots/refills.h"

#include <optional>

#include "service/base/format_level.h"

namespace quorum::shard {

RefillVerdict Refills::Judge(const HostedReplica* hosted) const {
  if (hosted == nullptr) return RefillVerdict::kUnknownPartition;
  if (!hosted->replica.quarantine().has_value()) return RefillVerdict::kNotQuarantined;
  if (hosted->election_damaged) return RefillVerdict::kElectionDamaged;
  if (writer_.format_level() < kLevelOfPoints) return RefillVerdict::kLevelTooLow;
  const bool alone = raft::Acquaintances(hosted->replica.state(), std::nullopt).empty();
  return alone ? RefillVerdict::kNoPeer : RefillVerdict::kBegun;
}

void Refills::OnCall(const RefillCall& call) {
  const RefillVerdict verdict = Judge(replicas_.Find(call.partition));
  if (verdict == RefillVerdict::kBegun) {
    asking_[call.partition] = Asking{context_.now, true};
    agenda_.LookNow(call.partition);
  }
  call.done(verdict);
}

void Refills::Look(const HostedReplica& hosted, Steps& steps) {
  if (context_.shutting_down || Judge(&hosted) != RefillVerdict::kBegun) return;
  Asking& asking = asking_[hosted.id];
  // A superseded log may hold the last copy of acknowledged records, even if it is damaged.
  const bool by_itself = !hosted.damage.empty() && !hosted.replica.election().superseded;
  if (!by_itself && !asking.demanded) return;
  if (asking.next <= context_.now) {
    asking.next =
        RoundUp(context_.now + context_.config.snapshots.retry, context_.config.raft.timer_grid);
    steps.Add({hosted.id, raft::RefillWanted{asking.demanded}});
  }
  agenda_.LookAt(hosted.id, asking.next);
}

}  // namespace quorum::shard
