#include "tests/sim/experiments/lab_node.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/format_level.h"
#include "service/controller/api/controller_config.h"

namespace quorum::sim {
namespace {

constexpr char kLabCluster[] = "experiment";
constexpr Duration kSyncMin = std::chrono::microseconds(500);
constexpr Duration kSyncMax = std::chrono::milliseconds(2);
// As in quorumd.
constexpr Duration kHousekeepingPeriod = std::chrono::milliseconds(250);
constexpr Duration kHandOverMax = std::chrono::seconds(8);

Line LineOf(const shard::LaneRequestBody& body) {
  if (std::holds_alternative<shard::FetchBatch>(body)) return Line::kFetch;
  return std::holds_alternative<shard::SnapshotBatch>(body) ? Line::kSnapshot : Line::kControl;
}

}  // namespace

LabNode::LabNode(LabWorld* world, NodeId id, const raft::Config& timeouts, Prng prng)
    : world_(*world),
      timeouts_(timeouts),
      prng_(prng),
      key_{id, DirectoryId{prng_.Next() | 1, prng_.Next()}},
      clock_(&world->queue),
      disk_(&clock_) {}

LabNode::~LabNode() {
  if (shard_ != nullptr) End(/*silent=*/true);
}

LabNode& LabNode::NodeOf(const ReplicaKey& key) const {
  return *world_.nodes.at(static_cast<size_t>(key.id.value() - 1));
}

void LabNode::Format(const std::optional<VoterSet>& founders) {
  storage::FormatPlan plan;
  plan.identity.cluster_id = kLabCluster;
  plan.identity.node = key_.id;
  plan.identity.directory = key_.directory;
  plan.identity.lanes = shard::ShardConfig().lane_count;
  plan.initial_voters = founders;
  plan.founding_level = kFormatLevelMax;
  CHECK(!disk_.Format(plan).has_value());
}

void LabNode::Start() {
  CHECK(shard_ == nullptr);
  storage::RecoveredStore store;
  CHECK(!disk_.Recover({kLabCluster, key_.id}, &store).has_value());
  starts_ = store.starts;
  run_at_.fill(WorldTime::max());
  syncing_ = false;
  const auto read = [this] {
    InThisLife(world_.queue.now() + kSyncMin, [this] { (void)disk_.CompleteReads(SIZE_MAX); });
  };
  disk_.SetObservers([this] { ScheduleSync(); }, read);
  if (disk_.HasPending()) ScheduleSync();
  if (disk_.HasPendingReads()) read();
  world_.network.OnStarted(key_.id);
  OpenShard(store);
  OpenController(store);
  KeepHouse();
}

void LabNode::OpenShard(const storage::RecoveredStore& store) {
  shard::ShardConfig config;
  config.raft = timeouts_;
  config.shard_count = 1;
  config.cluster_id = kLabCluster;
  config.self = key_;
  config.incarnation = store.node.incarnation;
  config.format_level = store.format_level;
  config.seed = prng_.Next();
  const shard::ShardSeams seams{
      clock_,
      disk_,
      disk_,
      *this,
      *this,
      *starts_,
      pulse_.emplace(),
      windows_.emplace(),
      disk_.images(),
      timeouts_.silence_timeout.has_value() ? &silence_.emplace() : nullptr};
  shard_ = std::make_unique<shard::Shard>(config, seams, [this] { Wake(kShard, {}); });
  shard_->Open(store.replicas);
  Wake(kShard, {});
}

void LabNode::OpenController(const storage::RecoveredStore& store) {
  controller::ControllerConfig config;
  config.cluster_id = kLabCluster;
  config.self = key_;
  config.incarnation = store.node.incarnation;
  config.endpoints = {{"", absl::StrCat("node-", key_.id.value(), ".quorum.example:7101")}};
  config.software_version = "simulated";
  if (world_.racks > 0) {
    config.rack = absl::StrCat("rack-", static_cast<uint32_t>(key_.id.value()) % world_.racks);
  }
  config.fetch_timeout = timeouts_.fetch_timeout;
  config.request_timeout = timeouts_.request_timeout;
  // Leaders stay where they are elected, so that each election is caused by the experiment.
  config.leader_return_after = Duration::zero();
  controller_ = std::make_unique<controller::NodeController>(
      config, controller::ControllerSeams{clock_, *this, *this, *this, *starts_},
      [this] { Wake(kController, {}); });
  controller::LocalReplicas local;
  local.catalog_position = store.catalog_position;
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
  Wake(kController, {});
}

void LabNode::Stop() {
  const auto end = [this] { End(/*silent=*/false); };
  CHECK(shard_->Post(shard::ShutdownCall{[this, end] { InThisLife({}, end); }}));
  InThisLife(world_.queue.now() + kHandOverMax, end);
}

// The controller ends last, because the other parts may still complete its calls.
void LabNode::End(bool silent) {
  shard_.reset();
  world_.network.OnEnded(key_.id, silent);
  const size_t kept = silent ? 0 : disk_.PendingWriteSets();
  disk_.Crash({kept, kept});
  controller_.reset();
  ++life_;
}

void LabNode::Pause(Duration length) {
  paused_until_ = std::max(paused_until_, world_.queue.now() + length);
}

void LabNode::StallDisk(Duration length) {
  disk_stalled_until_ = std::max(disk_stalled_until_, world_.queue.now() + length);
}

uint64_t LabNode::TakeCatalogBytes() { return std::exchange(catalog_bytes_, 0); }

void LabNode::InThisLife(WorldTime when, std::function<void()> action) {
  world_.queue.At(when, [this, life = life_, action = std::move(action)] {
    if (life == life_) action();
  });
}

void LabNode::Wake(Loop loop, WorldTime at) {
  const WorldTime when = std::max({at, world_.queue.now(), paused_until_});
  if (run_at_.at(loop) <= when) return;
  run_at_.at(loop) = when;
  InThisLife(when, [this, loop, when] {
    // The queue cannot remove the event of a round that an earlier one has replaced.
    if (run_at_.at(loop) != when) return;
    run_at_.at(loop) = WorldTime::max();
    if (when < paused_until_) return Wake(loop, {});
    const MonoTime next = loop == kShard ? shard_->RunOnce() : controller_->RunOnce();
    // Time must pass, or a loop that asks for the next round at once would stop the world.
    constexpr Duration kRoundMin = std::chrono::microseconds(10);
    if (next != kNever) Wake(loop, std::max(clock_.WorldTimeOf(next), when + kRoundMin));
  });
}

void LabNode::ScheduleSync() {
  if (std::exchange(syncing_, true)) return;
  const WorldTime begin = std::max(world_.queue.now(), disk_stalled_until_);
  InThisLife(begin + prng_.Between(kSyncMin, kSyncMax), [this, count = disk_.PendingWriteSets()] {
    syncing_ = false;
    if (disk_.CompleteWrites(count) && disk_.HasPending()) ScheduleSync();
  });
}

// Does the same as DiskWatchdog and the housekeeping thread in service/server.
void LabNode::KeepHouse() {
  const Duration period = std::min(kHousekeepingPeriod, timeouts_.fetch_timeout / 4);
  InThisLife(world_.queue.now() + period, [this] { KeepHouse(); });
  if (world_.queue.now() < paused_until_) return;
  if (disk_.watchdog().Outstanding(clock_.Now()) > timeouts_.fetch_timeout) {
    CHECK(shard_->Post(shard::ResignAllCall{}));
  }
  LookForLeader();
}

// Stands for transport::Discovery. An answer names the leader that the responder knows, or else
// the responder. Its calls take no time here, and are not counted.
void LabNode::LookForLeader() {
  const raft::Replica* own = shard_->Find(kMetadataPartition);
  if (own == nullptr || (own->HearsLeader() && !own->voters().Latest().empty())) return;
  LabNode& asked = *world_.nodes[prng_.Below(std::min<size_t>(world_.nodes.size(), 3))];
  const raft::Replica* theirs =
      asked.shard_ == nullptr ? nullptr : asked.shard_->Find(kMetadataPartition);
  if (theirs == nullptr || &asked == this) return;
  std::vector<ReplicaKey> peers = {theirs->election().leader.value_or(asked.key_)};
  if (peers.front() == key_) return;
  controller_->Introduce(peers);
  CHECK(shard_->Post(shard::DiscoveryCall{kMetadataPartition, std::move(peers)}));
}

void LabNode::Send(shard::LaneRequest request, Duration timeout, shard::PeerDone done) {
  LabNode& peer = NodeOf(request.envelope.to.key);
  const Line line = LineOf(request.body);
  const auto shared = std::make_shared<shard::PeerDone>(std::move(done));
  auto serve = [this, &peer, shared,
                request = std::move(request)](const TcpNetwork::Reply& reply) mutable {
    const auto answered = [this, &peer, shared, reply](shard::LaneResponse response) {
      const size_t bytes = shard::CarriedBytes(response, kMetadataPartition);
      peer.catalog_bytes_ += bytes;
      catalog_bytes_ += bytes;
      const bool more = shard::HasMore(response);
      reply([shared, answer = std::move(response)]() mutable { (*shared)(std::move(answer)); },
            more);
    };
    CHECK(peer.shard_->Post(std::move(request), answered));
  };
  world_.network.Send({key_.id, peer.key_.id, line, timeout, std::move(serve),
                       [shared](raft::PeerFailure failure) { (*shared)(failure); }});
}

void LabNode::DialBack(const ReplicaKey& voter, Duration timeout, std::function<void(bool)> done) {
  const auto serve = [done](const TcpNetwork::Reply& reply) { reply([done] { done(true); }); };
  world_.network.Send({key_.id, voter.id, Line::kControl, timeout, serve,
                       [done](raft::PeerFailure) { done(false); }});
}

void LabNode::AskController(const ReplicaKey& leader, const controller::NodeRequest& request,
                            Duration timeout,
                            std::function<void(std::optional<controller::ControllerResult>)> done) {
  const auto serve = [&peer = NodeOf(leader), request, timeout,
                      done](const TcpNetwork::Reply& reply) {
    controller::NodeRequest arrived = request;
    controller::DeadlineOf(arrived) = peer.clock_.Now() + timeout;
    peer.controller_->ServeNode(arrived, [reply, done](const controller::ControllerResult& result) {
      reply([done, result] { done(result); });
    });
  };
  world_.network.Send({key_.id, leader.id, Line::kControl, timeout, serve,
                       [done](raft::PeerFailure) { done(std::nullopt); }});
}

void LabNode::ConfirmCatalog(const ReplicaKey&, Duration,
                             std::function<void(std::optional<Offset>)>) {
  LOG(FATAL) << "no topic of an experiment has a retention";
}

void LabNode::Report(const ReplicaKey& to, const controller::NodeReport& report, Duration timeout) {
  const auto serve = [&peer = NodeOf(to), report](const TcpNetwork::Reply& reply) {
    peer.controller_->TakeReport(report);
    reply([] {});
  };
  world_.network.Send({key_.id, to.id, Line::kControl, timeout, serve, [](raft::PeerFailure) {}});
}

void LabNode::OnTrace(PartitionId partition, const raft::TraceEvent& event) {
  world_.on_trace(key_.id, partition, event);
}

void LabNode::OnQuarantine(PartitionId, const std::string& reason) { LOG(FATAL) << reason; }
void LabNode::OnRegistrationRefused(const std::string& reason) { LOG(FATAL) << reason; }
void LabNode::OnCatalogFailure(const std::string& reason) { LOG(FATAL) << reason; }
void LabNode::OnFenced(const std::string& reason, bool) { LOG(FATAL) << reason; }

}  // namespace quorum::sim
