// OrderedWork: as Workers::Run, but each piece of work begins after the one before has ended. So a
// small response to a standing Fetch does not overtake a large one that a worker still encodes.
//
// Thread: one thread at a time calls Run.

#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "service/rpc/scheduler.h"

namespace quorum::transport {

class OrderedWork : public std::enable_shared_from_this<OrderedWork> {
 public:
  void Run(Workers& workers, size_t entries, std::function<void()> work);

 private:
  // Returns an empty function, and ends `running_`, if nothing waits.
  std::function<void()> TakeNext();

  Mutex mutex_;
  bool running_ ABSL_GUARDED_BY(mutex_) = false;
  std::list<std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
