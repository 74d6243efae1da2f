// ErasureDeadlines dates the oldest uncompacted record of each partition that is led here, and says
// when max.compaction.lag.ms demands a compaction.
//
// A leader knows the age of the records that it has seen arrive. It dates others by the point
// before them, which may be much older. An early compaction would cost a topic its history, so
// there it reads the time of the first record from the log.
//
// Thread: the shard thread.

#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class ErasureDeadlines {
 public:
  ErasureDeadlines(const ShardContext& context, Agenda* agenda)
      : context_(context), agenda_(*agenda) {}

  // If a compaction will be due later, this asks for a look then.
  bool IsFoldDue(const HostedReplica& hosted);
  // For a compaction that is due: whether it is late, and records above `limit` may be so too.
  bool LeavesOverdue(const HostedReplica& hosted, const PointState& limit) const;
  // A compaction is offered now that covers all records, and ends at `end`.
  void Restart(PartitionId partition, Offset end) { unfolded_[partition] = {end, context_.now}; }
  void Forget(PartitionId partition) { unfolded_.erase(partition); }

 private:
  // The records above the image that ends at `image_end`.
  struct Unfolded {
    Offset image_end = kOffsetLimit;
    // None of them is older. Absent while there are none, and kNever while their time is being
    // read.
    std::optional<MonoTime> since;
  };

  void ReadAge(const HostedReplica& hosted, Offset image_end, Duration share);
  // Converts a time of the log. One that is more than `ahead_max` in the future says nothing, so it
  // counts as overdue.
  MonoTime Dated(int64_t time_ms, Duration share, Duration ahead_max) const;

  const ShardContext& context_;
  Agenda& agenda_;
  std::map<PartitionId, Unfolded> unfolded_;
};

}  // namespace quorum::shard
