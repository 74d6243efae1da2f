// I12, I13, I20 and I22: replicas that trim their log, install a snapshot, or give up their log.
//
// An installation is judged as what it stands for: a truncation, and an append of committed
// batches. So the rules for truncations also find a snapshot that is installed over acknowledged
// records.

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "tests/sim/oracles/oracle.h"

namespace quorum::sim {

void Oracle::SubmitTrim(const ProcessId& process, const storage::TrimLog& trim) {
  ReplicaView& view = partitions_[trim.partition].replicas[process.key];
  const Offset start = trim.start.point().offset;
  if (start < view.start.point().offset || trim.start.image.end < view.start.image.end) {
    failure_.Report("I20", ToText(trim.partition), " ", ToText(process.key),
                    " moves its start or its image back, to ", start.value(), " and ",
                    trim.start.image.end.value());
  }
  if (start > view.start.point().offset) statistics_.Add(Counter::kTrims);
  view.start = trim.start;
}

void Oracle::GiveUpLog(const ProcessId& process, PartitionId partition, Epoch known_from) {
  TakeLastCommits(process, partition);
  ReplicaView& view = partitions_[partition].replicas[process.key];
  view.given_up.emplace(known_from, view.durable);
  view.submitted = ReplicaLog();
  view.start = LogStart();
  view.agreed = 0;
  view.committed = Offset(0);
  view.exposed = Offset(0);
}

void Oracle::SubmitBurial(const ProcessId& process, const storage::BuryReplica& burial) {
  GiveUpLog(process, burial.partition, kEpochLimit);
  PartitionView& all = partitions_[burial.partition];
  const std::vector<LoggedVoters>& sets = all.committed.voter_sets();
  const bool has_voted = std::any_of(sets.begin(), sets.end(), [&](const LoggedVoters& set) {
    return set.voters.Contains(process.key);
  });
  // A former voter may return, and then owes what it has acknowledged. Nobody has counted the
  // acknowledgements of an observer.
  if (has_voted) return;
  ReplicaView& view = all.replicas[process.key];
  view.acknowledged = OffsetAndEpoch();
  ++view.cuts;
}

void Oracle::SubmitReplacement(const ProcessId& process, const storage::ReplaceLog& replace) {
  const PartitionId partition = replace.partition;
  ReplicaView& view = partitions_[partition].replicas[process.key];
  ++view.replacing;
  if (replace.start.state == nullptr) {
    const raft::Replica* replica = find_replica_(process.key.id, partition);
    return GiveUpLog(process, partition,
                     replica == nullptr ? kEpochLimit : replica->election().epoch);
  }
  const OffsetAndEpoch start = replace.start.point();
  const ReplicaLog prefix = Committed(partition).Below(start.offset);
  if (prefix.EndPoint() != start || start.offset < view.start.point().offset) {
    return failure_.Report("I20", ToText(partition), " ", ToText(process.key),
                           " installs the start ", start.offset.value(),
                           ", which is not committed or lies below its own");
  }
  const size_t kept = CountAgreed(view.submitted, prefix);
  if (kept < view.submitted.size()) {
    // In a run that loses too many disks, the oracle may know another history than the replica.
    if (start.offset >= view.committed) view.committed = Offset(0);
    SubmitTruncation(process, partition, view.submitted[kept].base_offset());
  }
  if (kept == 0) view.submitted = ReplicaLog(prefix.origin());
  for (size_t i = kept; i < prefix.size(); ++i) SubmitBatch(process, partition, prefix[i]);
  view.start = replace.start;
  view.committed = start.offset;
}

void Oracle::CheckStart(const ProcessId& process, PartitionId partition,
                        const raft::Replica& replica, const ReplicaView& view) {
  const auto report = [&](const char* invariant, const auto&... parts) {
    failure_.Report(invariant, ToText(partition), " ", ToText(process.key), parts...);
  };
  const OffsetAndEpoch start = view.start.point();
  if (replica.log().StartPoint() != start ||
      replica.log().EndPoint() != view.submitted.EndPoint()) {
    report("I20", " is wrong about the start or the last epoch of its log");
  }
  if (view.submitted.EndPoint() >= view.acknowledged) return;
  if (view.submitted_election.promised_end < view.acknowledged) {
    report("I22", " neither holds nor promises the acknowledged end ",
           view.acknowledged.offset.value());
  }
  if (replica.role() == raft::RoleKind::kProspective ||
      replica.role() == raft::RoleKind::kCandidate) {
    report("I22", " campaigns below the acknowledged end ", view.acknowledged.offset.value());
  }
}

void Oracle::CheckVoters(const ProcessId& process, PartitionId partition,
                         const raft::Replica& replica, const ReplicaView& view) {
  const std::vector<LoggedVoters>& sets = view.submitted.voter_sets();
  if (sets.empty()) return;
  const Offset start = view.start.point().offset;
  const auto below = std::find_if(sets.rbegin(), sets.rend(),
                                  [&](const LoggedVoters& set) { return set.offset < start; });
  if (below != sets.rend() && replica.voters().At(start) != below->voters) {
    failure_.Report("I13", ToText(partition), " ", ToText(process.key),
                    " has lost the voter set below its start ", start.value());
  }
  if (replica.voters().LatestOffset() != sets.back().offset ||
      replica.voters().Latest() != sets.back().voters) {
    failure_.Report("I12", ToText(partition), " ", ToText(process.key), " counts the voters ",
                    ToText(replica.voters().Latest()), ", and its log says ",
                    ToText(sets.back().voters));
  }
}

void Oracle::OnFetchLeaves(const ProcessId& process, const shard::FetchBatch& fetch) {
  if (!shard::IsReplica(fetch.fetcher)) return;
  for (const shard::FetchEntry& entry : fetch.entries) {
    const bool asks =
        entry.refill == raft::Refill::kAsking || entry.refill == raft::Refill::kDemanding;
    if (entry.withdraw || asks || IsLeftBehind(process.key, entry.partition)) continue;
    OffsetAndEpoch& end = partitions_[entry.partition].replicas[process.key].acknowledged;
    end = std::max(end, OffsetAndEpoch{entry.fetch_offset, entry.last_fetched_epoch});
  }
}

// An answer may wait for a sync while its replica acknowledges more. So only what was acknowledged
// when the request arrived counts.
std::function<void(const shard::LaneResponse&)> Oracle::WatchVotes(const ProcessId& process,
                                                                   const shard::VoteBatch& votes) {
  std::map<PartitionId, ShortVote> too_short;
  for (const shard::VoteEntry& entry : votes.entries) {
    const raft::Replica* replica = find_replica_(process.key.id, entry.partition);
    if (replica == nullptr) continue;
    // A replica may repeat a vote that it has given.
    const ElectionState& election = replica->election();
    if (!entry.pre_vote && election.epoch == entry.epoch && election.voted.has_value()) continue;
    const ReplicaView& view = partitions_[entry.partition].replicas[process.key];
    if (entry.log_end >= view.acknowledged) continue;
    too_short.emplace(entry.partition, ShortVote{entry.partition, entry.log_end, view.cuts});
  }
  return [this, too_short](const shard::LaneResponse& response) {
    const auto* answer = std::get_if<shard::HeaderAnswer>(&response.body);
    if (answer == nullptr) return;
    for (const auto& entry : answer->entries) {
      const auto found = too_short.find(entry.partition);
      if (entry.granted && found != too_short.end()) short_votes_.push_back(found->second);
    }
  };
}

void Oracle::CheckShortVotes(const ProcessId& process) {
  for (const ShortVote& vote : std::exchange(short_votes_, {})) {
    const ReplicaView& view = partitions_[vote.partition].replicas[process.key];
    if (view.cuts != vote.cuts) continue;
    failure_.Report("I22", ToText(vote.partition), " ", ToText(process.key),
                    " supports a log that ends at ", vote.log_end.offset.value(), " of epoch ",
                    vote.log_end.epoch.value(), ", and has acknowledged ",
                    view.acknowledged.offset.value(), " of epoch ",
                    view.acknowledged.epoch.value());
  }
}

}  // namespace quorum::sim
