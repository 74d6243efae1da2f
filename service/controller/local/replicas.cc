#include "service/controller/local/replicas.h"

#include <algorithm>
#include <iterator>

#include "base/generation.h"
#include "base/plant.h"
#include "service/controller/catalog/plans.h"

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

}  // namespace

// The replicas that a new one may ask for its leader. A lost directory is left out, because it may
// return with an old majority before the catalog has heard of the partition's recovery.
std::vector<ReplicaKey> NodeReplicas::Others(const PartitionPlan& plan) const {
  std::vector<ReplicaKey> others;
  for (const std::vector<ReplicaKey>* keys : {&plan.assignment, &plan.leaving}) {
    std::copy_if(keys->begin(), keys->end(), std::back_inserter(others),
                 [&](const auto& key) { return key != config_.self && !catalog_.IsLost(key); });
  }
  return others;
}

VoterSet NodeReplicas::InitialVoters(const PartitionPlan& plan) const {
  std::vector<Voter> voters;
  for (ReplicaKey key : plan.assignment) {
    if (Planted(Plant::kLateReplicaTakesFirstVoters) && catalog_.FindBroker(key.id) != nullptr) {
      key = catalog_.FindBroker(key.id)->key;
    }
    if (IsSame(config_.self, key)) key = config_.self;
    voters.push_back(Voter{key, ""});
  }
  return VoterSet(std::move(voters));
}

bool NodeReplicas::IsFirstCreation(const PartitionPlan& plan) const {
  if (Planted(Plant::kLateReplicaTakesFirstVoters)) return true;
  return tombstones_.count(plan.id) == 0 && plan.life == PartitionLife::kCreating &&
         plan.created_at >= stored_position_;
}

// The catalog may have changed while a replica was created or deleted, so all partitions are
// checked again. That takes long, so it happens once after the last replica and not after each of
// thousands.
void NodeReplicas::FinishAct() {
  if (--acts_in_flight_ == 0) act_again_ = true;
}

void NodeReplicas::CreateReplica(const PartitionPlan& plan, std::optional<size_t> place) {
  shard::BirthCall call;
  call.partition = plan.id;
  call.policy = catalog_.FindTopic(plan.id.topic)->policy;
  call.origin = plan.start();
  call.discovery_peers = Others(plan);
  const auto tombstone = tombstones_.find(plan.id);
  if (tombstone != tombstones_.end()) call.election = tombstone->second;
  // The log of a restored partition brings its epoch itself.
  if (!call.origin.has_value() && call.election.epoch < plan.after_epoch) {
    call.election =
        ElectionState{plan.after_epoch, std::nullopt, std::nullopt, call.election.promised_end};
  }
  // Otherwise the new replica could load the log of an old majority, and be superseded with it.
  if (IsLaterGeneration(call.election.epoch, plan.recovered_in)) {
    call.election =
        ElectionState{plan.recovered_in, std::nullopt, std::nullopt, call.election.promised_end};
  }
  if (place.has_value() && IsFirstCreation(plan)) {
    call.initial_voters = InitialVoters(plan);
    call.position = place;
  }
  const PartitionId id = plan.id;
  const auto born = [this, id] {
    local_[id] = ReplicaLifecycle::kOpen;
    on_created_or_deleted_(id);
    FinishAct();
  };
  if (!loop_.Ask(std::move(call), born)) {
    act_again_ = true;
    return;
  }
  local_[id] = ReplicaLifecycle::kOpening;
  ++acts_in_flight_;
}

void NodeReplicas::DeleteReplica(PartitionId id) {
  shard::BuryCall call;
  call.partition = id;
  const auto buried = [this, id](const std::optional<ElectionState>& election) {
    local_.erase(id);
    on_created_or_deleted_(id);
    // Absent if the shard has no such replica. The votes that are remembered then stay.
    if (election.has_value()) tombstones_[id] = *election;
    FinishAct();
  };
  if (!loop_.Ask(std::move(call), buried)) {
    act_again_ = true;
    return;
  }
  local_[id] = ReplicaLifecycle::kDeleting;
  ++acts_in_flight_;
}

// Tells the replicas from the disk which nodes they may ask for their leader. If a mailbox is full,
// this is tried again, because a replica that has not read any voters would otherwise ask nobody
// until the next start.
void NodeReplicas::Introduce() {
  for (auto id = to_introduce_.begin(); id != to_introduce_.end();) {
    const PartitionPlan* plan = catalog_.FindPartition(*id);
    // The replica may be newer than the part of the catalog that this process has read so far.
    const bool may_come =
        id->topic >= catalog_.next_topic_id() || catalog_.FindTopic(id->topic) != nullptr;
    if (plan == nullptr && may_come) {
      ++id;
      continue;
    }
    const bool told = plan == nullptr || loop_.Post(*id, shard::DiscoveryCall{*id, Others(*plan)});
    if (!told) act_again_ = true;
    id = told ? to_introduce_.erase(id) : std::next(id);
  }
}

