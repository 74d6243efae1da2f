// Lets the parts that move the starts of logs look at the replicas on the agenda (agenda.h).

#include <algorithm>
#include <utility>

#include "service/shard/router.h"

namespace quorum::shard {

void Router::OnPolicy(const PolicyCall& call) {
  HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr) return;
  hosted->policy = call.policy;
  hosted->fold_below = call.fold_below;
  PlanUpkeep(*hosted);
}

void Router::OnCatalogView(const CatalogViewCall& call) {
  context_.settings_fresh_until = std::max(context_.settings_fresh_until, call.fresh_until);
  writer_.RaiseFormatLevel(call.format_level);
  if (call.format_level <= catalog_level_) return;
  catalog_level_ = call.format_level;
  for (const auto& [id, hosted] : replicas_) PlanUpkeep(hosted);
}

void Router::PlanUpkeep(const HostedReplica& hosted) {
  if (hosted.policy.kind != CleanupPolicy::Kind::kNone || hosted.points().Newest() != nullptr ||
      hosted.replica.loading().has_value() || hosted.replica.quarantine().has_value()) {
    agenda_.LookNow(hosted.id);
  }
}

void Router::Upkeep() {
  for (const PartitionId& id : agenda_.TakeDue()) {
    HostedReplica* hosted = replicas_.Find(id);
    if (hosted == nullptr) continue;
    if (hosted->refill_with.has_value()) {
      Refill(*hosted);
    } else {
      Look(*hosted);
    }
  }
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
  if (hosted.replica.quarantine().has_value()) return;

  // After a crash the replica may have its old start again, and then needs the old image.
  if (writer_.IsDurable(hosted.log.start_write)) shelf_.Sweep(hosted);

  raft::ReplicaReport report;
  if (const PointState* point = hosted.points().NewestCommitted()) {
    report.log = raft::PointDigest{point->offset(), point->summary.digest.value_or(0)};
  }
  report.image = shelf_.HeldFor(hosted.id, hosted.points().Newest());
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
  AfterWrite(hosted.log.start_write, hosted.id, [this, id = hosted.id] { agenda_.LookNow(id); });
}

}  // namespace quorum::shard
