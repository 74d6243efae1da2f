#include "service/frontend/routing/fair_workers.h"

namespace quorum::frontend {

void FairWorkers::Post(TopicId topic, Load load, Work work) {
  {
    MutexLock lock(&mutex_);
    queues_[{topic, load}].push_back(std::move(work));
    if (posted_ == threads_) return;
    ++posted_;
  }
  workers_.Post([this] { RunNext(); });
}

void FairWorkers::RunNext() {
  Work work;
  {
    MutexLock lock(&mutex_);
    auto next = queues_.upper_bound(served_last_);
    if (next == queues_.end()) next = queues_.begin();
    if (next != queues_.end()) {
      served_last_ = next->first;
      work = std::move(next->second.front());
      next->second.pop_front();
      if (next->second.empty()) queues_.erase(next);
    }
  }
  if (work != nullptr) work();
  MutexLock lock(&mutex_);
  if (queues_.empty()) {
    --posted_;
  } else {
    workers_.Post([this] { RunNext(); });
  }
}

}  // namespace quorum::frontend