// Forgets the replicas that no longer count as electing, and counts the others by topic.
std::map<TopicId, size_t> NodeReplicas::CountElecting() {
  std::map<TopicId, size_t> counts;
  for (auto entry = electing_.begin(); entry != electing_.end();) {
    const PartitionPlan* plan = catalog_.FindPartition(entry->first);
    const bool elects =
        plan != nullptr && plan->life == PartitionLife::kCreating && entry->second > loop_.now;
    if (elects) ++counts[entry->first.topic];
    entry = elects ? std::next(entry) : electing_.erase(entry);
  }
  return counts;
}

// Whether the replica may be created now. If not, it is held back.
bool NodeReplicas::AdmitToElect(const PartitionPlan& plan, size_t* electing) {
  if (!IsFirstCreation(plan) || electing_.count(plan.id) > 0) return true;
  if (*electing >= kElectingMax) {
    held_back_.insert(plan.id);
    return false;
  }
  ++*electing;
  electing_[plan.id] = loop_.now + kElectingTimeouts * config_.fetch_timeout;
  return true;
}

void NodeReplicas::CreateAssigned() {
  std::map<TopicId, size_t> electing = CountElecting();
  held_back_.clear();
  for (const auto& [id, plan] : catalog_.partitions()) {
    const std::optional<size_t> place = PlaceOf(config_.self, plan);
    // A first voter that was down until it was moved away may be needed for the majority that
    // removes it.
    const bool votes = Names(plan.leaving, config_.self) && tombstones_.count(id) == 0;
    if ((!place.has_value() && !votes) || local_.count(id) > 0) continue;
    if (AdmitToElect(plan, &electing[id.topic])) CreateReplica(plan, place);
  }
  release_at_ = loop_.now + config_.fetch_timeout;
  // After a restart, a replica that was held back must still start with the first voters.
  if (!held_back_.empty()) return;
  acted_position_ = catalog_.PositionOf(catalog_.position());
}

void NodeReplicas::DeleteRemoved(const Catalog& catalog) {
  for (const auto& [id, life] : local_) {
    if (life != ReplicaLifecycle::kOpen || id == kMetadataPartition) continue;
    const bool deleted = Planted(Plant::kHalfReadCatalogBuries)
                             ? catalog.FindPartition(id) == nullptr
                             : catalog.IsDeleted(id.topic);
    const bool planted = Planted(Plant::kRecoveredCatalogBuries) && catalog.MayBeLost(id.topic);
    if (deleted || planted) DeleteReplica(id);
  }
}

// Otherwise every topic that was ever deleted would slow each start.
void NodeReplicas::ForgetDeleted() {
  for (auto tombstone = tombstones_.begin(); tombstone != tombstones_.end();) {
    const PartitionId id = tombstone->first;
    const bool due = catalog_.IsDeleted(id.topic) && local_.count(id) == 0;
    const bool told = due && loop_.Post(id, shard::ForgetCall{id});
    if (due && !told) act_again_ = true;
    tombstone = told ? tombstones_.erase(tombstone) : std::next(tombstone);
  }
}

// Stores the catalog position once all replicas up to there are created and deleted on disk. If it
// were stored earlier, a crash could leave it ahead of a replica that was not created yet. That
// replica would then start without voters.
void NodeReplicas::NotePosition() {
  if (acts_in_flight_ > 0 || act_again_) return;
  if (acted_position_ <= noted_position_) return;
  if (loop_.Post(kMetadataPartition, shard::CatalogPositionCall{acted_position_})) {
    noted_position_ = acted_position_;
  }
}

void NodeReplicas::Open(const std::vector<PartitionId>& open,
                        const std::map<PartitionId, ElectionState>& tombstones, Offset position) {
  stored_position_ = position;
  noted_position_ = position;
  tombstones_ = tombstones;
  for (const PartitionId& id : open) local_[id] = ReplicaLifecycle::kOpen;
  to_introduce_.insert(open.begin(), open.end());
}

bool NodeReplicas::IsOpen(PartitionId id) const {
  const auto local = local_.find(id);
  return local != local_.end() && local->second == ReplicaLifecycle::kOpen;
}

void NodeReplicas::OpenMetadataReplica() {
  if (local_.count(kMetadataPartition) > 0) return;
  // A directory that was formatted to join a cluster is empty. Its replica of the catalog starts
  // without voters, and a DiscoveryCall tells it which nodes may know the leader.
  shard::BirthCall call;
  call.partition = kMetadataPartition;
  const auto born = [this] {
    local_[kMetadataPartition] = ReplicaLifecycle::kOpen;
    on_created_or_deleted_(kMetadataPartition);
    follower_.ReadNow();
  };
  if (loop_.Ask(std::move(call), born)) local_[kMetadataPartition] = ReplicaLifecycle::kOpening;
}

void NodeReplicas::ActOnCatalog(bool shards_know_level) {
  if (Planted(Plant::kHalfReadCatalogBuries) && follower_.load().has_value()) {
    DeleteRemoved(follower_.load()->partial());
  }
  if (!follower_.caught_up() || follower_.failed()) return;
  // A shard must know the level before it creates a replica that needs it.
  if (!shards_know_level) return;
  if (!held_back_.empty() && loop_.now >= release_at_) act_again_ = true;
  if (std::exchange(act_again_, false)) {
    Introduce();
    if (registration_.was_registered()) CreateAssigned();
    DeleteRemoved(catalog_);
    ForgetDeleted();
  }
  NotePosition();
}

}  // namespace quorum::controller
