// Agenda: the partitions whose start may have to move or whose voters must change, and the alarms
// of those whose start cannot move.
//
// The parts that move starts keep few states. Each looks at a replica, and does the next thing that
// is missing. The router lets them look at the end of a round, and only at the partitions on this
// agenda. So an idle partition costs nothing.
//
// Thread: the shard thread.

#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/state/deadline_set.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class Agenda {
 public:
  explicit Agenda(const ShardContext& context) : context_(context) {}

  // Asks for a look at `at`, or earlier. Each look clears the time, so a part must ask again in
  // each look.
  void LookAt(PartitionId partition, MonoTime at);
  void LookNow(PartitionId partition) { LookAt(partition, context_.now); }
  void LookAfterRetry(PartitionId partition) {
    LookAt(partition, RoundUp(context_.now + context_.config.snapshots.retry,
                              context_.config.raft.timer_grid));
  }
  std::vector<PartitionId> TakeDue();
  MonoTime next_deadline() const { return deadlines_.next(); }

  // Raises an alarm, or ends it if `text` is empty.
  void SetAlarm(PartitionId partition, Alarm alarm, const std::string& text);
  // The texts of all alarms of the partition.
  std::string Alarms(PartitionId partition) const;
  void EndAlarms(PartitionId partition);

 private:
  const ShardContext& context_;
  std::map<PartitionId, MonoTime> filed_;
  DeadlineSet<PartitionId> deadlines_;
  std::map<PartitionId, std::map<Alarm, std::string>> alarms_;
};

}  // namespace quorum::shard
