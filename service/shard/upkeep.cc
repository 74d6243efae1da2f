// Lets the parts that move the starts of logs, or change voters, look at the replicas on the agenda
// (agenda.h).

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "service/shard/router.h"
#include "service/shard/snapshots/lag_budget.h"
#include "service/shard/snapshots/retention.h"

namespace quorum::shard {

namespace {

// The replicas that this one may ask for its leader, and believes. A lost directory is not among
// them, because it may lead an old majority after a recovery.
raft::DiscoveryPeers KnownPeers(const HostedReplica& hosted, const ReplicaKey& self) {
  std::vector<ReplicaKey> peers = hosted.found_peers;
  if (!hosted.plan.has_value()) return raft::DiscoveryPeers{std::move(peers)};
  const std::vector<ReplicaKey>& lost = hosted.plan->unfit;
  for (const auto* list : {&hosted.plan->assignment, &hosted.plan->leaving}) {
    std::copy_if(list->begin(), list->end(), std::back_inserter(peers), [&](const ReplicaKey& key) {
      return key != self && std::find(lost.begin(), lost.end(), key) == lost.end();
    });
  }
  return raft::DiscoveryPeers{std::move(peers)};
}

}  // namespace

void Router::OnPlan(PlanCall call) {
  HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr || hosted->plan == call.plan) return;
  const Offset known = hosted->plan.has_value() ? hosted->plan->version : Offset(0);
  if (call.plan.version < known) return;
  if (call.plan.version > known) plans_.Forget(hosted->id);
  hosted->plan = std::move(call.plan);
  Step(*hosted, KnownPeers(*hosted, context_.config.self));
}

void Router::OnDiscovery(DiscoveryCall call) {
  HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr) return;
  // The plan of `__metadata` comes from its own log. After a long absence it may name none of the
  // present voters, so the nodes that the search has found must stay.
  if (hosted->id == kMetadataPartition) {
    hosted->found_peers = std::move(call.peers);
  } else if (!hosted->plan.has_value()) {
    Step(*hosted, raft::DiscoveryPeers{std::move(call.peers)});
    return;
  }
  Step(*hosted, KnownPeers(*hosted, context_.config.self));
}

void Router::OnPolicy(const PolicyCall& call) {
  HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr) return;
  // A replica has no policy after a restart. So what it had deleted before is erased now, too.
  const bool sooner = call.policy.compaction_lag_ms.value_or(INT64_MAX) <
                      hosted->policy.compaction_lag_ms.value_or(INT64_MAX);
  SetPolicy(*hosted, call.policy, sooner);
  hosted->knows_policy = call.is_known;
  hosted->fold_below = call.fold_below;
  PlanUpkeep(*hosted);
}

void Router::OnCompact(const CompactCall& call) {
  HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr || !Leads(hosted->replica)) return;
  hosted->fold_below = std::max(hosted->fold_below, call.below);
  PlanUpkeep(*hosted);
}

void Router::SetPolicy(HostedReplica& hosted, const CleanupPolicy& policy, bool erase_now) {
  hosted.policy = policy;
  storage::ErasureRule rule{hosted.id, std::nullopt, erase_now};
  if (const auto shares = LagBudgetOf(policy, context_.config.snapshots))
    rule.wait = shares->erasure;
  context_.seams.writer.SetErasure(rule);
}

void Router::OnCatalogView(const CatalogViewCall& call) {
  context_.settings_fresh_until = std::max(context_.settings_fresh_until, call.fresh_until);
  writer_.RaiseFormatLevel(call.format_level);
  if (call.format_level <= catalog_level_) return;
  catalog_level_ = call.format_level;
  for (auto& [id, hosted] : replicas_) {
    log_.NoteVoterRows(hosted);
    PlanUpkeep(hosted);
  }
}

void Router::PlanUpkeep(const HostedReplica& hosted) {
  if (hosted.points().Newest() != nullptr || NeedsFirstPoint(hosted) ||
      hosted.replica.loading().has_value() || hosted.replica.quarantine().has_value() ||
      plans_.NeedsLook(hosted)) {
    agenda_.LookNow(hosted.id);
  }
}

void Router::Upkeep() {
  cleaner_.PickEarlyFolds(replicas_);
  for (const PartitionId& id : agenda_.TakeDue()) {
    HostedReplica* hosted = replicas_.Find(id);
    if (hosted == nullptr) continue;
    if (hosted->refill_with.has_value()) {
      Refill(*hosted);
    } else {
      Look(*hosted);
    }
  }
  cleaner_.PickPacedFold(replicas_);
  downloads_.SendRequests();
  scrubber_.Run();
}

void Router::Look(HostedReplica& hosted) {
  const auto look = [&](auto& part) {
    part.Look(hosted, steps_);
    RunSteps();
  };
  look(refills_);
  look(trimmer_);
  look(downloads_);
  // A leader has one uncommitted point at a time, and a client that waits comes first.
  look(start_calls_);
  look(cleaner_);
  look(plans_);
  if (hosted.replica.quarantine().has_value()) return;

  // After a crash the replica may have its old start again, and then needs the old image.
  if (writer_.IsDurable(hosted.log.start_write)) shelf_.Sweep(hosted);

  raft::ReplicaReport report;
  if (const PointState* point = hosted.points().NewestCommitted()) {
    report.log = raft::PointDigest{point->offset(), point->summary.digest.value_or(0)};
  }
  report.image = shelf_.HeldFor(hosted, hosted.points().Newest());
  report.reached_by = plans_.ReachedBy(hosted);
  const ImageId& image = hosted.points().start().image;
  report.restored =
      image.kind == ImageKind::kRestored && shelf_.Holds(hosted.id, image) && image.IsStored();
  if (std::exchange(hosted.report, report) != report) links_.Report(hosted);
}

void Router::Install(HostedReplica& hosted, const LogStart& start) {
  log_.Replace(hosted, start);
  // Closes the quorum gate (raft::InstallSnapshot).
  hosted.election_write = writer_.number();
  AnnounceStart(hosted, StartChange::kInstalled);
}

void Router::AnnounceStart(HostedReplica& hosted, StartChange change) {
  leader_sessions_.NoteTrim(hosted);
  context_.seams.observer.OnStart(hosted.id, change, hosted.points().start());
  writer_.AfterWrite(hosted.log.start_write, [this, id = hosted.id] { agenda_.LookNow(id); });
}

}  // namespace quorum::shard
