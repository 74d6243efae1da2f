// WorkerThread: a named thread that the destructor joins. TaskQueue: such threads with a queue.
//
// Thread: both are made, stopped and destroyed by their owner; TaskQueue::Post by any. The function
// of a WorkerThread must end by itself once the owner tells it to, because the destructor waits.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::storage {

class WorkerThread {
 public:
  // `name` appears in ps and debuggers, cut to 15 characters.
  WorkerThread(const std::string& name, std::function<void()> run);
  ~WorkerThread();
  WorkerThread(const WorkerThread&) = delete;
  WorkerThread& operator=(const WorkerThread&) = delete;

 private:
  std::thread thread_;
};

class TaskQueue {
 public:
  explicit TaskQueue(const std::string& name, int threads = 1);
  ~TaskQueue() { Stop(); }

  // Returns false and drops the task if `waiting_max` tasks are waiting. A task that comes after
  // Stop never runs.
  bool Post(std::function<void()> task, size_t waiting_max = SIZE_MAX);
  // Runs the waiting tasks and ends the threads.
  void Stop();

 private:
  // Waits for a task. Null if the thread must end.
  std::function<void()> Take();

  Mutex mutex_;
  CondVar changed_;
  std::deque<std::function<void()>> queue_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::list<WorkerThread> threads_;
};

}  // namespace quorum::storage
