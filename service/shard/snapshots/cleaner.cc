#include "service/shard/snapshots/cleaner.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/base/format_level.h"
#include "service/shard/snapshots/lag_budget.h"

namespace quorum::shard {

namespace {

using std::chrono::duration_cast;
using std::chrono::milliseconds;

// A log can begin only at a point, so it exceeds its limits by the distance between two of them.
constexpr int64_t kPointsInRetentionTime = 16;
constexpr uint64_t kPointsInRetentionBytes = 4;
constexpr uint64_t kPointDistanceMin = 64 << 10;
// A doubtful image waits for this share of SnapshotConfig::linger. So one fold covers a series of
// deletions, and a restore can repeat its upload after a lost response.
constexpr int kDoubtShare = 6;
// Paced folds run so much faster while a disk needs space.
constexpr uint64_t kUrgentPace = 16;

uint64_t PointDistance(const CleanupPolicy& policy) {
  if (!policy.retention_bytes.has_value()) return policy.segment_bytes;
  return std::min(policy.segment_bytes,
                  std::max(kPointDistanceMin, *policy.retention_bytes / kPointsInRetentionBytes));
}

Offset DataEnd(const HostedReplica& hosted) { return hosted.log.derived.producers().data_end(); }

// Whether the partition holds records of clients below `data_end`. Otherwise each adoption would
// make the point for the next one, and an idle partition would never rest.
bool HoldsRecordsBelow(const HostedReplica& hosted, Offset data_end) {
  const ImageId& image = hosted.points().Newest()->adopted.image;
  return data_end > image.end || image.kind != ImageKind::kEmpty;
}

// A time of the log before which no record above the image was appended; 0 if none is known.
int64_t UnfoldedSinceMs(const HostedReplica& hosted) {
  const Offset image_end = hosted.points().Newest()->adopted.image.end;
  for (const PointState* point : hosted.points().Adoptable()) {
    if (point->summary.data_end <= image_end) return point->summary.timestamp_ms;
  }
  const SharedPoint& start = hosted.points().start().state;
  return start != nullptr && start->summary.data_end <= image_end ? start->summary.timestamp_ms : 0;
}

uint64_t BytesAboveStart(const HostedReplica& hosted) {
  const Offset start = hosted.points().Newest()->adopted.start;
  return hosted.log.derived.BytesAbove(hosted.points().Find(start).get());
}

// A fold writes the image again. It waits for as many new bytes, so that it at most doubles the
// writes. Returns these bytes if there are also `bytes_min` of them, and otherwise 0.
uint64_t BytesWorthAFold(const HostedReplica& hosted, uint64_t bytes_min) {
  const ImageId& image = hosted.points().Newest()->adopted.image;
  if (DataEnd(hosted) <= image.end) return 0;
  const uint64_t above = BytesAboveStart(hosted);
  return above >= std::max(bytes_min, image.size) ? above : 0;
}

bool IsFoldDueBySize(const HostedReplica& hosted, uint64_t bytes_min) {
  const Offset image_end = hosted.points().Newest()->adopted.image.end;
  return image_end < std::min(hosted.fold_below, DataEnd(hosted)) ||
         BytesWorthAFold(hosted, bytes_min) > 0;
}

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
  if (!leads || kind != Kind::kDelete) agenda_.SetAlarm(hosted.id, Alarm::kClocksDisagree, "");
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
    // The digest and the count of bytes begin with the first point.
    if (kind != Kind::kNone) points_.Append(hosted, steps);
    return;
  }

  std::string dispute;
  if (!logs.dispute.empty()) {
    dispute = absl::StrCat("The logs differ below offset ", newest->offset().value(),
                           ", so nothing is trimmed: ", logs.dispute, ".");
  }
  const bool done = kind == Kind::kNone ||
                    (kind == Kind::kCompact && Compact(hosted, &dispute, steps)) ||
                    (kind == Kind::kDelete && Retain(hosted, steps));
  // The followers report a new point a moment later. An alarm must not end in between.
  if (logs.agreed || !dispute.empty()) agenda_.SetAlarm(hosted.id, Alarm::kDigestsDiffer, dispute);
  if (!done && DataEnd(hosted) > newest->offset() &&
      hosted.log.derived.BytesAbove(newest) >= PointDistance(hosted.policy)) {
    points_.Append(hosted, steps);
  }
}

