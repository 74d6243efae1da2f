// Creates and deletes the replicas of this node as the catalog demands
// (docs/internals/architecture.md, "The catalog"). A replica that starts with the wrong voters
// could elect a leader without the committed records, and a replica that is deleted too early loses
// data. So there are five rules:
//
//   1. Nothing is done before the catalog was read up to a high watermark that a leader has named
//      since this start, or while a newer catalog is loaded.
//   2. A replica starts with the partition's first voters only if the assignment names this node
//      and directory, the directory never held the partition, no earlier process has acted on its
//      creation, and the catalog still says "creating". Every other replica starts without voters.
//   3. Data is deleted only after a committed record has deleted the partition, never because
//      another node does not know the partition. A fold removes that record. So a topic counts as
//      deleted if a complete catalog lacks it and has given out its id. A replica of a living topic
//      is deleted only after it has read its own committed removal (local_plans.cc).
//   4. The votes of a deleted replica are kept in its tombstone, and a later replica of the
//      partition starts with them.
//   5. From format level 1 on, the tombstones of a deleted topic are dropped. No replica is created
//      before the catalog contains this process, because an older catalog may still have that
//      topic.

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "service/base/generation.h"
#include "service/base/plant.h"
#include "service/controller/catalog/plans.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

// How many new partitions of one topic elect their first leader at the same time on this node. If
// ten thousand elect at once on a slow machine, the answers arrive after their timeouts. The
// replicas then campaign again, which slows the machine further and deposes the new leaders.
constexpr size_t kElectingMax = 1'000;
// A partition that lacks a majority must not hold back the others permanently. So it counts as
// electing for only so many fetch timeouts.
constexpr int kElectingTimeouts = 5;

// The planted bug LateReplicaTakesFirstVoters compares only the node ids. So a replica on a new
// directory takes the first voters too.
bool IsSame(const ReplicaKey& self, const ReplicaKey& key) {
  return Planted(Plant::kLateReplicaTakesFirstVoters) ? self.id == key.id : self == key;
}

std::optional<size_t> PlaceOf(const ReplicaKey& self, const PartitionPlan& plan) {
  const auto found = std::find_if(plan.assignment.begin(), plan.assignment.end(),
                                  [&](const ReplicaKey& key) { return IsSame(self, key); });
  if (found == plan.assignment.end()) return std::nullopt;
  return static_cast<size_t>(found - plan.assignment.begin());
}

// The replicas that a new one may ask for its leader. A lost directory is left out, because it may
// return with an old majority before the catalog has heard of the partition's recovery.
std::vector<ReplicaKey> Others(const ControllerState& state, const PartitionPlan& plan) {
  std::vector<ReplicaKey> others;
  for (const std::vector<ReplicaKey>* keys : {&plan.assignment, &plan.leaving}) {
    std::copy_if(keys->begin(), keys->end(), std::back_inserter(others), [&](const auto& key) {
      return key != state.config.self && !state.catalog.IsLost(key);
    });
  }
  return others;
}

VoterSet InitialVoters(const ControllerState& state, const PartitionPlan& plan) {
  std::vector<Voter> voters;
  for (ReplicaKey key : plan.assignment) {
    if (Planted(Plant::kLateReplicaTakesFirstVoters) &&
        state.catalog.FindBroker(key.id) != nullptr) {
      key = state.catalog.FindBroker(key.id)->key;
    }
    if (IsSame(state.config.self, key)) key = state.config.self;
    voters.push_back(Voter{key, ""});
  }
  return VoterSet(std::move(voters));
}

bool IsFirstBirth(const ControllerState& state, const PartitionPlan& plan) {
  if (Planted(Plant::kLateReplicaTakesFirstVoters)) return true;
  return state.tombstones.count(plan.id) == 0 && plan.life == PartitionLife::kCreating &&
         plan.created_at >= state.stored_position;
}

// The catalog may have changed while a replica was created or deleted, so all partitions are
// checked again. That takes long, so it happens once after the last replica and not after each of
// thousands.
void FinishAct(ControllerState& state) {
  if (--state.acts_in_flight == 0) state.act_again = true;
}

