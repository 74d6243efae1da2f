#include "service/transport/runtime/poller_scheduler.h"

#include <pthread.h>

#include <deque>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {
namespace {

class WorkerThreads final : public Workers {
 public:
  explicit WorkerThreads(size_t threads) {
    for (size_t i = 0; i < threads; ++i) {
      threads_.emplace_back([this] {
        pthread_setname_np(pthread_self(), "call-worker");
        while (Work work = Take()) work();
      });
    }
  }

  ~WorkerThreads() override {
    {
      MutexLock lock(&mutex_);
      stopping_ = true;
      changed_.NotifyAll();
    }
    for (std::thread& thread : threads_) thread.join();
  }

  void Post(Work work) override {
    MutexLock lock(&mutex_);
    queue_.push_back(std::move(work));
    changed_.NotifyOne();
  }

 private:
  // Returns an empty function if the destructor runs and nothing is queued.
  Work Take() {
    MutexLock lock(&mutex_);
    while (queue_.empty()) {
      if (stopping_) return nullptr;
      changed_.Wait(&mutex_);
    }
    Work work = std::move(queue_.front());
    queue_.pop_front();
    return work;
  }

  Mutex mutex_;
  CondVar changed_;
  // Bounded by the calls that are open.
  std::deque<Work> queue_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_;
};

class ThreadScheduler final : public Scheduler {
 public:
  void RunAfter(Duration wait, std::function<void()> run) override {
    Poller::Near().RunAfter(wait, std::move(run));
  }
  std::unique_ptr<Workers> StartWorkers(size_t threads) override {
    return std::make_unique<WorkerThreads>(threads);
  }
};

}  // namespace

Scheduler& PollerScheduler() {
  static Scheduler* const scheduler = new ThreadScheduler;
  return *scheduler;
}

}  // namespace quorum::transport
