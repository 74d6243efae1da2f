// I5 to I8, I10 and I11: the records that are committed, the disks that hold them, and the replicas
// that show them.
//
// Leaders decide what is committed. When a leader raises its high watermark, CheckMajority looks at
// the simulated disks of all voters: a majority must hold the record there. TakeCommitted then adds
// it to the committed log of the partition. All other replicas may show only records of that log.

#include <algorithm>

#include "tests/sim/oracles/oracle.h"

namespace quorum::sim {

// A new leader must hold everything that was committed in earlier epochs. It need not hold records
// of later epochs. These can exist already, because a candidate may count its votes late, when
// others have elected a newer leader.
void Oracle::CheckCompleteness(const ProcessId& process, PartitionId partition, Epoch epoch) {
  const PartitionView& view = partitions_[partition];
  const auto found = view.replicas.find(process.key);
  if (found == view.replicas.end()) return;
  const ReplicaLog& log = found->second.submitted;
  for (size_t i = 0; i < view.committed.size(); ++i) {
    if (view.committed_in[i] >= epoch) return;
    if (i < log.size() && IsSame(log[i], view.committed[i])) continue;
    failure_.Report("I6", ToText(partition), " ", ToText(process.key),
                    " was elected without the committed record at ",
                    view.committed[i].base_offset().value());
    return;
  }
}

void Oracle::CheckReplica(const ProcessId& process, PartitionId partition) {
  const raft::Replica* replica = find_replica_(process.key.id, partition);
  if (replica == nullptr) return;
  if (IsLeftBehind(process.key, partition)) return CheckLeftBehind(process, partition, *replica);
  if (replica->quarantine().has_value()) return TakeLastCommits(process, partition);
  ReplicaView& view = partitions_[partition].replicas[process.key];
  CheckLeadership(process, partition, *replica);
  CheckEnds(process, partition, *replica, view);
  CheckCommit(process, partition, *replica, view);
  CheckStart(process, partition, *replica, view);
  CheckVoters(process, partition, *replica, view);
  view.checked_end = view.submitted.end();
}

void Oracle::TakeLastCommits(const ProcessId& process, PartitionId partition) {
  const auto led = led_commits_.find(partition);
  if (led == led_commits_.end()) return;
  ReplicaView& view = partitions_[partition].replicas[process.key];
  TakeCommitted(partition, process, view, led->second, view.submitted_election.epoch);
}

void Oracle::CheckEnds(const ProcessId& process, PartitionId partition,
                       const raft::Replica& replica, ReplicaView& view) {
  if (replica.log().end() != view.submitted.end()) {
    failure_.Report("log", ToText(partition), " ", ToText(process.key), " believes to end at ",
                    replica.log().end().value(), " and has written up to ",
                    view.submitted.end().value());
  }
  // A new start counts as durable at once. OnMessageLeaves checks that nobody learns of it too
  // early.
  const Offset installed = view.replacing > 0 ? view.start.point().offset : Offset(0);
  if (replica.log().durable_end() > std::max(view.TrueDurableEnd(), installed)) {
    failure_.Report("I8", ToText(partition), " ", ToText(process.key), " counts ",
                    replica.log().durable_end().value(), " as durable; on its disk is ",
                    view.TrueDurableEnd().value());
  }
  if (replica.committed() < view.committed || replica.exposed() < view.exposed) {
    failure_.Report("I7", ToText(partition), " the watermark of ", ToText(process.key),
                    " fell from ", view.committed.value(), " to ", replica.committed().value());
  }
  if (replica.committed() > replica.log().end() || replica.exposed() > replica.committed()) {
    failure_.Report("I7", ToText(partition), " the watermark of ", ToText(process.key),
                    " lies beyond its log");
  }
}

void Oracle::CheckCommit(const ProcessId& process, PartitionId partition,
                         const raft::Replica& replica, ReplicaView& view) {
  const Offset committed = replica.committed();
  view.exposed = replica.exposed();
  if (committed <= std::max(view.committed, view.submitted.origin().offset)) return;
  const ReplicaLog& known = partitions_[partition].committed;
  const RecordBatch* last = view.submitted.EndingAt(committed);
  if (last == nullptr) {
    failure_.Report("I7", ToText(partition), " the watermark ", committed.value(), " of ",
                    ToText(process.key), " is no batch border");
    return;
  }
  const auto led = led_commits_.find(partition);
  const bool leads = led != led_commits_.end() && led->second >= committed;
  if (leads) CheckMajority(partition, replica, view, *last);
  if (!leads && committed > known.end()) {
    failure_.Report("I5", ToText(partition), " ", ToText(process.key), " shows ", committed.value(),
                    "; committed is ", known.end().value());
  }
  TakeCommitted(partition, process, view, committed, replica.election().epoch);
}

void Oracle::TakeCommitted(PartitionId partition, const ProcessId& process, ReplicaView& view,
                           Offset committed, Epoch epoch) {
  PartitionView& all = partitions_[partition];
  ReplicaLog& known = all.committed;
  for (size_t i = view.submitted.CountBelow(view.committed); i < view.submitted.size(); ++i) {
    const RecordBatch& batch = view.submitted[i];
    if (batch.next_offset() > committed) break;
    if (i < known.size()) {
      if (!IsSame(known[i], batch)) {
        failure_.Report("I5", ToText(partition), " ", ToText(process.key),
                        " shows another record at ", batch.base_offset().value(),
                        " than was committed");
      }
    } else {
      if (!known.Append(batch)) break;
      all.committed_in.push_back(epoch);
      statistics_.Add(Counter::kCommittedRecords, batch.record_count());
    }
  }
  view.committed = committed;
}

void Oracle::CheckMajority(PartitionId partition, const raft::Replica& replica,
                           const ReplicaView& view, const RecordBatch& last) {
  // If the leader lost its epoch in the same round, it is now in a later one, and the comparison
  // would be wrong.
  const bool still_leads = replica.role() == raft::RoleKind::kLeader;
  if (still_leads && last.epoch() != replica.election().epoch) {
    failure_.Report("I11", ToText(partition), " the watermark of epoch ",
                    replica.election().epoch.value(), " stands at ", last.next_offset().value(),
                    ", where the records are of epoch ", last.epoch().value());
  }
  const VoterSet& voters = partitions_[partition].VotersOf(view.submitted);
  const size_t holders = CountHolders(partition, voters, last);
  if (holders >= voters.Majority()) return;
  // The leader may have committed first, and appended its latest set later in the same round.
  const std::vector<LoggedVoters>& sets = view.submitted.voter_sets();
  if (sets.size() > 1 && sets.back().offset >= view.checked_end) {
    const VoterSet& before = sets[sets.size() - 2].voters;
    if (CountHolders(partition, before, last) >= before.Majority()) return;
  }
  failure_.Report("I8", ToText(partition), " epoch ", replica.election().epoch.value(),
                  " commits up to ", last.next_offset().value(), "; it is on the disks of ",
                  holders, " of ", voters.size(), " voters");
}

size_t Oracle::CountHolders(PartitionId partition, const VoterSet& voters,
                            const RecordBatch& batch) {
  const auto holds = [&](const ReplicaLog& log) {
    const RecordBatch* held = log.EndingAt(batch.next_offset());
    return held != nullptr && IsSame(*held, batch);
  };
  const auto& replicas = partitions_[partition].replicas;
  size_t holders = 0;
  for (const Voter& voter : voters) {
    const auto found = replicas.find(voter.key);
    if (found == replicas.end()) continue;
    const auto& given_up = found->second.given_up;
    const bool has_held = std::any_of(given_up.upper_bound(batch.epoch()), given_up.end(),
                                      [&](const auto& entry) { return holds(entry.second); });
    if (holds(found->second.durable) || has_held) ++holders;
  }
  return holders;
}

}  // namespace quorum::sim