void Give(ControllerState& state, const PartitionPlan& plan, std::optional<size_t> place) {
  shard::BirthCall call;
  call.partition = plan.id;
  call.policy = state.catalog.FindTopic(plan.id.topic)->policy;
  call.origin = plan.origin;
  call.discovery_peers = Others(state, plan);
  const auto tombstone = state.tombstones.find(plan.id);
  if (tombstone != state.tombstones.end()) call.election = tombstone->second;
  // Otherwise the new replica could load the log of an old majority, and be superseded with it.
  if (IsLaterGeneration(call.election.epoch, plan.recovered_in)) {
    call.election =
        ElectionState{plan.recovered_in, std::nullopt, std::nullopt, call.election.promised_end};
  }
  if (place.has_value() && IsFirstBirth(state, plan)) {
    call.initial_voters = InitialVoters(state, plan);
    call.position = place;
  }
  Mailbox<Task>* mailbox = &state.mailbox;
  const PartitionId id = plan.id;
  call.done = [mailbox, id] {
    PostOwn(mailbox, [id](ControllerState& owner) {
      owner.local[id] = LocalLife::kOpen;
      ResetPlan(owner, id);
      FinishAct(owner);
    });
  };
  if (!PostTo(state, id, std::move(call))) {
    state.act_again = true;
    return;
  }
  state.local[id] = LocalLife::kOpening;
  ++state.acts_in_flight;
}

void Take(ControllerState& state, PartitionId id) {
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::BuryCall call;
  call.partition = id;
  call.done = [mailbox, id](const std::optional<ElectionState>& election) {
    PostOwn(mailbox, [id, election](ControllerState& owner) {
      owner.local.erase(id);
      ResetPlan(owner, id);
      // Absent if the shard has no such replica. The votes that are remembered then stay.
      if (election.has_value()) owner.tombstones[id] = *election;
      FinishAct(owner);
    });
  };
  if (!PostTo(state, id, std::move(call))) {
    state.act_again = true;
    return;
  }
  state.local[id] = LocalLife::kBurying;
  ++state.acts_in_flight;
}

// Tells the replicas from the disk which nodes they may ask for their leader. If a mailbox is full,
// this is tried again, because a replica that has not read any voters would otherwise ask nobody
// until the next start.
void Introduce(ControllerState& state) {
  for (auto id = state.to_introduce.begin(); id != state.to_introduce.end();) {
    const PartitionPlan* plan = state.catalog.FindPartition(*id);
    // The replica may be newer than the part of the catalog that this process has read so far.
    if (plan == nullptr && id->topic >= state.catalog.next_topic_id()) {
      ++id;
      continue;
    }
    const bool told =
        plan == nullptr || PostTo(state, *id, shard::DiscoveryCall{*id, Others(state, *plan)});
    if (!told) state.act_again = true;
    id = told ? state.to_introduce.erase(id) : std::next(id);
  }
}

// Forgets the replicas that no longer count as electing, and counts the others by topic.
std::map<TopicId, size_t> CountElecting(ControllerState& state) {
  std::map<TopicId, size_t> counts;
  for (auto entry = state.electing.begin(); entry != state.electing.end();) {
    const PartitionPlan* plan = state.catalog.FindPartition(entry->first);
    const bool elects =
        plan != nullptr && plan->life == PartitionLife::kCreating && entry->second > state.now;
    if (elects) ++counts[entry->first.topic];
    entry = elects ? std::next(entry) : state.electing.erase(entry);
  }
  return counts;
}

// Whether the replica may be created now. If not, it is held back.
bool AdmitToElect(ControllerState& state, const PartitionPlan& plan, size_t* electing) {
  if (!IsFirstBirth(state, plan) || state.electing.count(plan.id) > 0) return true;
  if (*electing >= kElectingMax) {
    state.held_back.insert(plan.id);
    return false;
  }
  ++*electing;
  state.electing[plan.id] = state.now + kElectingTimeouts * state.config.fetch_timeout;
  return true;
}

