#include "service/shard/snapshots/trimmer.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/shard/snapshots/lag_budget.h"

namespace quorum::shard {

namespace {

// A fold reads the whole log, so the wait after each failure doubles, so many times at most.
constexpr int kDoublingsMax = 6;
// The reader of an image counts as progressing for this share of SnapshotConfig::linger.
constexpr int kReaderShare = 6;

}  // namespace

void Trimmer::Look(const HostedReplica& hosted, Steps& steps) {
  const PointState* point = hosted.points().NewestCommitted();
  if (point == nullptr || hosted.replica.quarantine().has_value()) return;
  const bool early = Planted(Plant::kStartRisesBeforeCommit);
  if (Trim(hosted, (early ? hosted.points().Newest() : point)->adopted, steps)) return;
  Fold(hosted, *point);
}

void Trimmer::Forget(PartitionId partition) {
  holds_.erase(partition);
  reads_.erase(partition);
  failed_.erase(partition);
}

bool Trimmer::Trim(const HostedReplica& hosted, const Adoption& adopted, Steps& steps) {
  const LogStart& present = hosted.points().start();
  LogStart next = present;
  if (Replaces(adopted.image, present.image)) next.image = adopted.image;
  if (!shelf_.Holds(hosted.id, next.image)) return false;
  const SharedPoint state = hosted.points().Find(adopted.start);
  const bool moves =
      state != nullptr && state != present.state && state->summary.data_end <= next.image.end;
  if (!moves || !HoldsBack(hosted, adopted)) {
    if (moves) next.state = WholePoint(hosted, state);
    if (moves && next.state == nullptr) return true;
    holds_.erase(hosted.id);
  }
  reads_.erase(hosted.id);
  if (next.state == present.state && next.image == present.image) return false;
  StepWanted step{hosted.id, raft::StartMoved{next.point().offset}};
  step.start = std::move(next);
  steps.Add(std::move(step));
  return true;
}

SharedPoint Trimmer::WholePoint(const HostedReplica& hosted, const SharedPoint& point) {
  if (!point->omits_producers) return point;
  PointRead& read = reads_[hosted.id];
  if (read.asked == point) return read.whole;
  read = PointRead{point, nullptr};
  writer_.AfterWrite(hosted.log.points_write, [this, id = hosted.id, point] {
    const auto done = [this, id, point](const storage::PointResult& result, Steps& steps) {
      OnPointRead(id, point, result, steps);
    };
    context_.seams.reader.ReadPoint(id, point->offset(), OnShardThread(context_, done));
  });
  return nullptr;
}

void Trimmer::OnPointRead(PartitionId partition, const SharedPoint& asked,
                          const storage::PointResult& read, Steps& steps) {
  const auto found = reads_.find(partition);
  if (found == reads_.end() || found->second.asked != asked) return;
  if (read.ok()) {
    found->second.whole = *read;
    return agenda_.LookNow(partition);
  }
  reads_.erase(found);
  agenda_.LookAfterRetry(partition);
  // A point that was dropped meanwhile is not missing.
  const HostedReplica* hosted = replicas_.Find(partition);
  if (hosted != nullptr && hosted->points().Find(asked->offset()) == asked) {
    steps.NoteRead(partition, asked->offset(), read.status());
  }
}

bool Trimmer::HoldsBack(const HostedReplica& hosted, const Adoption& adopted) {
  if (rooms_.own() != DiskRoom::kPlenty) return false;
  const SnapshotConfig& config = context_.config.snapshots;
  const uint64_t bytes = hosted.log.derived.BytesAbove(nullptr);
  const Hold& hold = holds_.try_emplace(hosted.id, Hold{context_.now, bytes}).first->second;
  if (bytes >= hold.bytes + std::max(adopted.image.size, hosted.policy.segment_bytes)) return false;
  const std::optional<CompactionLagBudget> shares = LagBudgetOf(hosted.policy, config);
  if (shares.has_value() && hold.since + shares->grace <= context_.now) return false;
  // An image that is being read has no other limit in time, or a long download would never end.
  MonoTime read = shelf_.LastRead(hosted.id, adopted.image.end);
  // An upload or a fold ends near the end of the log, where a reader that reconnects, or a table
  // of keys, still needs records. A fold for a deadline, or for the sake of space, does not wait.
  const bool hurries = shares.has_value() || rooms_.NeedsSpace(hosted);
  if (adopted.image.kind == ImageKind::kUpload || (adopted.image.IsStored() && !hurries)) {
    read = std::max(read, hold.since);
  }
  const bool needed = read + config.linger / kReaderShare > context_.now ||
                      (std::max(hold.since, read) + config.patience > context_.now &&
                       FollowerNeeds(hosted, adopted.start));
  if (needed) agenda_.LookAfterRetry(hosted.id);
  return needed;
}

bool Trimmer::FollowerNeeds(const HostedReplica& hosted, Offset start) const {
  const raft::State& state = hosted.replica.state();
  for (raft::ReplicaDescription& row : hosted.replica.Describe(context_.now)) {
    if (!row.loading.has_value() && row.log_end.value_or(start) >= start) continue;
    // Every node follows the catalog. Other logs wait only for the replicas that are assigned.
    if (hosted.id != kMetadataPartition && !raft::IsKnown(state, row.key)) continue;
    // A follower without room gains more from the snapshot, which frees its old log.
    const LeaderSession* session = sessions_.FindFollower(row.key, hosted.lane);
    if (session != nullptr && session->disk_room() >= DiskRoom::kNone) continue;
    sessions_.Complete(hosted, &row);
    // The Fetches of a follower that loads share their line with its download, so some may be lost.
    const Duration loading = context_.config.snapshots.linger / kReaderShare;
    const Duration silence_max =
        std::max(state.config.fetch_timeout, row.loading.has_value() ? loading : Duration::zero());
    if (row.last_fetch > context_.now - silence_max) return true;
  }
  return false;
}

void Trimmer::Fold(const HostedReplica& hosted, const PointState& point) {
  const LogStart& start = hosted.points().start();
  const bool offered = point.offer.has_value() && point.offer->image.kind == ImageKind::kFold &&
                       point.offer->image.end > std::max(start.image.end, start.point().offset);
  if (!offered || shelf_.HeldFor(hosted, &point).has_value()) {
    failed_.erase(hosted.id);
    agenda_.SetAlarm(hosted.id, Alarm::kFoldFailed, "");
    return;
  }
  if (shelf_.Folding(hosted.id).has_value() || hosted.replica.loading().has_value()) return;
  if (start.image.IsAwaited() || !shelf_.Holds(hosted.id, start.image)) return;
  const auto failed = failed_.find(hosted.id);
  if (failed != failed_.end() && failed->second.retry_at > context_.now) {
    agenda_.LookAt(hosted.id, failed->second.retry_at);
    return;
  }
  const storage::FoldRequest request{
      hosted.id,
      start.image,
      std::max(start.image.end, start.point().offset),
      point.offer->image.end,
      point.offer->fold_version,
      start.image.size + hosted.log.derived.BytesAbove(start.state.get())};
  const auto ended = [this, request, life = hosted.life](const absl::StatusOr<ImageId>& image,
                                                         Steps& steps) {
    const HostedReplica* asked = replicas_.Find(request.partition);
    if (image.ok() || asked == nullptr || asked->life != life) return;
    // After a trim or an installation, the input of the fold is gone and not damaged.
    if (asked->points().start().image == request.base) OnFoldFailed(request, image.status(), steps);
  };
  shelf_.Fold(request, hosted.replica.election().epoch, ended);
}

void Trimmer::OnFoldFailed(const storage::FoldRequest& request, const absl::Status& status,
                           Steps& steps) {
  FailedFolds& failed = failed_[request.partition];
  failed.retry_at = context_.now + context_.config.snapshots.retry * (1 << failed.count);
  failed.count = std::min(failed.count + 1, kDoublingsMax);
  if (absl::IsCancelled(status)) return;
  if (absl::IsDataLoss(status)) steps.NoteRead(request.partition, request.from, status);
  agenda_.SetAlarm(request.partition, Alarm::kFoldFailed,
                   absl::StrCat("Compaction at offset ", request.end.value(),
                                " failed and will be retried: ", status.message()));
}

}  // namespace quorum::shard
