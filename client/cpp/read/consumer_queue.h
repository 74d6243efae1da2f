// ConsumerQueue: hands the events of tails from the client's thread to the thread that reads them.
// The partitions take turns.
//
// The queue is bounded in bytes of memory: each partition may use an equal share, and one message
// more. While a partition's share is used up, its tail does not read from the network. gRPC's flow
// control then stops the server.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "client/consumer_event.h"
#include "client/partition_name.h"

namespace quorum::client {

class ConsumerQueue {
 public:
  // The events of one partition. Only the queue may use the members.
  struct Lane {
    PartitionName partition;
    // Each event with its size in bytes.
    std::deque<std::pair<TailEvent, size_t>> events;
    size_t bytes = 0;
    std::function<void()> on_room;
    bool closed = false;
  };
  using LanePointer = std::shared_ptr<Lane>;

  // Added to the size of each event, so that many small events are bounded too.
  static constexpr size_t kEventBytes = 256;

  explicit ConsumerQueue(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Makes a new lane. The partition may have had lanes before.
  LanePointer Open(PartitionName partition);

  // Drops the lane's events, and all that are pushed later.
  void Close(const LanePointer& lane);

  // Adds an event of `bytes`. Returns true if there is room for another event after it. Otherwise
  // the thread that reads the queue calls `on_room` once, as soon as there is room. If `on_room` is
  // null, the callback of an earlier Push stays in place. A progress event replaces the event
  // before it if that is a progress event too and has not been read.
  bool Push(const LanePointer& lane, TailEvent event, size_t bytes, std::function<void()> on_room);

  // Waits for the next event, `time_max` at most.
  std::optional<ConsumerEvent> Pop(Duration time_max, const Clock& clock);

 private:
  size_t ShareLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const size_t bytes_max_;
  Mutex mutex_;
  CondVar changed_;
  // The number of lanes that are not closed.
  size_t open_ ABSL_GUARDED_BY(mutex_) = 0;
  // The lanes that have events, each once. The first one is read next.
  std::deque<LanePointer> ready_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client
