// LogReader: reads batches that the cache no longer holds, and stored points.
//
// Thread: Read is called by any shard thread and never blocks. `done` runs on a reader thread, or
// inside the simulator's step; it must only post to the shard's mailbox.

#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/record_batch.h"
#include "storage/api/read_turn.h"

namespace quorum::storage {

struct ReadRequest {
  PartitionId partition;
  // The first offset wanted; the answer starts with the batch that holds it.
  Offset from;
  // No batch that starts at or above this offset is read.
  Offset end;
  // The largest total size of the batches. The first batch is returned even if it is larger. A
  // large read gets less while many others wait.
  size_t max_bytes = 0;
  // True for a scrub or a fold: the batches come from the disk itself and enter no cache.
  bool cold = false;
  ReadTurn turn = {};
};

// The batches in order, without a gap. Empty if there is nothing in [from, end); this also happens
// if the log was truncated after the request.
//
// DATA_LOSS: a batch is damaged or missing, and the caller must quarantine the replica.
// RESOURCE_EXHAUSTED: too many reads are waiting, or the caller has given up the wait; ask again
// later. CANCELLED: the store is closing. UNAVAILABLE: the disk could not be read.
using ReadResult = absl::StatusOr<std::vector<RecordBatch>>;
using PointResult = absl::StatusOr<SharedPoint>;

class LogReader {
 public:
  virtual ~LogReader() = default;

  virtual void Read(const ReadRequest& request, std::function<void(ReadResult)> done) = 0;
  // Reads the state that a PutPoint has stored. It fails as Read does.
  virtual void ReadPoint(PartitionId partition, Offset point,
                         std::function<void(PointResult)> done) = 0;
};

}  // namespace quorum::storage