void Cleaner::Forget(PartitionId partition) {
  stuck_.erase(partition);
  unfolded_.erase(partition);
  early_.erase(partition);
  paced_.erase(partition);
  Unqueue(partition);
}

void Cleaner::PickEarlyFolds(const ReplicaTable& replicas, const DiskRooms& rooms) {
  const SnapshotConfig& config = context_.config.snapshots;
  if (context_.now < next_pick_) return;
  early_.clear();
  if (!rooms.NeedsSpace()) return;
  next_pick_ = context_.now + config.retry;
  std::vector<std::pair<uint64_t, PartitionId>> logs;
  for (const auto& [id, hosted] : replicas) {
    const PointState* newest = hosted.points().Newest();
    if (hosted.policy.kind != CleanupPolicy::Kind::kCompact || newest == nullptr ||
        newest->offer.has_value() || !hosted.replica.is_ready_leader()) {
      continue;
    }
    if (!rooms.NeedsSpace(hosted)) continue;
    const uint64_t bytes = BytesWorthAFold(hosted, config.early_fold_bytes_min);
    if (bytes > 0) logs.emplace_back(bytes, id);
    QueueIfDoubtful(hosted, config.early_fold_bytes_min);
  }
  std::sort(logs.rbegin(), logs.rend());
  logs.resize(std::min(logs.size(), config.early_folds_max));
  for (const auto& [bytes, id] : logs) {
    early_.insert(id);
    agenda_.LookNow(id);
  }
}

void Cleaner::QueueIfDoubtful(const HostedReplica& hosted, uint64_t bytes_min) {
  const uint64_t bytes = shelf_.DoubtfulBytes(hosted);
  if (bytes == 0 || bytes + BytesAboveStart(hosted) < bytes_min) return;
  const auto [entry, added] = doubtful_.try_emplace(hosted.id, kNever);
  const MonoTime from = context_.now + context_.config.snapshots.linger / kDoubtShare;
  if (added) doubtful_order_.Move(hosted.id, &entry->second, from);
}

void Cleaner::Unqueue(PartitionId partition) {
  auto entry = doubtful_.extract(partition);
  if (!entry.empty()) doubtful_order_.Move(partition, &entry.mapped(), kNever);
}

void Cleaner::PickPacedFold(const ReplicaTable& replicas, const DiskRooms& rooms) {
  if (doubtful_.empty()) return;
  const SnapshotConfig& config = context_.config.snapshots;
  const PartitionId id = doubtful_order_.first();
  const uint64_t rate = config.paced_fold_rate * (rooms.NeedsSpace() ? kUrgentPace : 1);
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
  const uint64_t bytes_min = early_.erase(hosted.id) > 0 ? 1 : hosted.policy.segment_bytes;
  const bool due =
      IsFoldDueByTime(hosted) || IsFoldDueBySize(hosted, bytes_min) || paced_.count(hosted.id) > 0;
  due ? OfferFold(hosted, steps) : QueueIfDoubtful(hosted, hosted.policy.segment_bytes);
  return due;
}

bool Cleaner::IsFoldDueByTime(const HostedReplica& hosted) {
  const std::optional<CompactionLagBudget> shares =
      LagBudgetOf(hosted.policy, context_.config.snapshots);
  if (!shares.has_value()) {
    unfolded_.erase(hosted.id);
    return false;
  }
  const ImageId& image = hosted.points().Newest()->adopted.image;
  // A restored image has the deleted values that the log had at the time of the backup.
  if (DataEnd(hosted) <= image.end && image.kind != ImageKind::kRestored) {
    unfolded_[hosted.id] = Unfolded{image.end, std::nullopt};
    return false;
  }
  Unfolded& unfolded = unfolded_.try_emplace(hosted.id, Unfolded{kOffsetLimit, {}}).first->second;
  if (unfolded.image_end != image.end) {
    // The records are older than this leadership or the setting, so only the log knows their age.
    // A time in the future says nothing, and an early fold does no harm.
    const int64_t now_ms = context_.seams.clock.WallTimeMs();
    const int64_t since_ms = UnfoldedSinceMs(hosted);
    if (now_ms < since_ms ||
        milliseconds(now_ms - since_ms) >= duration_cast<milliseconds>(shares->fold)) {
      return true;
    }
    unfolded = Unfolded{image.end, context_.now - milliseconds(now_ms - since_ms)};
  }
  // Each append leads to a look in its round.
  if (!unfolded.since.has_value()) unfolded.since = context_.now;
  const MonoTime due = *unfolded.since + shares->fold;
  if (due <= context_.now) return true;
  agenda_.LookAt(hosted.id, RoundUp(due, context_.config.raft.timer_grid));
  return false;
}

