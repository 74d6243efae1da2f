#include "service/shard/state/derived_state.h"

#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/plant.h"
#include "service/raft/leader_epochs.h"

namespace quorum::shard {
namespace {

// Below format level 3, only a log with a point stores its size. Reading the whole log would delay
// the start, so each record counts with a fixed size.
StoredProducers WithEstimatedBytes(StoredProducers stored) {
  constexpr uint64_t kRecordBytesGuess = 64;
  ProducerSummary& summary = stored.summary;
  if (summary.digest.has_value() || summary.bytes > 0) return stored;
  summary.bytes = static_cast<uint64_t>(summary.data_end.value()) * kRecordBytesGuess;
  summary.bytes_estimated = summary.offset > Offset(0);
  return stored;
}

}  // namespace

DerivedState::DerivedState(const ProducerLimits& limits, size_t points_max, const LogStart& start)
    : producers_(limits, start.state == nullptr
                             ? StoredProducers{}
                             : StoredProducers{start.state->summary, start.state->producers}),
      points_(points_max, start, {}) {}

DerivedState DerivedState::Recover(const ProducerLimits& limits, size_t points_max,
                                   const storage::RecoveredReplica& recovered) {
  if (recovered.damage.has_value()) return DerivedState(limits, points_max, recovered.start);
  DerivedState state(limits);
  state.producers_ = ProducerStates(limits, WithEstimatedBytes(recovered.producers));
  state.points_ = LogPoints(points_max, recovered.start, recovered.points);
  const raft::LeaderEpochs epochs(recovered.leader_epochs, recovered.start.point().epoch);
  if (!Planted(Plant::kRestartForgetsProducers)) {
    for (const BatchHeader& batch : recovered.batches_above) {
      state.Note(batch, LogIndexes{epochs, recovered.voters});
    }
  }
  state.Commit(recovered.high_watermark_bound);
  return state;
}

void DerivedState::Note(const BatchHeader& batch, const LogIndexes& indexes) {
  producers_.Note(batch);
  points_.Note(batch, producers_, indexes);
}

void DerivedState::TruncateTo(Offset end) {
  producers_.TruncateTo(end);
  points_.TruncateTo(end);
}

void DerivedState::Commit(Offset end) {
  producers_.Commit(end);
  points_.Commit(producers_.committed());
}

void DerivedState::TakeUnwritten(PartitionId partition, storage::WriteSet* writes) {
  points_.TakeUnwritten(partition, writes);
  writes->writes.push_back(producers_.TakeUnwritten(partition));
}

uint64_t DerivedState::BytesAbove(const PointState* point) const {
  return producers_.summary().bytes - (point == nullptr ? 0 : point->summary.bytes);
}

}  // namespace quorum::shard
