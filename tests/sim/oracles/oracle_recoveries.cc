// I28, and the promise of a recovery plan: a partition that is recovered from a lost majority.
//
// A recovery gives up committed records on purpose. So the log of its base takes the place of the
// committed log, and all other invariants hold for that history from then on.
//
// A replica that the recovery has left behind holds another history, and may even continue it with
// an old majority. The oracle does not follow that log. It only demands that the log never changes
// in the new generation, until an operator discards it.

#include <algorithm>
#include <cstddef>
#include <utility>
#include <variant>

#include "base/generation.h"
#include "base/overloaded.h"
#include "tests/sim/oracles/oracle.h"

namespace quorum::sim {
namespace {

enum class Effect { kNone, kExtendsLog, kChangesLog, kDiscardsLog };

Effect EffectOf(const storage::Write& write) {
  return std::visit(Overloaded{
                        [](const storage::AppendBatch&) { return Effect::kExtendsLog; },
                        [](const storage::ReplaceLog& replace) {
                          return replace.start.state == nullptr ? Effect::kDiscardsLog
                                                                : Effect::kExtendsLog;
                        },
                        [](const storage::TruncateLog&) { return Effect::kChangesLog; },
                        [](const storage::TrimLog&) { return Effect::kChangesLog; },
                        [](const storage::PutPoint&) { return Effect::kChangesLog; },
                        [](const storage::BuryReplica&) { return Effect::kDiscardsLog; },
                        [](const auto&) { return Effect::kNone; },
                    },
                    write);
}

}  // namespace

Offset Oracle::OnRecovered(const PlannedRecovery& planned, const storage::MemoryImage& image) {
  statistics_.Add(Counter::kRecoveries);
  PartitionView& view = partitions_.at(planned.partition);
  // Nobody can keep two recoveries apart if no survivor has heard of the first one
  // (docs/guarantees.md).
  if (GenerationOf(planned.epoch) <= GenerationOf(view.recovered_in))
    failure_.Abandon(Counter::kRepeatedGenerations);
  const ReplicaLog& base = view.replicas[planned.base].durable;
  Reload(planned.base, image);
  const size_t kept = CountAgreed(view.committed, base);
  const Offset kept_end = kept == 0 ? base.origin().offset : base[kept - 1].next_offset();
  if (kept_end < planned.committed) {
    failure_.Report("recovery", ToText(planned.partition), " loses the committed records from ",
                    kept_end.value(), "; the plan says from ", planned.committed.value());
  }
  if (kept < view.committed.size()) statistics_.Add(Counter::kRecoveriesWithLoss);
  view.committed = base;
  view.committed_in.resize(kept);
  view.committed_in.resize(base.size(), planned.epoch);
  view.recovered_in = planned.epoch;
  for (auto& [key, replica] : view.replicas) {
    const bool follows =
        std::any_of(planned.others.begin(), planned.others.end(),
                    [&key = key](const Survivor& other) { return other.key == key; });
    if (key != planned.base && !follows && replica.submitted.size() > 0) replica.LeaveBehind();
  }
  return kept_end;
}

bool Oracle::IsLeftBehind(const ReplicaKey& key, PartitionId partition) const {
  const auto view = partitions_.find(partition);
  if (view == partitions_.end()) return false;
  const auto replica = view->second.replicas.find(key);
  return replica != view->second.replicas.end() && replica->second.left_behind;
}

bool Oracle::IsBeforeRecovery(PartitionId partition, Epoch epoch) const {
  const auto view = partitions_.find(partition);
  return view != partitions_.end() && IsLaterGeneration(epoch, view->second.recovered_in);
}

storage::WriteSet Oracle::WithoutLeftBehind(const ReplicaKey& key, storage::WriteSet set) {
  std::vector<storage::Write> watched;
  for (storage::Write& write : set.writes) {
    if (IsWatched(key, write)) watched.push_back(std::move(write));
  }
  set.writes = std::move(watched);
  return set;
}

bool Oracle::IsWatched(const ReplicaKey& key, const storage::Write& write) {
  const Effect effect = EffectOf(write);
  if (effect == Effect::kNone) return true;
  const PartitionId partition = PartitionOf(write);
  const auto view = partitions_.find(partition);
  if (view == partitions_.end() || view->second.recovered_in == Epoch(0)) return true;
  ReplicaView& replica = view->second.replicas[key];
  if (effect == Effect::kDiscardsLog) {
    if (std::exchange(replica.left_behind, false)) statistics_.Add(Counter::kLeftLogsDiscarded);
    replica.superseded_end.reset();
    return true;
  }
  if (replica.left_behind) return false;
  // A replica without a log has met an old majority first.
  const auto* append = std::get_if<storage::AppendBatch>(&write);
  const raft::Replica* running = find_replica_(key.id, partition);
  const bool strays = effect == Effect::kExtendsLog && running != nullptr &&
                      IsBeforeRecovery(partition, running->election().epoch) &&
                      (append != nullptr || std::get<storage::ReplaceLog>(write).start.point() !=
                                                view->second.committed.origin());
  if (strays) replica.LeaveBehind();
  return !strays;
}

void Oracle::CheckLeftBehind(const ProcessId& process, PartitionId partition,
                             const raft::Replica& replica) {
  if (IsBeforeRecovery(partition, replica.election().epoch)) return;
  ReplicaView& view = partitions_[partition].replicas[process.key];
  std::optional<OffsetAndEpoch>& end = view.superseded_end;
  if (!end.has_value()) {
    statistics_.Add(Counter::kSuperseded);
    end = replica.log().EndPoint();
  }
  if (replica.quarantine().has_value() && (replica.log().EndPoint() == *end || view.damaged))
    return;
  failure_.Report("I28", ToText(partition), " ", ToText(process.key),
                  " goes on in a generation that was made without it");
}

}  // namespace quorum::sim
