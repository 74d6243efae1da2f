// Retention finds the point of a log below which its topic keeps no record, by age or by size. With
// `delete` those records are deleted. With `compact` and history.ms they may be compacted, and the
// point is the *limit* of the history.
//
// Thread: the shard thread.

#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"
#include "base/log/log_start.h"
#include "service/shard/peers/agreement.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

// The bytes between two points: segment.bytes, or fewer if the topic keeps little more than that.
uint64_t PointDistance(const HostedReplica& hosted);

// Whether a log without a point needs one. The digest and the count of bytes begin there. A log
// without a policy gets points too, so that a later retention can free its space. Its first one
// waits for a whole segment, so that small logs spend no offset on it.
bool NeedsFirstPoint(const HostedReplica& hosted);

// All functions need a replica that leads, and whose log has a point.
class Retention {
 public:
  Retention(const ShardContext& context, const LeaderSessions& sessions, Agenda* agenda)
      : context_(context), sessions_(sessions), agenda_(*agenda) {}

  // The highest such point that is worth a new image; null if there is none. Asks for a look when
  // the next one expires, and raises an alarm while the clocks disagree.
  const PointState* FindExpired(const HostedReplica& hosted);
  // False while somebody may have raised the settings since this node has read the catalog. Asks
  // for another look then.
  bool HasFreshSettings(const HostedReplica& hosted);
  // Whether the newest records need a point, so that they can expire later.
  bool IsPointDue(const HostedReplica& hosted);

 private:
  bool IsPointDueByTime(const HostedReplica& hosted, int64_t kept_ms);
  void LookInMs(PartitionId partition, int64_t wait_ms);

  const ShardContext& context_;
  const LeaderSessions& sessions_;
  Agenda& agenda_;
};

}  // namespace quorum::shard
