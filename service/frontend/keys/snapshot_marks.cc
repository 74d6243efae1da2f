#include "service/frontend/keys/snapshot_marks.h"

namespace quorum::frontend {

void SnapshotMarks::Add(const Snapshot& snapshot, Offset passed, const std::string& token) {
  MutexLock lock(&mutex_);
  if (!tokens_.insert_or_assign({snapshot, passed}, token).second) return;
  by_age_.emplace_back(snapshot, passed);
  if (by_age_.size() <= kMarksMax) return;
  tokens_.erase(by_age_.front());
  by_age_.pop_front();
}

SnapshotMarks::Mark SnapshotMarks::Before(const Snapshot& snapshot, Offset offset) const {
  MutexLock lock(&mutex_);
  auto mark = tokens_.upper_bound({snapshot, offset});
  if (mark == tokens_.begin() || (--mark)->first.first != snapshot) return {};
  return {mark->first.second, mark->second};
}

}  // namespace quorum::frontend
