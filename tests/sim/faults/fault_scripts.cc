// Sequences of faults that random faults would hardly ever produce, because several things must go
// wrong in a particular order. Each sequence attacks one rule of the product:
//
//   EmptyVoters     Blank replicas must not elect a leader among themselves.
//   ForgetfulDisks  A replica must not truncate what it knows to be committed.
//   Depose          A leader that was replaced without knowing it must not give wrong answers.
//   Forge           A replica must not believe strangers that claim a leader or an epoch.
//   Move            Nodes must find each other after they have changed their addresses.

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/faults/faults.h"

namespace quorum::sim {

SimNode& Faults::NodeOf(const ReplicaKey& key) {
  return *nodes_[static_cast<size_t>(key.id.value() - 1)];
}

Faults::Links Faults::AllLinksOf(NodeId node) const {
  Links links;
  for (const auto& other : nodes_) {
    if (other->id() == node) continue;
    links.emplace_back(node, other->id());
    links.emplace_back(other->id(), node);
  }
  return links;
}

void Faults::StopFor(SimNode& node, Duration length) {
  if (node.up()) {
    node.Crash(true);
    OnStopped(node);
  }
  After(length, [this, &node] { StartAgain(node); });
}

void Faults::EmptyVoters() {
  for (const auto& [partition, fact] : world_.catalog.partitions()) {
    if (EmptyVoters(partition, fact)) return;
  }
}

bool Faults::CatalogSurvives(const std::vector<SimNode*>& stopped,
                             const std::vector<SimNode*>& wiped) {
  const VoterSet& voters = world_.oracle.partitions().at(kMetadataPartition).CommittedVoters();
  size_t left = 0;
  for (const ReplicaKey& voter : KeysOf(voters)) {
    SimNode* node = &NodeOf(voter);
    const auto is_among = [node](const std::vector<SimNode*>& nodes) {
      return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
    };
    const bool there = node->up() && node->key() == voter;
    if (there && !is_among(stopped) && !is_among(wiped)) ++left;
  }
  return left >= voters.Majority();
}

bool Faults::EmptyVoters(PartitionId partition, const PartitionFact& fact) {
  if (!fact.created || partition == kMetadataPartition) return false;
  std::vector<SimNode*> late;
  std::vector<SimNode*> wiped;
  std::vector<SimNode*> others;
  const auto destroyed = static_cast<size_t>(
      std::count_if(fact.voters.begin(), fact.voters.end(),
                    [&](const ReplicaKey& key) { return IsDestroyed(partition, key); }));
  for (const ReplicaKey& voter : fact.voters) {
    SimNode& node = NodeOf(voter);
    const bool may_wipe = destroyed + wiped.size() < (fact.voters.size() - 1) / 2;
    if (node.key() == voter && node.controller_stalled() &&
        !world_.catalog.WasBorn(partition, voter)) {
      late.push_back(&node);
    } else if (node.key() == voter && may_wipe && MayDestroyAll(node)) {
      wiped.push_back(&node);
    } else {
      others.push_back(&node);
    }
  }
  if (late.empty() || late.size() + wiped.size() <= fact.voters.size() / 2) return false;
  if (!CatalogSurvives(others, wiped)) return false;
  const Duration election = world_.options.raft.election_timeout;
  world_.tracer.Note(NodeId(0),
                     absl::StrCat("blank replicas of ", ToText(partition), " are to be alone"));
  for (SimNode* node : others) StopFor(*node, 24 * election);
  for (SimNode* node : late) node->StallController(24 * election);
  for (SimNode* node : wiped) {
    // Each node passed this check alone. Another partition may not survive the loss of both.
    if (!MayDestroyAll(*node)) continue;
    StopFor(*node, Duration::zero());
    world_.statistics.Add(Counter::kWipes);
    MarkDestroyed(*node);
    node->Wipe();
  }
  WakeAfter(late, wiped, 20);
  return true;
}

void Faults::WakeAfter(const std::vector<SimNode*>& late, const std::vector<SimNode*>& wiped,
                       int tries) {
  const bool joined = std::all_of(wiped.begin(), wiped.end(), [](SimNode* node) {
    return node->up() && node->controller()->registered();
  });
  if (joined || tries == 0) {
    for (SimNode* node : late) node->WakeController();
    return;
  }
  After(world_.options.raft.election_timeout / 2,
        [this, late, wiped, tries] { WakeAfter(late, wiped, tries - 1); });
}

void Faults::ForgetfulDisks() {
  const std::vector<ReplicaKey> voters = world_.catalog.partitions().at(RandomPartition()).voters;
  if (voters.size() < 3) return;
  const Duration election = world_.options.raft.election_timeout;
  // The first voter is cut off and falls behind. Then so many others forget their logs that they
  // form a majority together with it. The rest know what is committed. They are cut off meanwhile,
  // and find a leader without these records when they return.
  SimNode& behind = NodeOf(voters.front());
  const Links links = AllLinksOf(behind.id());
  for (const auto& [from, to] : links) world_.network.Cut(from, to);
  After(6 * election, [this, links, voters, election] {
    for (const auto& [from, to] : links) world_.network.Mend(from, to);
    for (size_t i = 1; i < voters.size(); ++i) {
      SimNode& node = NodeOf(voters[i]);
      if (i > voters.size() / 2) {
        const Links apart = AllLinksOf(node.id());
        for (const auto& [from, to] : apart) world_.network.Cut(from, to);
        After(20 * election, [this, apart] {
          for (const auto& [from, to] : apart) world_.network.Mend(from, to);
        });
        continue;
      }
      StopFor(node, Duration::zero());
      node.Forget();
    }
  });
}

void Faults::Depose() {
  const PartitionId partition = producers_.AnyPartition().value_or(RandomPartition());
  SimNode* leader = LeaderOf(partition);
  if (leader == nullptr) return;
  world_.statistics.Add(Counter::kLeadersDeposed);
  world_.tracer.Note(leader->id(), absl::StrCat("is to be deposed in ", ToText(partition)));
  const Duration length = 3 * world_.options.raft.fetch_timeout;
  CutOff(*leader, length);
  // A leader that sleeps wakes up with the calls that clients have sent in the meantime, and
  // handles them before it can hear of its successor.
  if (prng_.Chance(500'000)) return leader->Pause(length);
  // A leader that is awake soon resigns by itself. A false resignation lets the others elect long
  // before that, as they do if only its connections have broken.
  const raft::Replica& replica = *leader->Find(partition);
  std::vector<ReplicaKey> others;
  for (const Voter& voter : replica.voters().Latest()) {
    if (voter.key != leader->key()) others.push_back(voter.key);
  }
  const shard::EndBatch end{{shard::EndEntry{partition, replica.election().epoch, others}}};
  for (const ReplicaKey& key : others) NodeOf(key).Receive(leader->Identity(), key, partition, end);
}

void Faults::Forge() {
  const PartitionId partition = RandomPartition();
  SimNode& node = RandomNode();
  const raft::Replica* replica = node.up() ? node.Find(partition) : nullptr;
  if (replica == nullptr) return;
  // The message names the replica's own epoch, the next one, or one far above.
  const int64_t ahead = prng_.Chance(300'000) ? prng_.Between(100, 1'000'000) : prng_.Between(0, 1);
  const Epoch epoch(std::max<int64_t>(replica->election().epoch.value() + ahead, 1));
  const SimNode& other = RandomNode();
  const bool misrouted = other.id() != node.id() && prng_.Chance(300'000) && other.up();
  const ReplicaKey stranger{NodeId(static_cast<int32_t>(prng_.Between(1'000, 1'002))),
                            DirectoryId{prng_.Next() | 1, 1}};
  const shard::PeerIdentity from =
      misrouted ? other.Identity() : shard::PeerIdentity{stranger, Incarnation(1)};
  const ReplicaKey to = misrouted ? other.key() : node.key();
  shard::LaneRequestBody body;
  switch (prng_.Below(3)) {
    case 0:
      body = shard::BeginBatch{{shard::BeginEntry{partition, epoch}}};
      break;
    case 1:
      body = shard::EndBatch{{shard::EndEntry{partition, epoch, {node.key()}}}};
      break;
    default:
      body = shard::VoteBatch{
          {shard::VoteEntry{partition, epoch, {Offset(0), Epoch(0)}, prng_.Chance(500'000)}}};
  }
  world_.statistics.Add(Counter::kForgedMessages);
  node.Receive(from, to, partition, std::move(body));
}

void Faults::Move(SimNode& node) {
  if (node.up()) {
    node.Crash(false);
    AfterCrash(node);
  }
  node.Move();
}

}  // namespace quorum::sim
