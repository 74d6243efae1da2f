// ReplicaProgress: what a leader knows of another replica in its epoch (docs/internals/protocol.md,
// "DescribeQuorum", "High watermark").
//
// Guarantees:
//   1. durable_end is the offset that the replica has acknowledged in this epoch, by a Fetch at
//      which both logs agreed. It never falls while the process of the replica runs;
//   2. a replica may restart and ask for less than it has acknowledged. It has lost records, so it
//      is marked as rolled back and no longer counts in this epoch.
//
// Thread: a plain value.

#pragma once

#include <chrono>
#include <optional>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/messages.h"

namespace quorum::raft {

// A leader forgets an observer that has been silent for longer than this.
inline constexpr Duration kObserverSilenceMax = std::chrono::seconds(300);

struct ReplicaProgress {
  // Unknown until the replica's first Fetch of this epoch.
  std::optional<Offset> durable_end;
  Incarnation incarnation;
  // The time of the last accepted Fetch, or of a later sign of life through the fetch session.
  std::optional<MonoTime> last_fetch;
  // The last time at which the replica held the whole log that the leader had at some moment.
  std::optional<MonoTime> last_caught_up;
  // The time of the last accepted Fetch, and the leader's log end at that time. A sign of life
  // through the session does not change them, because the leader's log may have grown meanwhile.
  std::optional<MonoTime> fetched_at;
  Offset leader_end_at_last_fetch;
  // When durable_end has changed last.
  MonoTime advanced_at = {};
  // The watermark that the replica has named in a Fetch.
  std::optional<Offset> known_high_watermark;
  bool rolled_back = false;
  // From the newest Fetch; see FetchRequest.
  std::optional<OffsetAndEpoch> loading;
  bool refilling = false;
  ReplicaReport report;

  // Notes an accepted Fetch at `offset`. Returns false if it is an old Fetch that arrives late: its
  // offset is below the one that the same start of the replica has acknowledged already.
  // A `pipelined` Fetch keeps `fetched_at` and its log end until that end is reached. Such Fetches
  // trail the log by a round trip, so they would never reach the end at the Fetch before.
  bool OnFetch(Offset offset, Incarnation from, Offset leader_end, MonoTime now,
               bool pipelined = false);

  // Notes that the replica was alive at `at`, and that its log has not changed since its last
  // Fetch. `at` may be in the past. Ignored before the first Fetch.
  void OnSeen(MonoTime at, Offset leader_end);

  // For an observer: it has been silent for so long that the leader forgets it.
  bool HasVanished(MonoTime now) const {
    return !last_fetch.has_value() || now - *last_fetch > kObserverSilenceMax;
  }

  // The log end that counts for the watermark; empty if none does.
  std::optional<Offset> Counted() const {
    return rolled_back ? std::optional<Offset>() : durable_end;
  }
};

}  // namespace quorum::raft