void GiveAssigned(ControllerState& state) {
  std::map<TopicId, size_t> electing = CountElecting(state);
  state.held_back.clear();
  for (const auto& [id, plan] : state.catalog.partitions()) {
    const std::optional<size_t> place = PlaceOf(state.config.self, plan);
    // A first voter that was down until it was moved away may be needed for the majority that
    // removes it.
    const bool votes = Names(plan.leaving, state.config.self) && state.tombstones.count(id) == 0;
    if ((!place.has_value() && !votes) || state.local.count(id) > 0) continue;
    if (AdmitToElect(state, plan, &electing[id.topic])) Give(state, plan, place);
  }
  state.release_at = state.now + state.config.fetch_timeout;
  // After a restart, a replica that was held back must still start with the first voters.
  if (!state.held_back.empty()) return;
  state.acted_position = state.catalog.PositionOf(state.catalog.position());
}

void TakeDeleted(ControllerState& state, const Catalog& catalog) {
  for (const auto& [id, life] : state.local) {
    if (life != LocalLife::kOpen || id == kMetadataPartition) continue;
    const bool deleted = Planted(Plant::kHalfReadCatalogBuries)
                             ? catalog.FindPartition(id) == nullptr
                             : catalog.IsDeleted(id.topic);
    const bool planted = Planted(Plant::kRecoveredCatalogBuries) && catalog.MayBeLost(id.topic);
    if (deleted || planted) Take(state, id);
  }
}

// Otherwise every topic that was ever deleted would slow each start.
void ForgetDeleted(ControllerState& state) {
  for (auto tombstone = state.tombstones.begin(); tombstone != state.tombstones.end();) {
    const PartitionId id = tombstone->first;
    const bool due = state.catalog.IsDeleted(id.topic) && state.local.count(id) == 0;
    const bool told = due && PostTo(state, id, shard::ForgetCall{id});
    if (due && !told) state.act_again = true;
    tombstone = told ? state.tombstones.erase(tombstone) : std::next(tombstone);
  }
}

// Stores the catalog position once all replicas up to there are created and deleted on disk. If it
// were stored earlier, a crash could leave it ahead of a replica that was not created yet. That
// replica would then start without voters.
void NotePosition(ControllerState& state) {
  if (state.acts_in_flight > 0 || state.act_again) return;
  if (state.acted_position <= state.noted_position) return;
  if (PostTo(state, kMetadataPartition, shard::CatalogPositionCall{state.acted_position})) {
    state.noted_position = state.acted_position;
  }
}

}  // namespace

void Bury(ControllerState& state, PartitionId id) { Take(state, id); }

void OpenMetadataReplica(ControllerState& state) {
  if (state.local.count(kMetadataPartition) > 0) return;
  // A directory that was formatted to join a cluster is empty. Its replica of the catalog starts
  // without voters, and a DiscoveryCall tells it which nodes may know the leader.
  shard::BirthCall call;
  call.partition = kMetadataPartition;
  Mailbox<Task>* mailbox = &state.mailbox;
  call.done = [mailbox] {
    PostOwn(mailbox, [](ControllerState& owner) {
      owner.local[kMetadataPartition] = LocalLife::kOpen;
      ResetPlan(owner, kMetadataPartition);
      owner.read_at = owner.now;
    });
  };
  if (PostTo(state, kMetadataPartition, std::move(call))) {
    state.local[kMetadataPartition] = LocalLife::kOpening;
  }
}

void ActOnCatalog(ControllerState& state) {
  if (Planted(Plant::kHalfReadCatalogBuries) && state.load.has_value()) {
    TakeDeleted(state, state.load->catalog);
  }
  if (!state.caught_up || state.failed) return;
  // A shard must know the level before it creates a replica that needs it.
  if (state.told.format_level < state.catalog.format_level()) return;
  if (!state.held_back.empty() && state.now >= state.release_at) state.act_again = true;
  if (!std::exchange(state.act_again, false)) {
    NotePosition(state);
    return;
  }
  Introduce(state);
  if (state.was_registered) GiveAssigned(state);
  TakeDeleted(state, state.catalog);
  if (state.catalog.Allows(Feature::kTopicTombstones)) ForgetDeleted(state);
  NotePosition(state);
}

}  // namespace quorum::controller
