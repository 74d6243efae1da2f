// The parts of the second phase of a run that are about voters:
//
//   I16  A fault of one partition, or a strange entry about it, changes no other partition.
//   I17  The search for other nodes changes no epoch, vote, voter set or watermark.
//   I25  A partition has a leader within ten election timeouts after its voters can notice the
//        loss of the old one, if each voter set in use has a majority that lives.
//   I29  The voters of each partition become equal to its assignment.
//
// The first three can be judged only while no other fault happens. So the run makes one fault of
// its own for them, after everything else is healed.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/controller/catalog/catalog.h"
#include "tests/sim/world/sim_cluster.h"

namespace quorum::sim {
namespace {

// How often the controller may surprise an idle cluster with new plans.
constexpr int kWavesMax = 12;

bool Leads(const raft::Replica* replica) {
  return replica != nullptr && replica->role() == raft::RoleKind::kLeader &&
         !replica->quarantine().has_value();
}

}  // namespace

bool SimCluster::MustDrain(NodeId node, const PartitionFact& fact) const {
  const controller::Catalog& catalog = catalog_.catalog();
  if (catalog.FindDrain(node) == nullptr) return false;
  return std::any_of(catalog.brokers().begin(), catalog.brokers().end(), [&](const auto& other) {
    return !fact.NamesNode(other.first) && catalog.FindDrain(other.first) == nullptr;
  });
}

std::string SimCluster::WhatPlanMisses(PartitionId partition, const PartitionFact& fact) const {
  const VoterSet& voters = oracle_.partitions().at(partition).CommittedVoters();
  const VoterSet planned = MakeVoterSet(fact.voters).WithPlanVersion(fact.plans.rbegin()->first);
  if (voters != planned) {
    return absl::StrCat("has the voters ", ToText(voters), " instead of ", ToText(planned));
  }
  if (catalog_.catalog().moving().count(partition) > 0) return "has not reported its last move";
  for (const ReplicaKey& key : fact.voters) {
    if (nodes_[static_cast<size_t>(key.id.value() - 1)]->key() != key) {
      return absl::StrCat("keeps the lost voter ", ToText(key));
    }
    if (MustDrain(key.id, fact)) return absl::StrCat("keeps the draining voter ", ToText(key));
  }
  if (partition == kMetadataPartition) return "";
  for (const auto& node : nodes_) {
    if (options_.HasObservers() || fact.NamesVoter(node->key())) continue;
    if (node->Find(partition) == nullptr) continue;
    return absl::StrCat("keeps a removed replica on node ", node->id().value());
  }
  return "";
}

void SimCluster::AwaitLastMove(Duration quiet) {
  const Duration limit = 30 * (options_.raft.fetch_timeout + options_.disk.worn_extra);
  const VoterOptions& voters = options_.voters;
  const auto moves = [this] {
    return std::make_pair(catalog_.position(), world_.statistics.Get(Counter::kLeadsAskedBack));
  };
  for (int wave = 0; wave < kWavesMax; ++wave) {
    const auto before = moves();
    RunFor(quiet + std::max(voters.balance_after, voters.leader_return_after));
    if (moves() == before) return;
    NoteTargets();
    RunUntil(limit + UpkeepTime() + TransferTime(), "not up to date after a move",
             [this] { return WhatMembersMiss(); });
  }
  failure_.Report("stability", "replicas or leaders of an idle cluster move again and again");
}

bool SimCluster::CanElect(PartitionId partition) const {
  const auto lives = [&](const Voter& voter) {
    const SimNode& node = *nodes_[static_cast<size_t>(voter.key.id.value() - 1)];
    const raft::Replica* replica = node.Find(partition);
    return node.key() == voter.key && replica != nullptr && !replica->quarantine().has_value() &&
           !replica->election().promised_end.has_value();
  };
  const std::vector<const VoterSet*> sets = oracle_.SetsInUse(partition);
  return std::all_of(sets.begin(), sets.end(), [&](const VoterSet* voters) {
    return static_cast<size_t>(std::count_if(voters->begin(), voters->end(), lives)) >=
           voters->Majority();
  });
}

void SimCluster::CheckElectionsAfterKill() {
  const Duration election = options_.raft.election_timeout;
  faults_->KillInNextChange();
  operator_->ChangeOneVoter();
  for (int i = 0; i < 32 && !faults_->has_killed(); ++i) RunFor(election / 4);
  // The last moment at which each partition had a leader, or could not have one.
  std::map<PartitionId, WorldTime> excused;
  for (bool waiting = faults_->has_killed(); waiting && !failure_.over();) {
    waiting = false;
    for (const auto& entry : catalog_.partitions()) {
      const PartitionId partition = entry.first;
      WorldTime& since = excused.try_emplace(partition, queue_.now()).first->second;
      const bool led = std::any_of(nodes_.begin(), nodes_.end(),
                                   [&](const auto& node) { return Leads(node->Find(partition)); });
      if (led || !entry.second.created || !CanElect(partition)) {
        since = queue_.now();
        continue;
      }
      waiting = true;
      if (queue_.now() - since <= options_.raft.fetch_timeout + 10 * election) continue;
      failure_.Report("I25", ToText(partition), " has no leader, although its majorities live");
    }
    RunFor(election / 4);
  }
  faults_->EndKill();
}

void SimCluster::CheckProofsInChange() {
  if (!operator_->AddVoterDuringQuestions()) return;
  tracer_.Note(NodeId(0), "a voter is added during linearizable questions");
  world_.statistics.Add(Counter::kAdditionsDuringQuestions);
  NoteTargets();
  // The new voter copies the whole log.
  RunUntil(30 * (options_.raft.fetch_timeout + options_.disk.worn_extra) + UpkeepTime() +
               TransferTime() + options_.topics.deadline_max,
           "not up to date after an addition", [this] { return WhatMembersMiss(); });
}

SimCluster::Standings SimCluster::TakeStandings() const {
  Standings standings;
  for (const auto& node : nodes_) {
    for (const PartitionId& partition : node->Partitions()) {
      const raft::Replica& replica = *node->Find(partition);
      const ElectionState& election = replica.election();
      standings[{partition, node->id()}] = absl::StrCat(
          "epoch ", election.epoch.value(), ", vote ",
          ToText(election.voted.value_or(ReplicaKey())), ", leader ",
          ToText(election.leader.value_or(ReplicaKey())), ", voters ",
          ToText(replica.voters().Latest()), ", watermark ", replica.committed().value());
    }
  }
  return standings;
}

std::string SimCluster::WhatHasChanged(const Standings& before,
                                       std::optional<PartitionId> except) const {
  Standings after = TakeStandings();
  for (const auto& [replica, standing] : before) {
    if (replica.first == except || after[replica] == standing) continue;
    return absl::StrCat(ToText(replica.first), " node ", replica.second.value(), " goes from ",
                        standing, " to ", after[replica]);
  }
  return "";
}

// One request has a harmless poll for each partition. Between them stand entries for an unknown
// partition, and for `disturbed` with a log that is newer than the epoch of its candidate.
void SimCluster::SendStrangeVotes(SimNode& to, const SimNode& from, PartitionId disturbed) {
  const Lane lane = shard::LaneOf(disturbed, options_.lanes);
  shard::VoteBatch votes;
  for (const PartitionId& partition : to.Partitions()) {
    if (shard::LaneOf(partition, options_.lanes) != lane) continue;
    const Epoch epoch = to.Find(partition)->election().epoch;
    const PartitionId unknown{TopicId(partition.topic.value() + 1'000), partition.index};
    votes.entries.push_back({unknown, Epoch(epoch.value() + 7), {}, false});
    const Epoch last(partition == disturbed ? epoch.value() + 7 : 0);
    votes.entries.push_back({partition, epoch, {Offset(0), last}, true});
  }
  to.Receive(from.Identity(), to.key(), disturbed, std::move(votes));
}

void SimCluster::CheckIsolation() {
  const auto& partitions = catalog_.catalog().partitions();
  // Worn disks cost elections, and wrong clocks move starts, without any other fault.
  if (partitions.empty() || options_.disk.worn_ppm > 0 || ClocksWereWrong()) return;
  world_.statistics.Add(Counter::kIsolationTrials);
  const Standings before = TakeStandings();
  // A preferred leader whose election has failed asks again after a long pause.
  const auto asked = [this] { return world_.statistics.Get(Counter::kLeadsAskedBack); };
  const uint64_t asked_before = asked();
  const auto any_node = [this]() -> SimNode& { return *nodes_[prng_.Below(nodes_.size())]; };

  tracer_.Note(NodeId(0), "the nodes hear of strangers");
  for (const auto& node : nodes_) {
    const ReplicaKey stranger{NodeId(1'000), DirectoryId{prng_.Next() | 1, 1}};
    std::vector<ReplicaKey> found = {stranger, any_node().key()};
    if (const std::optional<ReplicaKey> met = network_.Discover(node->id())) found.push_back(*met);
    node->controller()->Introduce(found);
    (void)node->Post(kMetadataPartition, shard::DiscoveryCall{kMetadataPartition, found});
  }
  RunFor(options_.raft.election_timeout);
  std::string changed = WhatHasChanged(before, std::nullopt);
  if (asked() > asked_before) return;
  if (!changed.empty()) return failure_.Report("I17", changed);

  const PartitionId disturbed =
      std::next(partitions.begin(), static_cast<int64_t>(prng_.Below(partitions.size())))->first;
  tracer_.Note(NodeId(0), absl::StrCat("only ", ToText(disturbed), " is disturbed"));
  for (const auto& node : nodes_) {
    const SimNode& from = any_node();
    if (from.id() != node->id()) SendStrangeVotes(*node, from, disturbed);
    (void)node->Post(disturbed,
                     shard::ResignCall{disturbed, std::nullopt,
                                       [](raft::RaftError, const shard::LeaderHint&) {}});
  }
  RunFor(2 * options_.raft.fetch_timeout);
  changed = WhatHasChanged(before, disturbed);
  if (!changed.empty() && asked() == asked_before) failure_.Report("I16", changed);
}

}  // namespace quorum::sim
