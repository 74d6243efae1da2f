// BatchQueue: turns the events of one partition's tail into the batches of Consume (consume.h). It
// does no I/O.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/error.h"
#include "client/tail_event.h"

namespace quorum::client {

class BatchQueue {
 public:
  // `start` is the stored position, if there is one. Records from `end` on are left out.
  // Without a position, the first record of a snapshot is a failure, unless `skips_snapshot` is
  // set.
  BatchQueue(const std::optional<GroupPosition>& start, std::optional<Offset> end,
             bool skips_snapshot = false)
      : end_(end), skips_snapshot_(skips_snapshot), start_(start) {}

  void Accept(TailEvent event);
  // Removes up to `records_max` records and about 1 MiB, but at least one record if there is any.
  std::vector<TailRecord> Take(size_t records_max);

  // With `skips_snapshot`: the end of the snapshot that the tail has begun with.
  // Until this call, the queue drops all events. The caller must then open a tail at that end.
  std::optional<GroupPosition> TakeSnapshotEnd() {
    return std::exchange(snapshot_end_, std::nullopt);
  }

  bool empty() const { return records_.empty(); }
  // True if more events would not make the next batch larger.
  bool HasFullBatch(size_t records_max) const;
  // The position before the first record. Empty until the tail has reported one.
  const std::optional<GroupPosition>& start() const { return start_; }
  // True once all records below the end have arrived.
  bool has_reached_end() const { return has_reached_end_; }
  // Why no further record arrives. Those that have arrived before are still in the queue.
  const std::optional<Error>& failure() const { return failure_; }

 private:
  void AcceptRecords(TailRecords& event);
  void AcceptProgress(const TailProgress& event);

  const std::optional<Offset> end_;
  const bool skips_snapshot_;
  std::optional<GroupPosition> start_;
  std::optional<uint64_t> topic_id_;
  std::optional<GroupPosition> snapshot_end_;
  // The offset of the last reset.
  Offset reset_offset_;
  // The caller bounds it with HasFullBatch.
  std::deque<TailRecord> records_;
  size_t bytes_ = 0;
  bool has_reached_end_ = false;
  std::optional<Error> failure_;
};

}  // namespace quorum::client
