// CommitPace keeps a partition from committing only appends whose callers have given up.
//
// An append cannot leave the log when its deadline passes. If more arrive than the disks or links
// can commit, each waits longer than the one before, until all are late. The fixed limits cannot
// prevent that, because they may hold minutes of work. A queue in front of the leader, such as
// gRPC's for the streams of a connection, has the same effect.
//
// Guarantees:
//   1. Nothing is refused until the partition is *overloaded*: it commits, but for an eighth of
//      their timeout only late appends. So a burst that fits its deadline loses nothing, and a
//      stall whose backlog commits quickly is no overload.
//   2. Then an append is refused if the bytes before it would take nearly all of its time, at the
//      best rate since the last late commit. Its own size does not count, so none starves.
//      The oldest uncommitted append must also have waited for a quarter of that time, so that
//      another caller's short deadlines get no patient append refused.
//   3. The overload ends when refusals and late commits cease, or if even a lone append is late.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <map>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"

namespace quorum::shard {

class CommitPace {
 public:
  // Returns false if the append must be refused. Otherwise Settle or Forget must follow. One
  // without a deadline is always admitted, and counts as neither timely nor late.
  bool Admit(PartitionId partition, raft::Token token, size_t bytes, MonoTime deadline,
             MonoTime now);
  // Takes the outcome of an append, also after its deadline. It ignores other tokens.
  void Settle(PartitionId partition, raft::Token token, bool committed, MonoTime now);
  void Forget(PartitionId partition) { partitions_.erase(partition); }

 private:
  struct Admitted {
    size_t bytes = 0;
    // The uncommitted bytes when it was admitted, with its own.
    size_t backlog = 0;
    MonoTime at;
    MonoTime deadline;
  };
  struct Pace {
    // The oldest comes first, because tokens rise. Bounded by raft::Config::appends_in_flight_max.
    std::map<raft::Token, Admitted> uncommitted;
    size_t backlog = 0;
    double bytes_per_second = 0;
    // Since when all commits have been late.
    MonoTime late_since = kNever;
    MonoTime overloaded_until = MonoTime::min();
  };

  static bool IsStanding(const Pace& pace, Duration timeout, MonoTime now);
  static void NoteCommit(const Admitted& append, MonoTime now, Pace* pace);

  // Only those with uncommitted appends, or whose last one ended in an overload.
  std::map<PartitionId, Pace> partitions_;
};

}  // namespace quorum::shard
