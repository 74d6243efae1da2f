#include "service/shard/snapshots/erasure_deadlines.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "service/shard/snapshots/lag_budget.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {
namespace {

// Enough for the control records of hundreds of elections.
constexpr size_t kAgeReadBytes = 64 << 10;

// The highest point that has no record of a client between the image and itself; null if none has.
const PointState* PointBeforeUnfolded(const HostedReplica& hosted, Offset image_end) {
  for (const PointState* point : hosted.points().Adoptable()) {
    if (point->summary.data_end <= image_end) return point;
  }
  const PointState* start = hosted.points().start().state.get();
  return start != nullptr && start->summary.data_end <= image_end ? start : nullptr;
}

}  // namespace

bool ErasureDeadlines::IsFoldDue(const HostedReplica& hosted) {
  const auto shares = LagBudgetOf(hosted.policy, context_.config.snapshots);
  if (!shares.has_value()) {
    Forget(hosted.id);
    return false;
  }
  const ImageId& image = hosted.points().Newest()->adopted.image;
  Unfolded& unfolded = unfolded_[hosted.id];
  // A restored image has the deleted values that the log had at the time of the backup.
  const bool is_restored = image.kind == ImageKind::kRestored;
  if (hosted.data_end() <= image.end && !is_restored) {
    unfolded = {image.end, std::nullopt};
    return false;
  }
  if (unfolded.image_end != image.end && hosted.policy.keeps_history() && !is_restored) {
    ReadAge(hosted, image.end, shares->fold);
  } else if (unfolded.image_end != image.end) {
    const PointState* point = PointBeforeUnfolded(hosted, image.end);
    const int64_t time_ms = point == nullptr ? 0 : point->summary.timestamp_ms;
    unfolded = {image.end, Dated(time_ms, shares->fold, Duration::zero())};
  }
  // Each append leads to a look in its round.
  if (!unfolded.since.has_value()) unfolded.since = context_.now;
  if (unfolded.since == kNever) return false;
  const MonoTime due = *unfolded.since + shares->fold;
  if (due <= context_.now) return true;
  agenda_.LookAt(hosted.id, RoundUp(due, context_.config.raft.timer_grid));
  return false;
}

bool ErasureDeadlines::LeavesOverdue(const HostedReplica& hosted, const PointState& limit) const {
  const Duration share = LagBudgetOf(hosted.policy, context_.config.snapshots)->fold;
  const MonoTime since = std::max(*unfolded_.at(hosted.id).since,
                                  Dated(limit.summary.timestamp_ms, share, Duration::zero()));
  return since < context_.now - share - share / 8;
}

void ErasureDeadlines::ReadAge(const HostedReplica& hosted, Offset image_end, Duration share) {
  const PointState* point = PointBeforeUnfolded(hosted, image_end);
  const Offset from = point == nullptr ? image_end : std::max(image_end, point->offset());
  const Offset end =
      std::min(hosted.log.derived.producers().committed_data_end(), hosted.replica.exposed());
  unfolded_[hosted.id] = {from < end ? image_end : kOffsetLimit, kNever};
  if (from >= end) return agenda_.LookAfterRetry(hosted.id);
  const auto done = [this, id = hosted.id, image_end, share](const storage::ReadResult& read,
                                                             Steps&) {
    const auto found = unfolded_.find(id);
    if (found == unfolded_.end() || found->second.image_end != image_end) return;
    if (absl::IsResourceExhausted(read.status())) {
      Forget(id);
      return agenda_.LookAfterRetry(id);
    }
    // A record that cannot be read counts as overdue.
    int64_t time_ms = 0;
    for (size_t i = 0; read.ok() && i < read->size(); ++i) {
      time_ms = (*read)[i].base_timestamp_ms();
      if (!(*read)[i].control()) break;
    }
    // The clock of an earlier leader may have been a little ahead.
    found->second.since = Dated(time_ms, share, /*ahead_max=*/share / 8);
    agenda_.LookNow(id);
  };
  ReadLog(context_, {hosted.id, from, end, kAgeReadBytes}, done);
}

MonoTime ErasureDeadlines::Dated(int64_t time_ms, Duration share, Duration ahead_max) const {
  constexpr std::chrono::milliseconds kMs(1);
  const int64_t age_ms = context_.seams.clock.WallTimeMs() - time_ms;
  if (age_ms < -(ahead_max / kMs) || age_ms >= 2 * (share / kMs)) return MonoTime::min();
  return context_.now - std::max<int64_t>(age_ms, 0) * kMs;
}

}  // namespace quorum::shard
