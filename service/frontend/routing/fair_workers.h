// FairWorkers queues the bulk work of readers in front of the workers, and serves its queues round
// robin. It gives the workers only as many tasks as they have threads. So a topic with a thousand
// busy readers delays another topic by one task, and work that is posted directly by no more.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "service/rpc/scheduler.h"

namespace quorum::frontend {

class FairWorkers {
 public:
  // A topic has a queue for each, so that its streams do not hold up its calls either.
  enum class Load { kCalls, kStreams };

  FairWorkers(Scheduler& scheduler, size_t threads)
      : threads_(threads), pool_(scheduler.StartWorkers(threads)) {}

  void Post(TopicId topic, Load load, Work work);
  // For short work.
  Workers& direct() { return workers_; }

 private:
  using Queue = std::pair<TopicId, Load>;

  void RunNext();

  const size_t threads_;
  Mutex mutex_;
  // Bounded by the calls that are open. No queue is empty.
  std::map<Queue, std::deque<Work>> queues_ ABSL_GUARDED_BY(mutex_);
  Queue served_last_ ABSL_GUARDED_BY(mutex_);
  // The tasks that the workers have.
  size_t posted_ ABSL_GUARDED_BY(mutex_) = 0;
  // Destroyed first, because its queued work uses the members above.
  const std::unique_ptr<Workers> pool_;
  Workers& workers_ = *pool_;
};

}  // namespace quorum::frontend
