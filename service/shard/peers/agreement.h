// The facts on which a majority of a partition's voters agrees: the log, an image, and the time.
//
// A trim cannot be undone, so no single replica may decide it. The copy, the fold or the clock of
// the leader may be the wrong one. Followers report theirs in their Fetches, and these functions
// compare the reports. Except for DigestAgainst, the replica must lead.
//
// Thread: the shard thread.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/log_point.h"
#include "base/time.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

// The highest point below which a majority holds the same log as this leader; 0 if there is none.
Offset AgreedPoint(const HostedReplica& hosted);

// The digest of the majority, if this replica leads and `follower` has reported another one.
std::optional<raft::PointDigest> DigestAgainst(const HostedReplica& hosted,
                                               const ReplicaKey& follower);

// The result of comparing the leader's value with those of the other voters.
struct Tally {
  // A majority, with the leader, has the leader's value.
  bool agreed = false;
  // A member of a majority without the leader, which agrees on another value.
  std::optional<ReplicaKey> outvoted_by;
  // For people: who has which value. Empty unless values differ and the leader has no majority.
  std::string dispute;
};

// Compares the running digests at the newest committed point.
Tally TallyLogs(const HostedReplica& hosted);
// Compares the images for the open offer. `own` is that of the leader, if it has one.
Tally TallyImages(const HostedReplica& hosted, const ImageId& offered,
                  const std::optional<ImageId>& own);

// In milliseconds since the Unix epoch. A majority of the clocks shows at least `earliest`, and a
// majority at most `latest`.
struct AgreedTime {
  int64_t earliest = 0;
  int64_t latest = 0;
};
// Absent unless a majority, with the leader, has lately named clocks near the leader's.
std::optional<AgreedTime> AgreeOnTime(const ShardContext& context, const LeaderSessions& sessions,
                                      const HostedReplica& hosted);

// The clock of another node, and when this node has read it.
struct ClockReading {
  int64_t wall_time_ms = 0;
  MonoTime at;
};
// The clock that each voter has named in its latest answer to a Vote.
using VoteClocks = std::map<NodeId, ClockReading>;

// The time for a batch that this replica appends now. The time of a log never falls, so a clock
// that is far ahead would spoil all later batches. The result is this node's clock, unless a
// majority of the voters is far behind it. A new leader has not heard all voters yet, so during its
// first election timeout one such voter is enough, unless a majority confirms its clock. 0 keeps
// the time of the log, which only the first batch of an epoch may do.
int64_t TimeOfBatch(const ShardContext& context, const LeaderSessions& sessions,
                    const VoteClocks& votes, const HostedReplica& hosted, bool starts_epoch);

}  // namespace quorum::shard
