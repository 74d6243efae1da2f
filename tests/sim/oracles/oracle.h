// Oracle: checks the safety invariants of docs/internals/protocol.md, "Invariants" after every
// round of every shard.
//
// It would be simple to ask the replicas how they voted, what their disks hold and what is
// committed, and to compare their answers. But a replica with a bug is wrong about exactly these
// things, and all replicas run the same code. So the oracle keeps records of its own. It sees each
// write when a node submits it, and again when the disk has synced it; it reads the disk after each
// crash; and it sees each message leave. After a round it compares the replicas with these records:
//
//   I1   An epoch has one leader, and a majority of the voter set in its log has voted for it.
//   I2   A replica votes for one candidate per epoch, also across restarts.
//   I3   A replica never leads the same epoch in two process lives.
//   I4   A message leaves only when the epoch that it speaks of is on the disk of its sender.
//   I5   An offset and an epoch together name the same record in every log.
//   I6   A leader has every record that was committed in earlier epochs.
//   I7   The high watermark of a replica never falls while its process lives.
//   I8   The disks of a majority of the set in force hold every committed record.
//   I10  No replica truncates a committed record.
//   I11  A leader commits nothing before the first record of its own epoch.
//   I12  The voter set in force of a replica is the latest one of its log.
//   I13  The start of a log carries the voter set that was in force there.
//   I20  The start of a log falls only by a refill or a burial, and all below it is committed.
//   I22  No replica supports a log that is shorter than one that it has acknowledged.
//   I28  A replica that a recovery has left behind keeps its log, and takes no part any more.
//
// Other oracles check the answers to clients (I9, I14, I18: oracle_clients.h, oracle_producers.h),
// the fetch sessions (oracle_sessions.h), the catalog (oracle_catalog.h), the content of starts and
// images (oracle_snapshots.h), and changes of the voters (oracle_voters.h).
//
//   oracle.cc            starts and ends of processes, submitted and synced writes
//   oracle_elections.cc  I1 to I4
//   oracle_commits.cc    I5 to I8, I10, I11
//   oracle_starts.cc     I12, I13, I20, I22
//   oracle_recoveries.cc I28, and the records that a recovery gives up
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/recovery/recovery_plan.h"
#include "service/raft/replica.h"
#include "service/raft/trace.h"
#include "service/shard/api/peer_messages.h"
#include "storage/api/write_set.h"
#include "tests/sim/disk/memory_image.h"
#include "tests/sim/oracles/oracle_state.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/failure.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {

// One process life of a node. `life` tells the processes of one data directory apart.
struct ProcessId {
  ReplicaKey key;
  uint64_t life = 0;
};

class Oracle {
 public:
  // Returns the replica of a partition in the running process of `node`, or null.
  using FindReplica = std::function<const raft::Replica*(NodeId, PartitionId)>;

  Oracle(const EventQueue* queue, Failure* failure, Statistics* statistics,
         FindReplica find_replica)
      : queue_(*queue),
        failure_(*failure),
        statistics_(*statistics),
        find_replica_(std::move(find_replica)) {}

  // --- events of the simulated world ---

  void OnPartition(PartitionId partition, const VoterSet& voters,
                   const OffsetAndEpoch& origin = {});
  // The directory was formatted with a replica of `__metadata`.
  void OnFounded(const ReplicaKey& key);
  // The process ended; `image` is what its disk holds.
  void OnStopped(const ReplicaKey& key, const storage::MemoryImage& image);
  // A new process has recovered `image` from its disk. `synced` is false if the recovery did not
  // sync: the end of the image may then exist in the page cache only.
  void OnStarted(const ProcessId& process, const storage::MemoryImage& image, bool synced);
  void OnWiped(const ReplicaKey& key);
  void OnDamaged(const ReplicaKey& key, PartitionId partition);
  // The plan was applied to the base, whose disk holds `image`. Returns the offset from which on
  // the committed log has changed. Call OnStopped for each node after the last partition.
  Offset OnRecovered(const PlannedRecovery& planned, const storage::MemoryImage& image);

  // --- events of the product ---

  // Drops the writes to logs that a recovery has left behind. All oracles get only the rest.
  storage::WriteSet WithoutLeftBehind(const ReplicaKey& key, storage::WriteSet set);
  void OnSubmit(const ProcessId& process, const storage::WriteSet& set);
  void OnSynced(const ProcessId& process, const storage::WriteSet& set);
  void OnTrace(const ProcessId& process, PartitionId partition, const raft::TraceEvent& event);
  void OnMessageLeaves(const ProcessId& process, PartitionId partition);
  void OnVoteLeaves(const ProcessId& process, PartitionId partition, Epoch epoch,
                    const ReplicaKey& candidate);
  void OnFetchLeaves(const ProcessId& process, const shard::FetchBatch& fetch);
  // A request for votes has reached the process. Returns the function that must get its answer.
  std::function<void(const shard::LaneResponse&)> WatchVotes(const ProcessId& process,
                                                             const shard::VoteBatch& votes);
  // A round of a shard is over. Checks the partitions that the round has changed.
  void AfterRound(const ProcessId& process);
  // Checks one replica, whether or not a round has changed it.
  void CheckReplica(const ProcessId& process, PartitionId partition);

