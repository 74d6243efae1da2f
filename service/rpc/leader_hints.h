// LeaderHints remembers the leader of each partition, from this node's own replicas and from the
// answers of other nodes. A hint may be old. Then a call goes to the wrong node first, which
// refuses it; nothing worse can happen.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/generation.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "service/shard/api/client_calls.h"

namespace quorum {

class LeaderHints {
 public:
  // Ignores a hint with an older epoch than the known one, and a hint that names no leader if the
  // leader of that epoch is known.
  void Note(PartitionId partition, const shard::LeaderHint& hint) {
    MutexLock lock(&mutex_);
    shard::LeaderHint& known = EntryOf(partition).hint;
    if (hint.epoch < known.epoch) return;
    if (hint.epoch == known.epoch && !hint.leader.has_value()) return;
    known = hint;
  }

  // Returns epoch 0 and no leader if there is no hint.
  shard::LeaderHint Find(PartitionId partition) const {
    MutexLock lock(&mutex_);
    const auto found = hints_.find(partition);
    return found == hints_.end() ? shard::LeaderHint{} : found->second.hint;
  }

  // The log is committed below `end.offset`, in the generation of `end.epoch`.
  void NoteCommitted(PartitionId partition, OffsetAndEpoch end) {
    const auto order = [](OffsetAndEpoch at) {
      return std::pair(GenerationOf(at.epoch), at.offset);
    };
    MutexLock lock(&mutex_);
    OffsetAndEpoch& known = EntryOf(partition).committed;
    if (order(known) < order(end)) known = end;
  }
  // Returns offset 0 if nothing is known.
  OffsetAndEpoch FindCommitted(PartitionId partition) const {
    MutexLock lock(&mutex_);
    const auto found = hints_.find(partition);
    return found == hints_.end() ? OffsetAndEpoch{} : found->second.committed;
  }

 private:
  struct Entry {
    shard::LeaderHint hint;
    OffsetAndEpoch committed;
  };

  Entry& EntryOf(PartitionId partition) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (hints_.size() >= kHintsMax && hints_.count(partition) == 0) hints_.clear();
    return hints_[partition];
  }

  // Far more than the partitions of a node. If it is reached, all hints are dropped.
  static constexpr size_t kHintsMax = 500'000;

  mutable Mutex mutex_;
  std::map<PartitionId, Entry> hints_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum
