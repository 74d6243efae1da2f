#include "service/transport/peers/ordered_work.h"

#include <utility>

namespace quorum::transport {

void OrderedWork::Run(Workers& workers, size_t entries, std::function<void()> work) {
  {
    MutexLock lock(&mutex_);
    waiting_.push_back(std::move(work));
    if (std::exchange(running_, true)) return;
  }
  workers.Run(entries, [self = shared_from_this()] {
    while (const std::function<void()> next = self->TakeNext()) next();
  });
}

std::function<void()> OrderedWork::TakeNext() {
  MutexLock lock(&mutex_);
  running_ = !waiting_.empty();
  if (!running_) return nullptr;
  std::function<void()> next = std::move(waiting_.front());
  waiting_.pop_front();
  return next;
}

}  // namespace quorum::transport
