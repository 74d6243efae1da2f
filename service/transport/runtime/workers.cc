#include "service/transport/runtime/workers.h"

#include <pthread.h>

#include <utility>

namespace quorum::transport {

Workers::Workers(size_t threads) {
  for (size_t i = 0; i < threads; ++i) {
    threads_.emplace_back([this] {
      pthread_setname_np(pthread_self(), "call-worker");
      Loop();
    });
  }
}

Workers::~Workers() {
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  for (std::thread& thread : threads_) thread.join();
}

void Workers::Post(std::function<void()> work) {
  MutexLock lock(&mutex_);
  queue_.push_back(std::move(work));
  changed_.NotifyOne();
}

void Workers::Run(size_t entries, std::function<void()> work) {
  if (entries > kEntriesHereMax) {
    Post(std::move(work));
  } else {
    work();
  }
}

void Workers::Loop() {
  while (const std::function<void()> work = Take()) work();
}

std::function<void()> Workers::Take() {
  MutexLock lock(&mutex_);
  while (queue_.empty()) {
    if (stopping_) return nullptr;
    changed_.Wait(&mutex_);
  }
  std::function<void()> work = std::move(queue_.front());
  queue_.pop_front();
  return work;
}

}  // namespace quorum::transport
