#include "service/shard/snapshots/cleaner.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "base/plant.h"

namespace quorum::shard {

namespace {

using std::chrono::milliseconds;

// A doubtful image waits for this share of SnapshotConfig::linger. So one fold covers a series of
// deletions, and a restore can repeat its upload after a lost response.
constexpr int kDoubtShare = 6;
// Paced folds run so much faster while a disk needs space.
constexpr uint64_t kUrgentPace = 16;

void StandBack(const HostedReplica& hosted, const ReplicaKey& successor, Steps& steps) {
  steps.Add({hosted.id, raft::ResignRequested{hosted.replica.election().epoch, successor, true}});
}

// A follower learns in its next answer that its log is the wrong one. An idle one would wait for
// that answer without an end.
void WakeOutvoted(const HostedReplica& hosted, Steps& steps) {
  for (const raft::ParkedFetch& fetch :
       std::get<raft::Leader>(hosted.replica.state().role).parked) {
    if (!fetch.replica.has_value() || fetch.loading.has_value()) continue;
    if (DigestAgainst(hosted, *fetch.replica).has_value()) {
      steps.Add({hosted.id, raft::FetchWaitOver{fetch.token}});
    }
  }
}

}  // namespace

void Cleaner::Look(const HostedReplica& hosted, Steps& steps) {
  using Kind = CleanupPolicy::Kind;
  const Kind kind = hosted.policy.kind;
  const bool leads = hosted.replica.is_ready_leader();
  const bool retains = kind == Kind::kDelete || hosted.policy.keeps_history();
  if (!leads || !retains) agenda_.SetAlarm(hosted.id, Alarm::kClocksDisagree, "");
  if (!leads) {
    agenda_.SetAlarm(hosted.id, Alarm::kDigestsDiffer, "");
    Forget(hosted.id);
    return;
  }
  const Tally logs = TallyLogs(hosted);
  if (logs.outvoted_by.has_value()) {
    StandBack(hosted, *logs.outvoted_by, steps);
    return;
  }
  WakeOutvoted(hosted, steps);
  if (!points_.MayAppend(hosted) || points_.AdoptOwnStart(hosted, steps)) return;
  if (IsRestoring(hosted)) return;
  const PointState* newest = hosted.points().Newest();
  if (newest == nullptr) {
    if (NeedsFirstPoint(hosted)) points_.Append(hosted, steps);
    return;
  }

  std::string dispute;
  if (!logs.dispute.empty()) {
    dispute = absl::StrCat("The logs differ below offset ", newest->offset().value(),
                           ", so nothing is trimmed: ", logs.dispute, ".");
  }
  const bool done = (kind == Kind::kCompact && Compact(hosted, &dispute, steps)) ||
                    (kind == Kind::kDelete && Retain(hosted, steps));
  // The followers report a new point a moment later. An alarm must not end in between.
  if (logs.agreed || !dispute.empty()) agenda_.SetAlarm(hosted.id, Alarm::kDigestsDiffer, dispute);
  if (!done && retention_.IsPointDue(hosted)) points_.Append(hosted, steps);
}

void Cleaner::Forget(PartitionId partition) {
  stuck_.erase(partition);
  deadlines_.Forget(partition);
  early_.erase(partition);
  paced_.erase(partition);
  Unqueue(partition);
}

Cleaner::Foldable Cleaner::FindFoldable(const HostedReplica& hosted) {
  const bool has_history = hosted.policy.keeps_history();
  const SharedPoint start = hosted.points().Find(hosted.points().Newest()->adopted.start);
  Foldable foldable{has_history ? retention_.FindExpired(hosted) : nullptr,
                    !has_history || rooms_.IsBelowLowWater(hosted), hosted.data_end(),
                    hosted.log.derived.BytesAbove(start.get())};
  if (foldable.empty()) return {};
  if (foldable.is_whole) return foldable;
  foldable.data_end = foldable.limit->summary.data_end;
  if (!Planted(Plant::kHistoryCountsForFold))
    foldable.bytes -= hosted.log.derived.BytesAbove(foldable.limit);
  return foldable;
}

// A fold writes the image again. It waits for as many new bytes, so that it at most doubles the
// writes.
bool Cleaner::IsWorthAFold(const HostedReplica& hosted, const Foldable& foldable,
                           uint64_t bytes_min) {
  const ImageId& image = hosted.points().Newest()->adopted.image;
  return foldable.data_end > image.end && foldable.bytes >= std::max(bytes_min, image.size);
}

void Cleaner::PickEarlyFolds(const ReplicaTable& replicas) {
  const SnapshotConfig& config = context_.config.snapshots;
  if (context_.now < next_pick_) return;
  early_.clear();
  if (!rooms_.NeedsSpace()) return;
  next_pick_ = context_.now + config.retry;
  std::vector<std::pair<uint64_t, PartitionId>> logs;
  for (const auto& [id, hosted] : replicas) {
    const PointState* newest = hosted.points().Newest();
    if (hosted.policy.kind != CleanupPolicy::Kind::kCompact || newest == nullptr ||
        newest->offer.has_value() || !hosted.replica.is_ready_leader()) {
      continue;
    }
    if (!rooms_.NeedsSpace(hosted)) continue;
    const Foldable foldable = FindFoldable(hosted);
    if (IsWorthAFold(hosted, foldable, config.early_fold_bytes_min))
      logs.emplace_back(foldable.bytes, id);
    QueueIfDoubtful(hosted, foldable, config.early_fold_bytes_min);
  }
  std::sort(logs.rbegin(), logs.rend());
  logs.resize(std::min(logs.size(), config.early_folds_max));
  for (const auto& [bytes, id] : logs) {
    early_.insert(id);
    agenda_.LookNow(id);
  }
}

void Cleaner::QueueIfDoubtful(const HostedReplica& hosted, const Foldable& foldable,
                              uint64_t bytes_min) {
  const uint64_t bytes = foldable.empty() ? 0 : shelf_.DoubtfulBytes(hosted, foldable.data_end);
  if (bytes == 0 || bytes + foldable.bytes < bytes_min) return;
  const auto [entry, added] = doubtful_.try_emplace(hosted.id, kNever);
  const MonoTime from = context_.now + context_.config.snapshots.linger / kDoubtShare;
  if (added) doubtful_order_.Move(hosted.id, &entry->second, from);
}

void Cleaner::Unqueue(PartitionId partition) {
  auto entry = doubtful_.extract(partition);
  if (!entry.empty()) doubtful_order_.Move(partition, &entry.mapped(), kNever);
}

void Cleaner::PickPacedFold(const ReplicaTable& replicas) {
  if (doubtful_.empty()) return;
  const SnapshotConfig& config = context_.config.snapshots;
  const PartitionId id = doubtful_order_.first();
  const uint64_t rate = config.paced_fold_rate * (rooms_.NeedsSpace() ? kUrgentPace : 1);
  const milliseconds pause(paced_bytes_ * 1000 / rate);
  const MonoTime due = std::max<MonoTime>(doubtful_order_.next(), paced_at_ + pause);
  if (context_.now < due) return agenda_.LookAt(id, RoundUp(due, context_.config.raft.timer_grid));
  Unqueue(id);
  paced_at_ = context_.now;
  paced_bytes_ = std::max(shelf_.DoubtfulBytes(*replicas.Find(id)), config.request_cost_min);
  paced_.insert(id);
  agenda_.LookNow(id);
}

bool Cleaner::Compact(const HostedReplica& hosted, std::string* dispute, Steps& steps) {
  if (hosted.points().Newest()->offer.has_value()) return ConcludeFold(hosted, dispute, steps);
  const Foldable foldable = FindFoldable(hosted);
  const bool is_early = early_.erase(hosted.id) > 0;
  if (foldable.empty()) paced_.erase(hosted.id);
  const Offset image_end = hosted.points().Newest()->adopted.image.end;
  // The compaction ends at the limit if that covers the records below `needed`.
  const auto offer = [&](Offset needed, HistoryLoss cause) {
    const bool covers = foldable.limit != nullptr && foldable.limit->offset() >= needed;
    OfferFold(hosted, covers ? foldable.limit : nullptr, cause, steps);
    return true;
  };
  if (deadlines_.IsFoldDue(hosted)) {
    const bool needs_all =
        foldable.limit == nullptr || deadlines_.LeavesOverdue(hosted, *foldable.limit);
    return offer(needs_all ? hosted.data_end() : image_end, HistoryLoss::kErasure);
  }
  const Offset asked = std::min(hosted.fold_below, hosted.data_end());
  // A restored image is not compacted yet, although no record may lie above it.
  const bool is_restored = hosted.points().Newest()->adopted.image.kind == ImageKind::kRestored;
  if (image_end < asked || (is_restored && hosted.fold_below >= image_end)) {
    return offer(asked, HistoryLoss::kTable);
  }
  // The bound of a history grows with the image, so a large segment must not keep that small.
  const uint64_t bytes_min = is_early ? 1 : PointDistance(hosted);
  if (!IsWorthAFold(hosted, foldable, bytes_min) && paced_.count(hosted.id) == 0) {
    QueueIfDoubtful(hosted, foldable, hosted.policy.segment_bytes);
    return false;
  }
  if (!foldable.is_whole && !retention_.HasFreshSettings(hosted)) return false;
  return offer(foldable.data_end, HistoryLoss::kDisk);
}

void Cleaner::OfferFold(const HostedReplica& hosted, const PointState* limit, HistoryLoss cause,
                        Steps& steps) {
  const bool is_whole = limit == nullptr || Planted(Plant::kHistoryLimitIsIgnored);
  const Offset end = is_whole ? hosted.replica.log().end() + 1 : limit->offset();
  stuck_.erase(hosted.id);
  paced_.erase(hosted.id);
  Unqueue(hosted.id);
  if (is_whole || Planted(Plant::kOfferRestartsDeadline)) deadlines_.Restart(hosted.id, end);
  if (limit == nullptr && hosted.policy.keeps_history())
    context_.seams.observer.OnHistoryLost(hosted.id, cause);
  points_.Append(hosted, steps, ImageOffer{ImageId{ImageKind::kFold, end}, kFoldVersion});
}

bool Cleaner::ConcludeFold(const HostedReplica& hosted, std::string* dispute, Steps& steps) {
  const PointState* newest = hosted.points().Newest();
  const std::optional<ImageId> own = shelf_.HeldFor(hosted, newest);
  const Tally images = TallyImages(hosted, newest->offer->image, own);
  if (images.agreed) return points_.Adopt(hosted, *own, own->end, steps);
  if (!images.outvoted_by.has_value()) {
    if (images.dispute.empty()) return false;
    *dispute =
        absl::StrCat("The results of the compaction at offset ", newest->offer->image.end.value(),
                     " differ, so nothing is trimmed: ", images.dispute, ".");
  }
  const MonoTime until = stuck_.try_emplace(hosted.id, context_.now).first->second +
                         context_.config.snapshots.patience;
  if (images.outvoted_by.has_value() && (own.has_value() || until <= context_.now)) {
    StandBack(hosted, *images.outvoted_by, steps);
  } else if (until <= context_.now) {
    // The cause of the difference may have passed, so the replicas try again. At the same end they
    // would only report the images that they have.
    OfferFold(hosted, /*limit=*/nullptr, HistoryLoss::kDispute, steps);
  } else {
    agenda_.LookAt(hosted.id, until);
    return false;
  }
  return true;
}

bool Cleaner::Retain(const HostedReplica& hosted, Steps& steps) {
  const PointState* expired = retention_.FindExpired(hosted);
  if (expired == nullptr || !retention_.HasFreshSettings(hosted)) return false;
  return points_.Adopt(hosted, ImageId{ImageKind::kEmpty, expired->offset()}, expired->offset(),
                       steps);
}

}  // namespace quorum::shard
