#include "storage/directory/fold_pace.h"

#include <algorithm>

namespace quorum::storage {

void FoldPace::SetHeadroom(uint64_t bytes, bool low) {
  MutexLock lock(&mutex_);
  headroom_ = low ? UINT64_MAX : std::max(bytes, kHeadroomMin);
  changed_.NotifyAll();
}

bool FoldPace::TryGrow(uint64_t bytes) {
  MutexLock lock(&mutex_);
  const MonoTime now = clock_.Now();
  for (; !recent_.empty() && recent_.front().first + kPeriod <= now; recent_.pop_front()) {
    recent_bytes_ -= recent_.front().second;
  }
  // The headroom does not show this fold yet.
  if (!recent_.empty() && recent_bytes_ + 2 * bytes > headroom_) return false;
  recent_.emplace_back(now, bytes);
  recent_bytes_ += bytes;
  return true;
}

void FoldPace::Grow(uint64_t bytes) {
  while (!TryGrow(bytes)) {
    MutexLock lock(&mutex_);
    if (stopped_) return;
    changed_.WaitFor(&mutex_, std::chrono::seconds(1));
  }
}

void FoldPace::Stop() {
  MutexLock lock(&mutex_);
  stopped_ = true;
  changed_.NotifyAll();
}

}  // namespace quorum::storage