  // --- for other checkers ---

  const ReplicaLog& Committed(PartitionId partition) { return partitions_[partition].committed; }
  const std::map<PartitionId, PartitionView>& partitions() const { return partitions_; }
  // The committed voter set, and each newer one that is in some log and may still be committed.
  std::vector<const VoterSet*> SetsInUse(PartitionId partition) const;
  bool IsLeftBehind(const ReplicaKey& key, PartitionId partition) const;
  // Whether a recovery has ended the generation of this epoch.
  bool IsBeforeRecovery(PartitionId partition, Epoch epoch) const;

 private:
  // A vote or poll for a log that is too short, unless a leader has cut the voter's log meanwhile.
  struct ShortVote {
    PartitionId partition;
    OffsetAndEpoch log_end;
    uint64_t cuts = 0;
  };

  void SubmitTrim(const ProcessId& process, const storage::TrimLog& trim);
  void SubmitReplacement(const ProcessId& process, const storage::ReplaceLog& replace);
  void SubmitBurial(const ProcessId& process, const storage::BuryReplica& burial);
  // The replica deletes its log on its own account. Leaders from epoch `known_from` on know that.
  void GiveUpLog(const ProcessId& process, PartitionId partition, Epoch known_from);
  void CheckStart(const ProcessId& process, PartitionId partition, const raft::Replica& replica,
                  const ReplicaView& view);
  void CheckVoters(const ProcessId& process, PartitionId partition, const raft::Replica& replica,
                   const ReplicaView& view);
  void CheckShortVotes(const ProcessId& process);
  // Notes what the replica has committed as a leader in this round, before it has ceased to work.
  void TakeLastCommits(const ProcessId& process, PartitionId partition);
  void NoteOffice(const ProcessId& process, PartitionId partition, const raft::TraceEvent& event);

  void Apply(const ProcessId& process, const storage::Write& write);
  void ApplyDurable(const ProcessId& process, const storage::Write& write);
  void SubmitBatch(const ProcessId& process, PartitionId partition, const RecordBatch& batch);
  void SubmitTruncation(const ProcessId& process, PartitionId partition, Offset end);
  void NameBatch(PartitionId partition, PartitionView& view, const ReplicaLog& log,
                 const RecordBatch& batch);
  void ForgetName(PartitionView& view, const RecordBatch& batch, bool lost);
  void Reload(const ReplicaKey& key, const storage::MemoryImage& image);

  bool IsWatched(const ReplicaKey& key, const storage::Write& write);
  void CheckLeftBehind(const ProcessId& process, PartitionId partition,
                       const raft::Replica& replica);

  void NoteLeader(const ProcessId& process, PartitionId partition, Epoch epoch);
  void NoteVote(const ProcessId& process, PartitionId partition, Epoch epoch,
                const ReplicaKey& candidate);
  void CheckLeadership(const ProcessId& process, PartitionId partition,
                       const raft::Replica& replica);
  void CheckEnds(const ProcessId& process, PartitionId partition, const raft::Replica& replica,
                 ReplicaView& view);
  void CheckCompleteness(const ProcessId& process, PartitionId partition, Epoch epoch);
  void CheckElection(const ProcessId& process, PartitionId partition, Epoch epoch);
  void CheckCommit(const ProcessId& process, PartitionId partition, const raft::Replica& replica,
                   ReplicaView& view);
  // Notes that the records of `view` below `committed` are committed.
  void TakeCommitted(PartitionId partition, const ProcessId& process, ReplicaView& view,
                     Offset committed, Epoch epoch);
  void CheckMajority(PartitionId partition, const raft::Replica& replica, const ReplicaView& view,
                     const RecordBatch& last);
  // How many of the voters have, or had, the batch on their disks.
  size_t CountHolders(PartitionId partition, const VoterSet& voters, const RecordBatch& batch);

  const EventQueue& queue_;
  Failure& failure_;
  Statistics& statistics_;
  const FindReplica find_replica_;
  std::map<PartitionId, PartitionView> partitions_;
  std::set<PartitionId> touched_;
  // The partitions whose replica won an election in this round, and the epoch of that election.
  std::map<PartitionId, Epoch> elected_;
  // The high watermark that the replica has set as a leader in this round. The replica may have
  // lost its leadership later in the same round.
  std::map<PartitionId, Offset> led_commits_;
  // Granted in this round.
  std::vector<ShortVote> short_votes_;
};

// The empty id for a write that belongs to the node.
PartitionId PartitionOf(const storage::Write& write);
std::vector<ReplicaKey> KeysOf(const VoterSet& voters);

// Short forms for failure reports, such as "[1:0]" and "2/4711".
std::string ToText(PartitionId partition);
std::string ToText(const ReplicaKey& key);
std::string ToText(const std::vector<ReplicaKey>& keys);
std::string ToText(const VoterSet& voters);

}  // namespace quorum::sim
