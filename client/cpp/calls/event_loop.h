// EventLoop: the one thread of a client, for any number of calls. It polls gRPC's completion queue,
// runs the timers, and runs the tasks that other threads post. All of the client's state belongs to
// this thread, so none of it needs a lock.
//
// Lifecycle: runs from construction to Stop. Stop waits for all gRPC operations that are running,
// so cancel them before. Tasks that were posted before Stop still run, but must not start a gRPC
// operation. Timers that have not fired are dropped.
//
// Thread: Post, OnLoopThread, Stop and Now from any thread, the rest on the loop's thread only.

#pragma once

#include <grpc/support/time.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <thread>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace grpc {
class CompletionQueue;
}  // namespace grpc

namespace quorum::client {

class EventLoop {
 public:
  using Task = std::function<void()>;
  // Identifies a timer; never reused.
  using TimerId = std::pair<MonoTime, uint64_t>;

  // `clock` must outlive the loop.
  explicit EventLoop(const Clock& clock);
  ~EventLoop();
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  // Runs `task` on the loop's thread, after the tasks that were posted before. Returns false and
  // does not run the task if the loop has stopped.
  bool Post(Task task);

  bool OnLoopThread() const;

  // Ends the loop's thread and waits for it. Must not run on that thread. A second call does
  // nothing.
  void Stop();

  MonoTime Now() const { return clock_.Now(); }

  // Runs `task` once, after `delay`.
  TimerId RunAfter(Duration delay, Task task);

  // Does nothing if the timer has fired.
  void CancelTimer(const TimerId& timer);

  // The queue for all gRPC operations of the client.
  grpc::CompletionQueue* queue() { return queue_.get(); }

  // Makes a tag for one operation on queue(); `done` is run with the operation's `ok`. The
  // operation must be started, because only its completion frees the tag.
  static void* Tag(std::function<void(bool ok)> done);

 private:
  void Run();
  void RunPosted();
  void RunDueTimers();
  // The time at which the loop has work again, with an upper bound.
  gpr_timespec WakeTime();

  const Clock& clock_;
  const std::unique_ptr<grpc::CompletionQueue> queue_;

  Mutex mutex_;
  std::deque<Task> posted_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // True from a Post until the thread has taken what was posted.
  bool waking_ ABSL_GUARDED_BY(mutex_) = false;

  std::map<TimerId, Task> timers_;
  uint64_t timers_made_ = 0;

  std::thread thread_;
};

}  // namespace quorum::client
