// The records that the oracle keeps of each partition and each replica, across process lives. They
// are made of the writes, messages and answers of the product, as seen from outside. See oracle.h
// for the reason.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/record_batch.h"
#include "tests/sim/oracles/replica_log.h"
#include "tests/sim/world/event_queue.h"

namespace quorum::sim {

struct ReplicaView {
  // The log that the running process has submitted to its disk, synced or not.
  ReplicaLog submitted;
  // The log that is on the platter.
  ReplicaLog durable;
  // How many batches both logs have in common, from the beginning on. The replica may count only
  // these as durable. The platter can hold more: batches whose truncation is submitted, but not
  // synced yet.
  size_t agreed = 0;
  // The election state on the platter; absent until the birth of the replica is synced.
  std::optional<ElectionState> durable_election;
  // The election state as of the newest submitted write. It outlives a burial.
  ElectionState submitted_election;
  // Where the submitted log ended before the present round.
  Offset checked_end;
  // The highest values that the replica has shown in this process life: its high watermark, and the
  // end of what it shows to readers.
  Offset committed;
  Offset exposed;
  // The logs that were on the platter when the replica was buried or refilled. A leader of an epoch
  // below the key has not heard of that, and may still commit records because of such a log.
  std::multimap<Epoch, ReplicaLog> given_up;
  // The start as of the newest submitted write.
  LogStart start;
  // The number of submitted writes that replace the log and are not synced yet.
  int replacing = 0;
  // The highest log end that a Fetch has named, unless a leader has cut the log since. `cuts`
  // counts how often that has lowered the value.
  OffsetAndEpoch acknowledged;
  uint64_t cuts = 0;
  // A bit of one of its rows was flipped, so the replica may be quarantined at any time until it is
  // refilled. That row may have held the start.
  bool damaged = false;
  LogStart start_when_damaged;
  // The directory was wiped. This replica never returns.
  bool gone = false;
  // The replica has dropped its tombstone, because its topic was deleted.
  bool forgot = false;
  // A recovery has left the log behind, so both logs above are empty (oracle_recoveries.cc).
  bool left_behind = false;
  // Where that log ended when the replica learned of the recovery.
  std::optional<OffsetAndEpoch> superseded_end;

  void LeaveBehind() {
    submitted = durable = ReplicaLog();
    start = LogStart();
    agreed = 0;
    acknowledged = OffsetAndEpoch();
    left_behind = true;
  }

  Offset TrueDurableEnd() const {
    return agreed == 0 ? durable.origin().offset : submitted[agreed - 1].next_offset();
  }
};

// The leader of an epoch and its process life. `firm` is true once the leadership is on disk.
struct Leadership {
  ReplicaKey leader;
  uint64_t life = 0;
  bool firm = false;
  // When the leader has set which high watermark, and when it has lost its office.
  std::vector<std::pair<WorldTime, Offset>> watermarks = {};
  WorldTime ended = WorldTime::max();
};

// The batch that an offset and an epoch name together. No other batch may ever get this name.
struct NamedBatch {
  RecordBatch batch;
  // The epoch of the batch before it; 0 at the start of the log.
  Epoch previous;
  // How many submitted logs hold the batch.
  int holders = 0;
};

struct PartitionView {
  // They are in force in a log that holds no voter set yet.
  VoterSet first_voters;
  std::map<ReplicaKey, ReplicaView> replicas;
  // The records that any leader has committed. Only a recovery makes this log shorter.
  ReplicaLog committed;
  // For each batch of `committed`, the epoch whose leader committed it.
  std::vector<Epoch> committed_in;
  std::map<Epoch, Leadership> leaders;
  // The candidate that a replica has voted for, by epoch and replica.
  std::map<std::pair<Epoch, ReplicaKey>, ReplicaKey> votes;
  // By base offset and epoch.
  std::map<std::pair<int64_t, Epoch>, NamedBatch> names;
  // The first epoch of the newest recovery from a lost majority; 0 if there was none.
  Epoch recovered_in;

  // The set in force in a log: its latest one, committed or not.
  const VoterSet& VotersOf(const ReplicaLog& log) const {
    return log.voter_sets().empty() ? first_voters : log.voter_sets().back().voters;
  }
  const VoterSet& CommittedVoters() const { return VotersOf(committed); }
};

}  // namespace quorum::sim
