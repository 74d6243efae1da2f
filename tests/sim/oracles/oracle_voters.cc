#include "tests/sim/oracles/oracle_voters.h"

#include <algorithm>
#include <cstddef>
#include <variant>

namespace quorum::sim {
namespace {

// The voters of `a` that `b` lacks.
std::vector<ReplicaKey> Without(const VoterSet& a, const VoterSet& b) {
  std::vector<ReplicaKey> keys;
  for (const Voter& voter : a) {
    if (!b.Contains(voter.key)) keys.push_back(voter.key);
  }
  return keys;
}

size_t CountChanged(const VoterSet& a, const VoterSet& b) {
  return Without(a, b).size() + Without(b, a).size();
}

bool IsRefusal(const shard::LaneResponse& response) {
  const auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
  if (answer == nullptr) return std::holds_alternative<shard::RefusedRequest>(response.body);
  return answer->session.has_value() && answer->session->error != shard::SessionError::kNone;
}

bool IsCommitted(const PartitionView& view, const LoggedVoters& record) {
  const std::vector<LoggedVoters>& sets = view.committed.voter_sets();
  return std::any_of(sets.begin(), sets.end(), [&](const LoggedVoters& set) {
    return set.offset == record.offset && set.epoch == record.epoch;
  });
}

}  // namespace

void VoterOracle::OnStarted(const shard::PeerIdentity& identity) {
  sound_starts_.emplace(identity.key, identity.nonce);
}

void VoterOracle::OnForgotten(const ReplicaKey& key, const ReplicaKey& witness) {
  witnesses_.emplace(key, witness);
}

std::function<void(const shard::LaneResponse&)> VoterOracle::Watch(
    const ProcessId& process, const shard::LaneRequest& request) {
  const shard::PeerIdentity& from = request.envelope.from;
  OnHeard(process.key.id, from.key);
  if (!from.incarnation.has_value()) return nullptr;
  if (sound_starts_.count({from.key, from.nonce}) == 0) {
    if (witnesses_.count({from.key, process.key}) == 0) return nullptr;
    return [this, self = process.key, sender = from.key](const shard::LaneResponse& response) {
      if (IsRefusal(response)) return;
      failure_.Report("I27", ToText(self), " counts a start of ", ToText(sender),
                      " that has forgotten something");
    };
  }
  const Incarnation number = *from.incarnation;
  CountedStarts& counted = counted_[{process.key.id, process.life, from.key}];
  if (number == counted.newest) return nullptr;
  // The first start that a process hears may be that of a stranger, so the catalog may overrule it.
  const bool older = number < counted.newest && counted.first < counted.newest;
  return [this, &counted, number, older, self = process.key,
          sender = from.key](const shard::LaneResponse& response) {
    if (IsRefusal(response)) {
      if (older) statistics_.Add(Counter::kOlderStarts);
      return;
    }
    if (older) {
      failure_.Report("I27", ToText(self), " counts start ", number.value(), " of ", ToText(sender),
                      " after start ", counted.newest.value());
    }
    if (counted.first == Incarnation(0)) counted.first = number;
    counted.newest = std::max(counted.newest, number);
  };
}

void VoterOracle::OnSubmit(const storage::WriteSet& set) {
  for (const storage::Write& write : set.writes) {
    const auto* append = std::get_if<storage::AppendBatch>(&write);
    if (append == nullptr || !append->batch.control()) continue;
    submitted_.emplace_back(append->partition, append->batch.base_offset());
  }
}

void VoterOracle::AfterRound(const ProcessId& process) {
  for (const auto& [partition, offset] : std::exchange(submitted_, {})) {
    if (!options_.beyond_tolerance) CheckRecord(process.key, partition, offset);
  }
}

void VoterOracle::CheckRecord(const ReplicaKey& key, PartitionId partition, Offset offset) {
  const PartitionView& view = oracle_.partitions().at(partition);
  const std::vector<LoggedVoters>& sets = view.replicas.at(key).submitted.voter_sets();
  const auto after = std::find_if(sets.begin(), sets.end(),
                                  [&](const LoggedVoters& set) { return set.offset == offset; });
  if (after == sets.end() || after == sets.begin()) return;
  const LoggedVoters& before = *(after - 1);
  if (judged_.emplace(partition, offset, after->epoch).second) {
    VoterStep step{partition, key, after->voters};
    for (const ReplicaKey& added : Without(after->voters, before.voters)) step.added = added;
    for (const ReplicaKey& removed : Without(before.voters, after->voters)) step.removed = removed;
    CheckGuards(step, before, *after);
    CheckPlan(step, before.voters);
  }
  if (before.voters.Contains(key) && !after->voters.Contains(key) && !IsCommitted(view, *after)) {
    failure_.Report("I26", ToText(partition), " ", ToText(key), " holds its own removal at ",
                    offset.value(), ", which is not committed");
  }
}

void VoterOracle::CheckGuards(const VoterStep& step, const LoggedVoters& before,
                              const LoggedVoters& after) {
  const auto report = [&](const char* invariant, const char* what) {
    failure_.Report(invariant, ToText(step.partition), " ", ToText(step.leader), " changes ",
                    ToText(before.voters), " to ", ToText(after.voters), " at ",
                    after.offset.value(), what);
  };
  const PartitionView& view = oracle_.partitions().at(step.partition);
  if (!IsCommitted(view, before)) report("I12", ", and the set before is not committed");
  if (view.committed.EndPoint().epoch < after.epoch) {
    report("I12", ", and has committed nothing in its epoch");
  }
  if (CountChanged(before.voters, after.voters) > 1) report("I12", ", which is more than one step");
  if (!after.voters.Contains(step.leader)) report("I12", ", and so removes itself");
  if (!step.added.has_value() && !step.removed.has_value()) return;
  const auto heard = std::count_if(after.voters.begin(), after.voters.end(), [&](const Voter& one) {
    return !IsSilent(step.leader, one.key);
  });
  if (static_cast<size_t>(heard) < after.voters.Majority()) {
    report("tolerance", ", and has not heard a majority of the new set");
  }
}

void VoterOracle::CheckPlan(const VoterStep& step, const VoterSet& before) {
  const auto report = [&](const auto&... parts) {
    failure_.Report("plan", ToText(step.partition), " ", ToText(step.leader), " changes ",
                    ToText(before), " to ", ToText(step.voters), parts...);
  };
  if (step.voters.plan_version() < before.plan_version()) return report(", which is older");
  const auto& plans = catalog_.Fact(step.partition).plans;
  const auto plan = plans.find(step.voters.plan_version());
  if (plan == plans.end()) return report(", which is not committed");
  const auto assigns = [&](const ReplicaKey& key) { return Has(plan->second, key); };
  if (step.removed.has_value() && assigns(*step.removed)) report(", which assigns the removed one");
  if (!step.added.has_value()) return;
  if (!assigns(*step.added)) report(", which does not assign the added one");
  for (const Voter& voter : before) {
    if (assigns(voter.key) || !IsSilent(step.leader, voter.key)) continue;
    report(", before it has removed the silent ", ToText(voter.key));
  }
}

bool VoterOracle::IsSilent(const ReplicaKey& leader, const ReplicaKey& voter) {
  if (voter == leader) return false;
  // The clock of the leader may run half as fast as the world.
  const Duration limit = options_.raft.fetch_timeout * (options_.Has(FaultKind::kClock) ? 4 : 2);
  return queue_.now() - std::max(heard_[{leader.id, voter}], paused_until_[leader.id]) > limit;
}

void VoterOracle::Finish() {
  for (const auto& [partition, view] : oracle_.partitions()) {
    const std::vector<LoggedVoters>& sets = view.committed.voter_sets();
    for (size_t i = 1; i < sets.size(); ++i) {
      if (CountChanged(sets[i - 1].voters, sets[i].voters) == 0) continue;
      statistics_.Add(Counter::kVoterChanges);
      if (partition == kMetadataPartition) statistics_.Add(Counter::kCatalogVoterChanges);
    }
  }
}

}  // namespace quorum::sim
