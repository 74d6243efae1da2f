// StallClock decides whether a replica is current or may be stale (Freshness in replica_status.h).
//
// A replica that is partitioned away, or whose disk hangs, looks to its readers like one of an idle
// partition. The age of the leader's last confirmation cannot tell the two apart in time, because
// an idle fetch session confirms only every few seconds. So the clock measures how long the replica
// has been waiting for one of three things: a leader, an fsync, or records that it knows to be
// committed. An idle replica waits for none of them, and an ordinary election ends before the
// limit.
//
// Thread: the shard thread.

#pragma once

#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/raft/replica.h"
#include "service/shard/api/replica_status.h"

namespace quorum::shard {

class StallClock {
 public:
  // Call these around each step (one Raft event). `unreached` is a high watermark that a leader has
  // sent, and up to which the replica cannot serve reads yet.
  void BeforeStep(const raft::Replica& replica, MonoTime now);
  void AfterStep(const raft::Replica& replica, const raft::Event& event,
                 std::optional<Offset> unreached, MonoTime now);

  // `seen` is when the fetch session last heard from the leader, because an idle replica gets no
  // events. `resting` is true if the replica is quiesced: it has no timer of its own. `lacks_room`
  // is true if a leader sends this replica no records, because its disk is full.
  Freshness Judge(const raft::Replica& replica, const std::vector<raft::PeerSeen>& seen,
                  bool resting, bool lacks_room, MonoTime now) const;

 private:
  // The wait for an offset. It begins again when the offset changes.
  struct Wait {
    void Note(std::optional<Offset> awaited, MonoTime now);

    std::optional<Offset> offset;
    MonoTime since = kNever;
  };

  // The role and the epoch before the present step.
  bool led_ = false;
  Epoch epoch_;
  // When the replica last led, heard from its leader, or heard of an election. Absent before its
  // first step.
  std::optional<MonoTime> contact_;
  Wait sync_;
  Wait records_;
};

}  // namespace quorum::shard
