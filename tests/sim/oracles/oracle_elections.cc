// I1 to I4: an epoch has one leader, a replica votes once per epoch, and no message says more than
// the disk of its sender holds.
//
// A vote counts when a message about it leaves the node. Before that a crash may undo the vote, and
// nobody has relied on it. So the oracle compares the memory of a replica with its disk each time a
// message leaves. It notes a leadership when the election is won, and drops it again if the process
// ends before the leadership is on disk (Oracle::OnStopped).

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "tests/sim/oracles/oracle.h"

namespace quorum::sim {

void Oracle::NoteLeader(const ProcessId& process, PartitionId partition, Epoch epoch) {
  PartitionView& view = partitions_[partition];
  const auto [found, added] =
      view.leaders.try_emplace(epoch, Leadership{process.key, process.life, false});
  if (added) return;
  if (found->second.leader != process.key) {
    failure_.Report("I1", ToText(partition), " epoch ", epoch.value(), " is led by ",
                    ToText(found->second.leader), " and by ", ToText(process.key));
  } else {
    failure_.Report("I3", ToText(partition), " ", ToText(process.key), " leads epoch ",
                    epoch.value(), " a second time");
  }
}

void Oracle::CheckElection(const ProcessId& process, PartitionId partition, Epoch epoch) {
  PartitionView& view = partitions_[partition];
  const ReplicaLog& log = view.replicas[process.key].submitted;
  // The replica may have lost its office and its log later in this round.
  if (log.EndPoint().epoch != epoch) return;
  const VoterSet& voters = view.VotersOf(log);
  const auto votes = std::count_if(voters.begin(), voters.end(), [&](const Voter& voter) {
    const auto vote = view.votes.find(std::make_pair(epoch, voter.key));
    return voter.key == process.key || (vote != view.votes.end() && vote->second == process.key);
  });
  if (voters.Contains(process.key) && static_cast<size_t>(votes) >= voters.Majority()) return;
  failure_.Report("I1", ToText(partition), " ", ToText(process.key), " wins epoch ", epoch.value(),
                  " with the votes of ", votes, " of the voters ", ToText(voters));
}

void Oracle::NoteOffice(const ProcessId& process, PartitionId partition,
                        const raft::TraceEvent& event) {
  auto& leaders = partitions_[partition].leaders;
  if (event.kind == raft::TraceKind::kHighWatermark && event.to == raft::RoleKind::kLeader) {
    const auto led = leaders.find(event.epoch);
    if (led != leaders.end()) led->second.watermarks.emplace_back(queue_.now(), event.offset);
  }
  if (event.kind != raft::TraceKind::kTransition && event.kind != raft::TraceKind::kQuarantine)
    return;
  for (auto& [epoch, led] : leaders) {
    if (led.leader == process.key) led.ended = std::min(led.ended, queue_.now());
  }
}

void Oracle::OnTrace(const ProcessId& process, PartitionId partition,
                     const raft::TraceEvent& event) {
  touched_.insert(partition);
  NoteOffice(process, partition, event);
  if (event.kind == raft::TraceKind::kVoteRefused) statistics_.Add(Counter::kVotesRefused);
  if (event.kind == raft::TraceKind::kHighWatermark && event.to == raft::RoleKind::kLeader) {
    led_commits_[partition] = event.offset;
  }
  if (event.kind != raft::TraceKind::kTransition) return;
  if (event.to == raft::RoleKind::kProspective) {
    const raft::Replica* replica = find_replica_(process.key.id, partition);
    const auto* poll =
        replica == nullptr ? nullptr : std::get_if<raft::Prospective>(&replica->state().role);
    if (poll != nullptr && poll->leader_gone) statistics_.Add(Counter::kLeadersFoundGone);
  }
  if (event.to != raft::RoleKind::kLeader) return;
  statistics_.Add(Counter::kElections);
  elected_[partition] = event.epoch;
  NoteLeader(process, partition, event.epoch);
}

void Oracle::NoteVote(const ProcessId& process, PartitionId partition, Epoch epoch,
                      const ReplicaKey& candidate) {
  const auto [found, added] =
      partitions_[partition].votes.try_emplace(std::make_pair(epoch, process.key), candidate);
  if (added || found->second == candidate) return;
  failure_.Report("I2", ToText(partition), " ", ToText(process.key), " votes in epoch ",
                  epoch.value(), " for ", ToText(found->second), " and for ", ToText(candidate));
}

void Oracle::OnMessageLeaves(const ProcessId& process, PartitionId partition) {
  const raft::Replica* replica = find_replica_(process.key.id, partition);
  if (replica == nullptr || replica->quarantine().has_value()) return;
  touched_.insert(partition);
  const ElectionState& memory = replica->election();
  const std::optional<ElectionState>& disk =
      partitions_[partition].replicas[process.key].durable_election;
  if (!disk.has_value() || disk->epoch != memory.epoch || disk->leader != memory.leader) {
    failure_.Report("I4", ToText(partition), " ", ToText(process.key), " speaks in epoch ",
                    memory.epoch.value(), ", which is not on its disk");
  }
  if (partitions_[partition].replicas[process.key].replacing > 0) {
    failure_.Report("I4", ToText(partition), " ", ToText(process.key),
                    " speaks of a new log that is not on its disk");
  }
  if (replica->role() == raft::RoleKind::kCandidate) {
    NoteVote(process, partition, memory.epoch, process.key);
  }
}

void Oracle::OnVoteLeaves(const ProcessId& process, PartitionId partition, Epoch epoch,
                          const ReplicaKey& candidate) {
  const std::optional<ElectionState>& disk =
      partitions_[partition].replicas[process.key].durable_election;
  const bool stored = disk.has_value() && disk->epoch == epoch && disk->voted == candidate;
  if (!stored) {
    failure_.Report("I4", ToText(partition), " ", ToText(process.key), " votes in epoch ",
                    epoch.value(), " for ", ToText(candidate), " before it is on its disk");
  }
  NoteVote(process, partition, epoch, candidate);
}

void Oracle::CheckLeadership(const ProcessId& process, PartitionId partition,
                             const raft::Replica& replica) {
  if (replica.role() != raft::RoleKind::kLeader) return;
  const Epoch epoch = replica.election().epoch;
  const PartitionView& view = partitions_[partition];
  const auto found = view.leaders.find(epoch);
  if (found == view.leaders.end() || found->second.leader != process.key) {
    failure_.Report("I1", ToText(partition), " ", ToText(process.key), " leads epoch ",
                    epoch.value(), " without an election");
  } else if (found->second.life != process.life) {
    failure_.Report("I3", ToText(partition), " ", ToText(process.key), " goes on leading epoch ",
                    epoch.value(), " after a restart");
  }
}

}  // namespace quorum::sim
