// LeaderEpochs: the offset at which each epoch of a log starts (KIP-101, KIP-595). Two replicas use
// it to find the point up to which their logs are equal.
//
// Guarantees:
//   1. epochs and start offsets are both strictly rising;
//   2. every start offset is in [log start, log end).
//
// Thread: a plain value.

#pragma once

#include <utility>
#include <vector>

#include "base/ids.h"

namespace quorum::raft {

class LeaderEpochs {
 public:
  LeaderEpochs() = default;
  // `base` is the epoch of the record before the log start; 0 if the log begins at 0. That epoch
  // may go on above the start.
  explicit LeaderEpochs(std::vector<std::pair<Epoch, Offset>> starts, Epoch base = Epoch(0));

  // Adds `epoch`, which starts at `start`. Both must be higher than those of the last entry.
  void Append(Epoch epoch, Offset start);
  // Removes the epochs that start at or above `end`.
  void TruncateTo(Offset end);
  // Removes the epochs that start below the new log start. The last of them becomes the base.
  void TrimTo(Offset start);
  Epoch base() const { return base_; }

  // The epoch of the last record; the base for an empty log.
  Epoch LastEpoch() const;
  // The epoch of the record at `offset`, which must be in the log.
  Epoch EpochAt(Offset offset) const;

  // Finds the largest epoch in this log that is not above `epoch`, and returns it with its end
  // offset. The end is the start of the next epoch, or `log_end` for the last one. The result is
  // (log_start, 0) if every epoch in this log is larger.
  OffsetAndEpoch EndOf(Epoch epoch, Offset log_start, Offset log_end) const;

  const std::vector<std::pair<Epoch, Offset>>& starts() const { return starts_; }

 private:
  std::vector<std::pair<Epoch, Offset>> starts_;
  Epoch base_;
};

}  // namespace quorum::raft
