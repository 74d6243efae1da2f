// Shared by the storage tests: starts of logs, and the writes that move them.

#pragma once

#include <cstdint>
#include <memory>

#include "base/log/log_start.h"
#include "storage/api/write_set.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::storage {

// A start with an empty image, three voters since offset 0, and one producer.
inline LogStart StartAt(int64_t offset, int64_t epoch) {
  PointState state;
  state.summary = ProducerSummary{Offset(offset), Offset(offset - 1), 900, 0xd16e57, 12'345};
  state.epoch = Epoch(epoch);
  state.max_timestamp_ms = 950;
  state.voters.emplace(Offset(0), ThreeVoters());
  state.producers.emplace_back().id = 7;
  return LogStart{std::make_shared<const PointState>(state),
                  ImageId{ImageKind::kEmpty, Offset(offset)}};
}

// Trims as a shard does: the producers and the bounds reach the start first.
inline WriteSet TrimSet(PartitionId partition, const LogStart& start, uint64_t bytes = 0) {
  const Offset offset = start.point().offset;
  return WriteSet{{PutProducers{partition, start.state->summary, start.state->producers, {}},
                   PutBounds{partition, offset, offset},
                   TrimLog{partition, start, Offset(0), bytes}}};
}

}  // namespace quorum::storage
