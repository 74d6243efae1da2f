// The part of a simulated node that deals with the catalog: it runs the product's controller,
// carries its registrations to the controller of the cluster, and opens observers, which the
// catalog cannot name yet.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/controller/api/controller_config.h"
#include "tests/sim/world/sim_node.h"

namespace quorum::sim {
namespace {

// How many times the controller repeats a failed step in one fetch timeout, as with the default
// flags.
constexpr int kTriesPerTimeout = 10;

}  // namespace

void SimNode::OpenController(const storage::RecoveredStore& store) {
  const raft::Config& raft = world_.options.raft;
  controller::ControllerConfig config;
  config.cluster_id = store.node.cluster_id;
  config.self = key_;
  config.incarnation = store.node.incarnation;
  config.lane_count = store.node.lanes;
  config.endpoints = {controller::NodeEndpoint{"", address_}};
  config.software_version = "simulated";
  config.fetch_timeout = raft.fetch_timeout;
  config.request_timeout = raft.request_timeout;
  config.retry = raft.fetch_timeout / kTriesPerTimeout;
  config.mailbox_max = world_.options.mailbox_max;
  const SnapshotOptions& snapshots = world_.options.snapshots;
  if (old_program_) config.format_level_max = snapshots.old_level;
  config.segment_bytes_min = 1;
  config.metadata_segment_bytes = snapshots.metadata_segment_bytes;
  config.renewal_period = snapshots.renewal_period;
  config.fold_dead_min = snapshots.fold_dead_min;
  config.fold_quiet = raft.election_timeout;
  config.image_piece_bytes = snapshots.config.piece_bytes_max;
  ConfigureMoves(&config);
  controller_ = std::make_unique<controller::NodeController>(
      config, controller::ControllerSeams{clock_, *this, *this, *this, *store.starts},
      [this] { ScheduleRun(shard_count_, WorldTime::zero()); });
  controller::LocalReplicas local;
  local.catalog_position = store.catalog_position;
  local.recoveries = store.recoveries;
  local.format_level = store.format_level;
  local.founding_level = store.founding_level;
  for (const storage::RecoveredReplica& replica : store.replicas) {
    if (replica.tombstone) {
      local.tombstones[replica.partition] = replica.election;
    } else {
      local.open.push_back(replica.partition);
    }
  }
  controller_->Open(local);
  ScheduleRun(shard_count_, WorldTime::zero());
}

void SimNode::ConfigureMoves(controller::ControllerConfig* config) const {
  const VoterOptions& voters = world_.options.voters;
  if (voters.racks > 0) config->rack = absl::StrCat("rack-", id_.value() % voters.racks);
  config->metadata_voters = voters.metadata_voters;
  config->replace_after = voters.replace_after;
  config->move_after = voters.move_after;
  config->balance_after = voters.balance_after;
  config->leader_return_after = voters.leader_return_after;
  config->leader_return_pause = world_.options.raft.election_timeout / 4;
  config->moves_max = voters.moves_max;
  config->balance_moves_max = std::min<size_t>(voters.moves_max, 4);
  config->move_patience = 10 * world_.options.raft.fetch_timeout;
}

MonoTime SimNode::RunController() {
  ++controller_rounds_;
  const MonoTime next = controller_->RunOnce();
  if (!forgetful_ && !has_old_catalog_) {
    world_.catalog.CheckNode(id_, controller_->catalog(), controller_->view().CaughtUp());
  }
  const bool led = std::exchange(leads_catalog_, controller_->leads());
  if (leads_catalog_ && !led) {
    world_.statistics.Add(Counter::kControllerChanges);
    world_.tracer.Note(id_, "is the controller");
  }
  return next;
}

void SimNode::StallController(Duration length) {
  if (!up()) return;
  world_.statistics.Add(Counter::kStalledControllers);
  world_.tracer.Note(id_, "the thread of its controller is stalled");
  stalled_until_ = std::max(stalled_until_, world_.queue.now() + length);
}

void SimNode::WakeController() {
  stalled_until_ = WorldTime::zero();
  if (up()) ScheduleRun(shard_count_, WorldTime::zero());
}

controller::ControllerApi* SimNode::ControllerOf(const ReplicaKey& key) {
  return key == key_ ? controller_.get() : nullptr;
}

std::optional<ReplicaKey> SimNode::Introduction() const {
  return up() ? std::optional<ReplicaKey>(key_) : std::nullopt;
}

shard::ShardApi& SimNode::ForPartition(PartitionId partition) { return *slots_[SlotOf(partition)]; }

shard::ShardApi& SimNode::ForLane(Lane lane) { return *slots_[SlotOf(lane)]; }

void SimNode::AskController(const ReplicaKey& leader, const controller::NodeRequest& request,
                            Duration timeout,
                            std::function<void(std::optional<controller::ControllerResult>)> done) {
  world_.network.CallController(id_, leader, request, timeout, std::move(done));
}

void SimNode::ConfirmCatalog(const ReplicaKey& leader, Duration timeout,
                             std::function<void(std::optional<Offset>)> done) {
  world_.network.ConfirmCatalog(id_, leader, timeout, std::move(done));
}

void SimNode::Report(const ReplicaKey& to, const controller::NodeReport& report, Duration timeout) {
  if (std::holds_alternative<controller::LeadWanted>(report.subject)) {
    world_.statistics.Add(Counter::kLeadsAskedBack);
  }
  world_.network.Report(id_, to, report, timeout);
}

void SimNode::ProveCatalog(Duration timeout, std::function<void(std::optional<Offset>)> done) {
  shard::DescribeCall call;
  call.partition = kMetadataPartition;
  call.linearizable = true;
  call.deadline = clock_.Now() + timeout;
  call.done = [done](const shard::PartitionDescription& description) {
    const bool proved =
        description.error == raft::RaftError::kNone && description.role == raft::RoleKind::kLeader;
    done(proved ? description.high_watermark : std::nullopt);
  };
  if (!Post(kMetadataPartition, std::move(call))) done(std::nullopt);
}

void SimNode::OnNode(const controller::NodeView& node) {
  addresses_->LearnRegistered({node.key, node.incarnation, node.endpoints.front().address});
}

void SimNode::OnRegistrationRefused(const std::string& reason) {
  world_.tracer.Note(id_, absl::StrCat("is not registered: ", reason));
}

void SimNode::OnCatalogFailure(const std::string& reason) {
  world_.failure.Report("catalog", "node ", id_.value(), " no longer follows it: ", reason);
}

void SimNode::OnFenced(const std::string& reason, bool for_good) {
  // An upgrade does not wait for a node that has never registered. Its operator updates it then.
  const bool outdated = !for_good &&
                        world_.catalog.AllowedLevel() > world_.options.snapshots.old_level &&
                        UpdateProgram();
  const bool retired =
      for_good && (world_.catalog.IsRetired(key_) || world_.catalog.catalog().IsLost(key_));
  if (!forgetful_ && !outdated && !retired) {
    world_.failure.Report("fenced", "node ", id_.value(), " ", ToText(key_),
                          " ends for no reason: ", reason);
    return;
  }
  world_.tracer.Note(id_, absl::StrCat("is fenced", for_good ? " permanently" : ""));
  if (forgetful_) world_.statistics.Add(Counter::kFencedLives);
  if (for_good) disk_.Fence(reason);
  // The process ends after this round, because the round still uses its objects.
  world_.queue.After(Duration::zero(), [this, life = life_] {
    if (life != life_) return;
    Crash(false);
    if (ended_) ended_();
  });
}

void SimNode::LookForLeader() {
  const raft::Replica* metadata = Find(kMetadataPartition);
  if (metadata == nullptr) return;
  // Does the same as service/transport/peers/discovery.h. A replica that has read no voters yet
  // knows only one leader, and a quarantined replica does not hear of a new leader; both must look
  // for the cluster. In a run without addresses, a known leader can be reached unless its disk is
  // lost, so there is no need to look.
  const std::optional<ReplicaKey>& leader = metadata->election().leader;
  const bool finds_leader = world_.options.network.addresses
                                ? metadata->HearsLeader()
                                : leader.has_value() && !world_.catalog.catalog().IsLost(*leader);
  if (finds_leader && !metadata->voters().Latest().empty() && !metadata->quarantine().has_value()) {
    return;
  }
  const std::optional<ReplicaKey> found = world_.network.Discover(id_);
  if (!found.has_value()) return;
  controller_->Introduce({*found});
  (void)Post(kMetadataPartition, shard::DiscoveryCall{kMetadataPartition, {*found}});
}

void SimNode::PostUntilTaken(PartitionId partition, const shard::ShardCall& call) {
  if (Post(partition, call)) return;
  world_.queue.After(world_.options.raft.retry_backoff, [this, partition, call, life = life_] {
    if (life == life_) PostUntilTaken(partition, call);
  });
}

void SimNode::OpenObserver(PartitionId partition, const std::vector<ReplicaKey>& peers) {
  if (!up() || Find(partition) != nullptr) return;
  shard::BirthCall call;
  call.partition = partition;
  call.discovery_peers = peers;
  // An observer that opens again must know its old epoch.
  const auto& replicas = world_.oracle.partitions().at(partition).replicas;
  const auto closed = replicas.find(key_);
  if (closed != replicas.end()) call.election = closed->second.submitted_election;
  call.done = [] {};
  if (!Post(partition, call)) return;
  observed_.insert(partition);
  world_.tracer.Note(id_, absl::StrCat("observes ", ToText(partition)));
}

void SimNode::CloseObserver(PartitionId partition) {
  if (Find(partition) == nullptr) return;
  shard::BuryCall call;
  call.partition = partition;
  call.done = [](const std::optional<ElectionState>&) {};
  if (!Post(partition, call)) return;
  observed_.erase(partition);
  world_.tracer.Note(id_, absl::StrCat("no longer observes ", ToText(partition)));
}

void SimNode::CloseOrphans() {
  const std::set<PartitionId> observed = observed_;
  for (const PartitionId& partition : observed) {
    if (world_.catalog.deleted().count(partition) > 0) CloseObserver(partition);
  }
}

}  // namespace quorum::sim