void Cleaner::OfferFold(const HostedReplica& hosted, Steps& steps) {
  const Offset end = hosted.replica.log().end() + 1;
  stuck_.erase(hosted.id);
  paced_.erase(hosted.id);
  Unqueue(hosted.id);
  unfolded_[hosted.id] = Unfolded{end, context_.now};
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
    // The cause of the difference may have passed, so the replicas try again.
    OfferFold(hosted, steps);
  } else {
    agenda_.LookAt(hosted.id, until);
    return false;
  }
  return true;
}

bool Cleaner::Retain(const HostedReplica& hosted, Steps& steps) {
  const bool by_time =
      hosted.policy.retention_ms.has_value() && HoldsRecordsBelow(hosted, DataEnd(hosted));
  const std::optional<AgreedTime> time =
      by_time ? AgreeOnTime(context_, sessions_, hosted) : std::nullopt;
  const bool disputed = by_time && !time.has_value();
  agenda_.SetAlarm(hosted.id, Alarm::kClocksDisagree,
                   disputed ? "Retention by time has stopped, because no majority of the voters "
                              "agrees with the leader's clock. Synchronize the clocks."
                            : "");
  if (disputed) agenda_.LookAfterRetry(hosted.id);

  const PointState* expired = FindExpired(hosted, time);
  if (expired != nullptr && context_.now >= context_.settings_fresh_until) {
    // Somebody may have raised the retention since this node has read the catalog.
    agenda_.LookAfterRetry(hosted.id);
  } else if (expired != nullptr) {
    return points_.Adopt(hosted, ImageId{ImageKind::kEmpty, expired->offset()}, expired->offset(),
                         steps);
  }
  if (!time.has_value() || !IsPointDueByTime(hosted, *time)) return false;
  points_.Append(hosted, steps);
  return true;
}

const PointState* Cleaner::FindExpired(const HostedReplica& hosted,
                                       const std::optional<AgreedTime>& time) {
  const CleanupPolicy& policy = hosted.policy;
  const Offset image_end = hosted.points().Newest()->adopted.image.end;
  for (const PointState* point : hosted.points().Adoptable()) {
    if (point->offset() < image_end || !HoldsRecordsBelow(hosted, point->summary.data_end)) break;
    bool expired = policy.retention_bytes.has_value() &&
                   hosted.log.derived.BytesAbove(point) >= *policy.retention_bytes;
    if (!expired && time.has_value() && point->time_ms.has_value()) {
      const int64_t age = time->earliest - *point->time_ms;
      expired = age >= *policy.retention_ms;
      if (!expired)
        LookInMs(hosted.id, std::max(-age, *policy.retention_ms - std::max<int64_t>(age, 0)));
    }
    if (expired && point->offset() <= AgreedPoint(hosted)) return point;
  }
  return nullptr;
}

bool Cleaner::IsPointDueByTime(const HostedReplica& hosted, const AgreedTime& time) {
  const int64_t interval = std::max<int64_t>(
      *hosted.policy.retention_ms / kPointsInRetentionTime,
      duration_cast<milliseconds>(context_.config.snapshots.point_interval_min).count());
  for (const PointState* point : hosted.points().Adoptable()) {
    if (!point->time_ms.has_value()) continue;
    if (DataEnd(hosted) <= point->offset()) return false;
    // A time far in the future must not delay the next point.
    const int64_t age = std::abs(time.latest - *point->time_ms);
    if (age < interval) LookInMs(hosted.id, interval - age);
    return age >= interval;
  }
  return true;
}

// The wait is limited, because the clocks may be set meanwhile.
void Cleaner::LookInMs(PartitionId partition, int64_t wait_ms) {
  const milliseconds most = duration_cast<milliseconds>(context_.config.snapshots.clock_age_max);
  const milliseconds wait = std::max(milliseconds(1), std::min(milliseconds(wait_ms), most));
  agenda_.LookAt(partition, RoundUp(context_.now + wait, context_.config.raft.timer_grid));
}

}  // namespace quorum::shard
