#include "storage/directory/worker_thread.h"

#include <pthread.h>

#include <utility>

#include "base/check.h"

namespace quorum::storage {

WorkerThread::WorkerThread(const std::string& name, std::function<void()> run)
    : thread_([name = name.substr(0, 15), run = std::move(run)] {
        pthread_setname_np(pthread_self(), name.c_str());
        run();
      }) {}

WorkerThread::~WorkerThread() { thread_.join(); }

TaskQueue::TaskQueue(const std::string& name, int threads) {
  CHECK_GE(threads, 1);
  for (int i = 0; i < threads; ++i) {
    threads_.emplace_back(name, [this] {
      while (const std::function<void()> task = Take()) task();
    });
  }
}

bool TaskQueue::Post(std::function<void()> task, size_t waiting_max) {
  MutexLock lock(&mutex_);
  if (queue_.size() >= waiting_max) return false;
  queue_.push_back(std::move(task));
  changed_.NotifyOne();
  return true;
}

void TaskQueue::Stop() {
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  threads_.clear();
}

std::function<void()> TaskQueue::Take() {
  MutexLock lock(&mutex_);
  while (queue_.empty()) {
    if (stopping_) return nullptr;
    changed_.Wait(&mutex_);
  }
  std::function<void()> task = std::move(queue_.front());
  queue_.pop_front();
  return task;
}

}  // namespace quorum::storage
