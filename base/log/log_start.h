// The state at a point, and the start of a log (docs/internals/snapshots.md).
//
// A replica that deletes the beginning of its log must go on as if it were there. So it keeps
// everything that these records have decided. This state follows from the log alone, and is equal
// on all replicas.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log/producer.h"
#include "base/log_point.h"

namespace quorum {

// The most points of one log that may still become its start.
inline constexpr size_t kPointsMax = 64;

struct PointState {
  // The offset of the point, the end of the client records, the time of the log, its digest and its
  // bytes.
  ProducerSummary summary;
  // The epoch and the max_timestamp_ms of the last batch below the point.
  Epoch epoch;
  int64_t max_timestamp_ms = 0;
  // LogPoint::time_ms.
  std::optional<int64_t> time_ms;
  // The voter set in force, with the offset of its record. Absent if the log has none below the
  // point.
  std::optional<std::pair<Offset, VoterSet>> voters;
  // By id.
  std::vector<ProducerState> producers;
  // The leader epochs of the batches that `producers` remember, so that a duplicate gets the answer
  // of its first attempt. Each has the lowest offset of such a batch. Both rise strictly.
  std::vector<std::pair<Epoch, Offset>> batch_epochs;
  // The newest offer, unless an adoption has followed it, and the newest adoption.
  std::optional<ImageOffer> offer;
  Adoption adopted;
  // The earlier points that a later record may still adopt, rising. Fewer than kPointsMax. The list
  // is a part of the state, so that all replicas keep the same points.
  std::vector<Offset> candidates;
  // True in a copy that lacks `producers` and `batch_epochs`, which only the disk holds. Such a
  // copy cannot be encoded, or become a start.
  bool omits_producers = false;

  Offset offset() const { return summary.offset; }

  friend bool operator==(const PointState& a, const PointState& b) {
    return std::tie(a.summary, a.epoch, a.max_timestamp_ms, a.time_ms, a.voters, a.producers,
                    a.batch_epochs, a.offer, a.adopted, a.candidates) ==
           std::tie(b.summary, b.epoch, b.max_timestamp_ms, b.time_ms, b.voters, b.producers,
                    b.batch_epochs, b.offer, b.adopted, b.candidates);
  }
};

// A state never changes and may be large, so its users share it.
using SharedPoint = std::shared_ptr<const PointState>;

// The form in which a stored point stays in memory. With their producers, the points of all logs
// would take memory in proportion to producers, partitions and points at once.
inline SharedPoint WithoutProducers(PointState state) {
  state.omits_producers = !state.producers.empty();
  state.producers = std::vector<ProducerState>();
  state.batch_epochs = std::vector<std::pair<Epoch, Offset>>();
  return std::make_shared<const PointState>(std::move(state));
}

// Where the log of a replica begins. The default value is the start of a whole log.
struct LogStart {
  // Null for offset 0.
  SharedPoint state;
  // The image for readers that lack older records. Its end is at least data_end(). It may lie above
  // the start, and then above the log end of a replica that has just installed it.
  ImageId image;

  OffsetAndEpoch point() const {
    return state == nullptr ? OffsetAndEpoch{} : OffsetAndEpoch{state->offset(), state->epoch};
  }
  // The offset after the last record of a client below the start.
  Offset data_end() const { return state == nullptr ? Offset(0) : state->summary.data_end; }
};

}  // namespace quorum
