#include "service/server/health/recent_syncs.h"

#include <cstddef>

namespace quorum::server {

void RecentSyncs::Note(MonoTime now, const Histogram::Counts& all) {
  MutexLock lock(&mutex_);
  if (all.total() > samples_.back().all.total()) samples_.push_back({now, all});
  while (samples_.size() > 1 && now - samples_[1].at >= kSpan &&
         all.total() - samples_[1].all.total() >= kSyncsMin) {
    samples_.pop_front();
  }
}

Histogram::Counts RecentSyncs::Read() const {
  MutexLock lock(&mutex_);
  Histogram::Counts recent = samples_.back().all;
  const Histogram::Counts& older = samples_.front().all;
  for (size_t i = 0; i < recent.buckets.size(); ++i) recent.buckets[i] -= older.buckets[i];
  recent.seconds -= older.seconds;
  return recent;
}

}  // namespace quorum::server
