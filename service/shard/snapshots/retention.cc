#include "service/shard/snapshots/retention.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>

#include "base/plant.h"
#include "service/shard/snapshots/lag_budget.h"

namespace quorum::shard {
namespace {

using std::chrono::duration_cast;
using std::chrono::milliseconds;

// A log can begin only at a point, so it exceeds its limits by the distance between two of them.
constexpr int64_t kPointsInRetentionTime = 16;
constexpr uint64_t kPointsInRetentionBytes = 4;
constexpr uint64_t kPointDistanceMin = 64 << 10;
// A record that is appended alone takes about this much more in the log than in an image. That is
// at most so many times the size of the smallest records.
constexpr uint64_t kBatchHeaderBytes = 64;
constexpr uint64_t kBatchHeaderShareMax = 6;

// Records expire when they are this old, or when at least so many newer bytes exist.
struct RetentionRule {
  std::optional<int64_t> ms;
  std::optional<uint64_t> bytes;
};

// Whether a new image would cover any record of a client below `data_end`. Otherwise each adoption
// would make the point for the next one, and an idle partition would never rest.
bool HoldsRecordsBelow(const HostedReplica& hosted, Offset data_end) {
  const ImageId& image = hosted.points().Newest()->adopted.image;
  const ImageKind finished = hosted.policy.keeps_history() ? ImageKind::kFold : ImageKind::kEmpty;
  return data_end > image.end || (image.kind != ImageKind::kEmpty && image.kind != finished);
}

// Whether the size of the log above the point lets the records below it go.
//
// The bound of a history must leave room for an overwrite of all keys and its undo. The keys may
// have doubled since the last image, so the bound follows the image that a fold at the point would
// make. In the worst case, each record below the point has a new key.
bool IsExpiredBySize(const HostedReplica& hosted, const PointState* point) {
  const CleanupPolicy& policy = hosted.policy;
  const uint64_t above = hosted.log.derived.BytesAbove(point);
  if (!policy.keeps_history()) return above >= policy.retention_bytes.value_or(UINT64_MAX);
  const Adoption& adopted = hosted.points().Newest()->adopted;
  const uint64_t whole = hosted.log.derived.BytesAbove(hosted.points().Find(adopted.start).get());
  const uint64_t image = adopted.image.size + (whole - above);
  // If tiny values are overwritten one by one, their batch headers exceed that room. There are no
  // more such writes than records on either side of the point.
  const int64_t writes =
      std::clamp<int64_t>(hosted.data_end() - point->offset(), 0, point->offset().value());
  const uint64_t headers =
      std::min(kBatchHeaderBytes * static_cast<uint64_t>(writes), kBatchHeaderShareMax * image);
  return above >= std::max(policy.HistoryBytesMax(image), 2 * image + headers);
}

RetentionRule RuleOf(const HostedReplica& hosted) {
  const CleanupPolicy& policy = hosted.policy;
  RetentionRule rule{policy.retention_ms, policy.retention_bytes};
  if (policy.keeps_history()) {
    const uint64_t image_bytes = hosted.points().Newest()->adopted.image.size;
    rule.ms = std::min(policy.history_ms, policy.compaction_lag_ms.value_or(INT64_MAX) / 4);
    rule.bytes = policy.HistoryBytesMax(image_bytes);
  }
  if (!HoldsRecordsBelow(hosted, hosted.data_end())) rule.ms.reset();
  return rule;
}

}  // namespace

uint64_t PointDistance(const HostedReplica& hosted) {
  const uint64_t share = RuleOf(hosted).bytes.value_or(UINT64_MAX) / kPointsInRetentionBytes;
  return std::min(hosted.policy.segment_bytes, std::max(kPointDistanceMin, share));
}

bool NeedsFirstPoint(const HostedReplica& hosted) {
  return hosted.policy.kind != CleanupPolicy::Kind::kNone ||
         hosted.log.derived.BytesAbove(nullptr) >= hosted.policy.segment_bytes;
}

const PointState* Retention::FindExpired(const HostedReplica& hosted) {
  const RetentionRule rule = RuleOf(hosted);
  const std::optional<AgreedTime> time =
      rule.ms.has_value() ? AgreeOnTime(context_, sessions_, hosted) : std::nullopt;
  const bool disputed = rule.ms.has_value() && !time.has_value();
  agenda_.SetAlarm(hosted.id, Alarm::kClocksDisagree,
                   disputed ? "Retention by time has stopped, because no majority of the voters "
                              "agrees with the leader's clock. Synchronize the clocks."
                            : "");
  if (disputed) agenda_.LookAfterRetry(hosted.id);

  const bool folds = hosted.policy.keeps_history();
  const Adoption& adopted = hosted.points().Newest()->adopted;
  // No replica folds an empty range.
  const Offset lowest = folds ? std::max(adopted.image.end, adopted.start) + 1 : adopted.image.end;
  for (const PointState* point : hosted.points().Adoptable()) {
    if (point->offset() < lowest || !HoldsRecordsBelow(hosted, point->summary.data_end)) break;
    // The compaction of a restored image alone costs no history.
    bool expired =
        (folds && point->summary.data_end <= adopted.image.end) || IsExpiredBySize(hosted, point);
    if (!expired && time.has_value() && point->time_ms.has_value()) {
      const int64_t age = time->earliest - *point->time_ms;
      expired = age >= *rule.ms;
      if (!expired) LookInMs(hosted.id, std::max(-age, *rule.ms - std::max<int64_t>(age, 0)));
    }
    // A compaction needs the agreement only for its adoption.
    if (expired && (folds || point->offset() <= AgreedPoint(hosted))) return point;
  }
  const bool planted = folds && Planted(Plant::kFoldIsOfferedAtImageEnd);
  return planted ? hosted.points().Find(adopted.start).get() : nullptr;
}

bool Retention::HasFreshSettings(const HostedReplica& hosted) {
  if (context_.now < context_.settings_fresh_until) return true;
  agenda_.LookAfterRetry(hosted.id);
  return false;
}

bool Retention::IsPointDue(const HostedReplica& hosted) {
  const RetentionRule rule = RuleOf(hosted);
  if (rule.ms.has_value() && IsPointDueByTime(hosted, *rule.ms)) return true;
  const PointState* newest = hosted.points().Newest();
  return hosted.data_end() > newest->offset() &&
         hosted.log.derived.BytesAbove(newest) >= PointDistance(hosted);
}

bool Retention::IsPointDueByTime(const HostedReplica& hosted, int64_t kept_ms) {
  const std::optional<AgreedTime> time = AgreeOnTime(context_, sessions_, hosted);
  if (!time.has_value()) return false;
  Duration shortest = context_.config.snapshots.point_interval_min;
  // A record must leave the history before the deadline of its erasure demands a compaction.
  if (const auto shares = LagBudgetOf(hosted.policy, context_.config.snapshots)) {
    shortest = std::min(shortest, shares->fold / 4);
  }
  const int64_t interval =
      std::max<int64_t>(kept_ms / kPointsInRetentionTime, shortest / milliseconds(1));
  for (const PointState* point : hosted.points().Adoptable()) {
    if (!point->time_ms.has_value()) continue;
    if (hosted.data_end() <= point->offset()) return false;
    // A time far in the future must not delay the next point.
    const int64_t age = std::abs(time->latest - *point->time_ms);
    if (age < interval) LookInMs(hosted.id, interval - age);
    return age >= interval;
  }
  return true;
}

// The wait is limited, because the clocks may be set meanwhile.
void Retention::LookInMs(PartitionId partition, int64_t wait_ms) {
  const milliseconds most = duration_cast<milliseconds>(context_.config.snapshots.clock_age_max);
  const milliseconds wait = std::max(milliseconds(1), std::min(milliseconds(wait_ms), most));
  agenda_.LookAt(partition, RoundUp(context_.now + wait, context_.config.raft.timer_grid));
}

}  // namespace quorum::shard
