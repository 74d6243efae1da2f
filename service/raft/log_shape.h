// LogShape: what the protocol knows about a replica's log without reading a record: the start, the
// end, the part that is synced, the epochs, and the writes that are still on their way to the disk.
//
// Guarantees:
//   1. start <= durable_end <= end;
//   2. durable_end covers only records that are synced and still in the log (log_shape.cc explains
//      the difficulty).
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <deque>
#include <utility>

#include "base/ids.h"
#include "service/raft/leader_epochs.h"

namespace quorum::raft {

class LogShape {
 public:
  // Makes the shape of a recovered log. Everything up to `end` must have been synced again.
  LogShape(Offset start, Offset end, LeaderEpochs epochs);

  Offset start() const { return start_; }
  Offset end() const { return end_; }
  Offset durable_end() const { return durable_end_; }
  const LeaderEpochs& epochs() const { return epochs_; }
  // The log end with the epoch of the last record. Elections compare logs by it.
  OffsetAndEpoch EndPoint() const { return OffsetAndEpoch{end_, epochs_.LastEpoch()}; }

  // Adds the records [base, next) of `epoch`, which are submitted in write `write_number`. `base`
  // must be the log end. Returns true if they start an epoch.
  bool Append(Offset base, Offset next, Epoch epoch, uint64_t write_number);
  // Cuts the log at `end`, which must be in [start, end()].
  void TruncateTo(Offset end);

  // Lets the log begin at `start`, which must be in [start(), durable_end()].
  void TrimTo(Offset start);
  // The start with the epoch of the record before it.
  OffsetAndEpoch StartPoint() const { return OffsetAndEpoch{start_, epochs_.base()}; }
  // Notes that all writes up to `write_number` are synced. Returns true if durable_end has risen.
  bool OnDurable(uint64_t write_number);

 private:
  Offset start_;
  Offset end_;
  Offset durable_end_;
  LeaderEpochs epochs_;
  // Write number, and the log end after that write. Truncation lowers these ends. Each round of the
  // shard adds one entry at most.
  std::deque<std::pair<uint64_t, Offset>> writes_in_flight_;
};

}  // namespace quorum::raft
