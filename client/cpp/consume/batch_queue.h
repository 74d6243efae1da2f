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

#include "client/cpp/consume/consumer_group.h"
#include "client/error.h"
#include "client/tail_event.h"
#include "service/base/ids.h"

namespace quorum::client {

class BatchQueue {
 public:
  // `start` is the stored position, if there is one. Records from `end` on are left out.
  BatchQueue(const std::optional<GroupPosition>& start, std::optional<Offset> end,
             bool is_compacted = false)
      : end_(end), is_compacted_(is_compacted), start_(start) {}

  void Accept(TailEvent event);
  // Removes up to `records_max` records and about 1 MiB, but at least one record if there is any.
  std::vector<TailRecord> Take(size_t records_max);

  // The end of the snapshot that a compacted input has begun with, if the queue has no start yet.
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
  const bool is_compacted_;
  std::optional<GroupPosition> start_;
  std::optional<uint64_t> topic_id_;
  std::optional<GroupPosition> snapshot_end_;
  // The caller bounds it with HasFullBatch.
  std::deque<TailRecord> records_;
  size_t bytes_ = 0;
  bool has_reached_end_ = false;
  std::optional<Error> failure_;
};

}  // namespace quorum::client
