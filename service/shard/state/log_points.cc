#include "service/shard/state/log_points.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/plant.h"

namespace quorum::shard {

namespace {

// The points of one log hold about so many producers together, which is 16 MiB.
constexpr size_t kProducersOfPointsMax = 60'000;
constexpr size_t kPointsMin = 4;

// Drops candidates until fewer than `points_max` are left. The one whose neighbours are closest
// goes first, so that the others stay evenly spread. All replicas must choose the same ones, so
// these rules are a part of the format.
void Thin(size_t points_max, PointState* state) {
  std::vector<Offset>& points = state->candidates;
  const size_t room = kProducersOfPointsMax / (state->producers.size() + 1);
  while (points.size() >= std::max(kPointsMin, std::min(points_max, room))) {
    std::pair<int64_t, size_t> best{INT64_MAX, 0};
    for (size_t i = 0; i + 1 < points.size(); ++i) {
      const bool offered = state->offer.has_value() && state->offer->image.end == points[i];
      if (offered || points[i] == state->adopted.start) continue;
      best = std::min(best, {points[i + 1] - (i == 0 ? Offset(0) : points[i - 1]), i});
    }
    points.erase(points.begin() + static_cast<ptrdiff_t>(best.second));
  }
}

// Continues the offer, the adoption and the candidates of the point before, if there is one.
void Continue(const PointState* before, const LogPoint& record, PointState* state) {
  if (before != nullptr) {
    state->adopted = before->adopted;
    state->candidates = before->candidates;
    state->candidates.push_back(before->offset());
    // An upload ends with its leader's epoch, because only that leader has the client.
    const bool folds = before->offer.has_value() && before->offer->image.kind == ImageKind::kFold;
    if (folds || before->epoch == state->epoch) state->offer = before->offer;
  }
  // No sound leader names offsets above its own record, so such parts are ignored.
  const std::optional<Adoption>& adopt = record.adopt;
  if (adopt.has_value() && std::max(adopt->start, adopt->image.end) < state->offset()) {
    state->adopted = *adopt;
    state->offer.reset();
  }
  if (record.offer.has_value() && record.offer->image.end <= state->offset()) {
    state->offer = record.offer;
  }
  std::vector<Offset>& points = state->candidates;
  points.erase(points.begin(),
               std::lower_bound(points.begin(), points.end(), state->adopted.start));
}

bool IsCandidate(const PointState& newest, Offset point) {
  return point >= newest.offset() ||
         std::binary_search(newest.candidates.begin(), newest.candidates.end(), point);
}

}  // namespace

LogPoints::LogPoints(size_t points_max, LogStart start, std::vector<SharedPoint> stored)
    : points_max_(points_max),
      start_(std::move(start)),
      points_(std::move(stored)),
      committed_(points_.empty() ? start_.point().offset : points_.back()->offset()),
      stored_(committed_) {}

void LogPoints::Note(const BatchHeader& batch, const ProducerStates& producers,
                     const LogIndexes& indexes) {
  if (Planted(Plant::kPointStateIsTakenLate) && !points_.empty() &&
      points_.back()->offset() == batch.base_offset) {
    PointState late = *points_.back();
    CopyProducers(producers, indexes.epochs, &late);
    points_.back() = std::make_shared<const PointState>(std::move(late));
  }
  if (batch.point == nullptr) return;
  PointState state;
  state.summary = producers.summary();
  state.epoch = indexes.epochs.EpochAt(batch.base_offset);
  state.max_timestamp_ms = batch.max_timestamp_ms;
  state.time_ms = batch.point->time_ms;
  for (const auto& entry : indexes.voters.entries()) {
    if (entry.first < batch.next_offset) state.voters = entry;
  }
  CopyProducers(producers, indexes.epochs, &state);
  Continue(Newest(), *batch.point, &state);
  Thin(points_max_, &state);
  points_.push_back(std::make_shared<const PointState>(std::move(state)));
}

void LogPoints::CopyProducers(const ProducerStates& producers, const raft::LeaderEpochs& epochs,
                              PointState* state) const {
  std::map<Epoch, Offset> lowest;
  state->producers.clear();
  state->producers.reserve(producers.size());
  for (const auto& [id, producer] : producers.producers()) {
    state->producers.push_back(producer);
    for (const ProducerBatch& batch : producer.batches) {
      Offset& offset =
          lowest.try_emplace(EpochOfBatch(batch.base_offset, epochs), kOffsetLimit).first->second;
      offset = std::min(offset, batch.base_offset);
    }
  }
  state->batch_epochs.assign(lowest.begin(), lowest.end());
}

void LogPoints::TruncateTo(Offset end) {
  while (!points_.empty() && points_.back()->offset() > end) points_.pop_back();
}

void LogPoints::Commit(Offset end) {
  const PointState* before = NewestCommitted();
  committed_ = std::max(committed_, end);
  const PointState* newest = NewestCommitted();
  if (newest == before) return;
  for (SharedPoint& point : std::exchange(points_, {})) {
    const bool early =
        Planted(Plant::kPointIsThinnedTooEarly) && point->offset() == newest->adopted.start;
    if (IsCandidate(*newest, point->offset()) && !early) {
      points_.push_back(std::move(point));
    } else if (point->offset() <= stored_) {
      dropped_.push_back(point->offset());
    }
  }
}

void LogPoints::TakeUnwritten(PartitionId partition, storage::WriteSet* writes) {
  for (const Offset point : std::exchange(dropped_, {})) {
    writes->writes.push_back(storage::DeletePoint{partition, point});
  }
  for (SharedPoint& point : points_) {
    if (point->offset() <= stored_ || point->offset() > committed_) continue;
    writes->writes.push_back(storage::PutPoint{partition, point});
    if (!point->producers.empty()) point = WithoutProducers(*point);
  }
  stored_ = committed_;
}

void LogPoints::MoveStart(LogStart start) {
  CHECK(start.state == nullptr || !start.state->omits_producers);
  start_ = std::move(start);
  const auto above = std::find_if(points_.begin(), points_.end(), [&](const SharedPoint& point) {
    return point->offset() > start_.point().offset;
  });
  points_.erase(points_.begin(), above);
}

const SharedPoint& LogPoints::UpTo(Offset end) const {
  for (auto point = points_.rbegin(); point != points_.rend(); ++point) {
    if ((*point)->offset() <= end) return *point;
  }
  return start_.state;
}

SharedPoint LogPoints::Find(Offset point) const {
  const SharedPoint& found = UpTo(point);
  return found != nullptr && found->offset() == point ? found : nullptr;
}

std::optional<int64_t> LogPoints::CompleteSinceMs() const {
  if (start_.image.end == Offset(0)) return 0;
  // The origin of a restored log has no time.
  const auto dates_image = [this](const SharedPoint& point) {
    return point != nullptr && point->offset() >= start_.image.end &&
           point->summary.timestamp_ms > 0;
  };
  if (dates_image(start_.state)) return start_.state->summary.timestamp_ms + 1;
  const auto point = std::find_if(points_.begin(), points_.end(), dates_image);
  if (point == points_.end()) return std::nullopt;
  return (*point)->summary.timestamp_ms + 1;
}

std::vector<const PointState*> LogPoints::Adoptable() const {
  std::vector<const PointState*> adoptable;
  for (auto point = points_.rbegin(); point != points_.rend(); ++point) {
    if (IsCandidate(*points_.back(), (*point)->offset())) adoptable.push_back(point->get());
  }
  return adoptable;
}

Epoch LogPoints::EpochOfBatch(Offset base_offset, const raft::LeaderEpochs& epochs) const {
  if (base_offset >= start_.point().offset) return epochs.EpochAt(base_offset);
  const auto& known = start_.state->batch_epochs;
  const auto after = std::partition_point(
      known.begin(), known.end(), [&](const auto& entry) { return entry.second <= base_offset; });
  return after == known.begin() ? start_.state->epoch : std::prev(after)->first;
}

bool Replaces(const ImageId& adopted, const ImageId& present) {
  if (adopted.end != present.end) return adopted.end > present.end;
  if (adopted.kind == ImageKind::kEmpty) return present.kind != ImageKind::kEmpty;
  return present.IsAwaited() && adopted.IsStored();
}

LogStart OriginStart(const OffsetAndEpoch& origin) {
  const ImageId awaited{ImageKind::kRestored, origin.offset};
  PointState state;
  state.summary = ProducerSummary{origin.offset, origin.offset, 0, 0, 0};
  state.epoch = origin.epoch;
  state.adopted = Adoption{origin.offset, awaited};
  return LogStart{std::make_shared<const PointState>(std::move(state)), awaited};
}

}  // namespace quorum::shard
