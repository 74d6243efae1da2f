// StreamQueue keeps the calls that wait for a stream of one connection from all being late.
//
// A server allows a connection only so many streams, and gRPC queues further calls in their order.
// If more arrive than end, each gets its stream just before its deadline. So a call that finds no
// free stream is refused if, at the pace of the recent calls, its answer would come too late.
// That needs a server that answers, because calls to a silent one wait for its successor.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::transport {

class StreamQueue {
 public:
  explicit StreamQueue(size_t streams) : streams_(streams) {}

  // Returns the number of calls before this one, or nothing if it must be refused.
  std::optional<size_t> Enter(Duration timeout, MonoTime now);
  // Each call that has entered must leave, whatever its outcome.
  void Leave(size_t calls_before, MonoTime entered, bool answered, MonoTime now);

 private:
  // How many calls use a stream one after the other, up to and including this one.
  double TurnsOf(size_t calls_before) const;

  const size_t streams_;
  Mutex mutex_;
  size_t calls_ ABSL_GUARDED_BY(mutex_) = 0;
  // A moving average of the time for which an answered call has had its stream.
  Duration turn_ ABSL_GUARDED_BY(mutex_) = Duration::zero();
  MonoTime answered_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
