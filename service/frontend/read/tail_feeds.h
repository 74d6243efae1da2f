// TailFeeds reads for all tails of a node that are at the end of their logs. It joins their reads
// (waiting_reads.h), keeps them within the node's budget (tail_pacer.h), and gives each answer to
// its tails one after the other, so that they share its encoding (shared_read.h).
//
// A tail that is behind, or that still writes a message, has no read here. So it waits for nobody,
// and nobody waits for it.
//
// Lifecycle: owned by shared_ptr. Timers and answers that come after the last Leave of their
// partition do nothing, so `parts` must live only until then. Thread: any. No lock is held while a
// shard or a tail is called.

#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
#include "service/frontend/read/tail_pacer.h"
#include "service/frontend/read/waiting_reads.h"
#include "service/frontend/routing/client_parts.h"
#include "service/shard/api/client_calls.h"

namespace quorum::transport {

class TailFeeds : public std::enable_shared_from_this<TailFeeds> {
 public:
  TailFeeds(ClientParts& parts, size_t messages_per_second)
      : parts_(parts), pacer_(messages_per_second) {}

  // A tail joins once, before its first read, and leaves when it has ended.
  void Join(PartitionId partition);
  void Leave(PartitionId partition);

  // Answers `call`, which has no `done`, as the shard would, but possibly after a pause. If the
  // shard takes no calls, the answer is kThrottled. Records are given on a thread of the workers.
  void Read(shard::ReadCall call, TailWaiter waiter);

 private:
  struct Feed {
    size_t tails = 0;
    WaitingReads reads;
    // The time of the timer that counts. A later one may be left over, and finds nothing to do.
    MonoTime timer_at = kNever;
  };
  // The work that a change of a feed leaves for the time after the lock.
  struct Work {
    PartitionId partition;
    std::vector<shard::ReadCall> calls;
    MonoTime timer_at = kNever;
  };

  Feed* Find(PartitionId partition) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  static Work TakeWork(PartitionId partition, Feed* feed);
  void Do(const Work& work) ABSL_LOCKS_EXCLUDED(mutex_);
  void OnAnswer(const shard::ReadCall& call, shard::ReadResult result);
  void OnTimer(PartitionId partition, MonoTime at);

  ClientParts& parts_;
  Mutex mutex_;
  TailPacer pacer_ ABSL_GUARDED_BY(mutex_);
  // The partitions that have tails.
  std::map<PartitionId, Feed> feeds_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
