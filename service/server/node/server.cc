// The order in which the parts of a node begin and end.
//
// Start opens the store first, because the other parts need the identity and the replicas that are
// on the disk. It makes and connects all parts, and opens the port, before it starts any thread. So
// no part ever sees another one half made, and if the port is in use, only the store has to be
// closed. Calls that arrive early wait in the mailboxes of the shards.
//
// Stop goes the other way. It hands over leadership while everything still runs, because the
// successors may need this node's vote. Then it answers the open calls, which need the shards and
// the controller. Then it ends those, and it closes the store last, because all others use it. Each
// step can hang, for example on a disk that does not answer, so a StopGuard ends the process at the
// deadline.

#include "service/server/node/server.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "base/system_clock.h"
#include "base/text/shown.h"
#include "service/controller/api/catalog_api.h"
#include "service/controller/node_controller.h"
#include "service/rpc/address_book.h"
#include "service/rpc/founding.h"
#include "service/rpc/leader_hints.h"
#include "service/rpc/receiver.h"
#include "service/server/health/disk_space.h"
#include "service/server/health/disk_watchdog.h"
#include "service/server/health/http_pages.h"
#include "service/server/health/metrics.h"
#include "service/server/health/node_health.h"
#include "service/server/health/recent_syncs.h"
#include "service/server/node/fence.h"
#include "service/server/node/file_watch.h"
#include "service/server/node/front.h"
#include "service/server/node/health_watch.h"
#include "service/server/node/metadata_growth.h"
#include "service/server/node/node_id.h"
#include "service/server/node/node_security.h"
#include "service/server/node/part_configs.h"
#include "service/server/node/peers_file.h"
#include "service/server/node/shard_pool.h"
#include "service/server/node/stop_waits.h"
#include "service/server/node/tls_step.h"
#include "service/server/node/topic_names.h"
#include "service/server/process/entropy.h"
#include "service/server/process/exit.h"
#include "service/server/process/log_output.h"
#include "service/server/process/loop_thread.h"
#include "service/server/process/signals.h"
#include "service/server/process/stop_guard.h"
#include "service/server/process/trace_file.h"
#include "service/server/process/version.h"
#include "service/shard/api/client_calls.h"
#include "service/transport/listener/accept_guard.h"
#include "service/transport/peers/discovery.h"
#include "service/transport/peers/grpc_controller_link.h"
#include "service/transport/peers/grpc_peer_transport.h"
#include "service/transport/peers/margin_report.h"
#include "service/transport/runtime/peer_channels.h"
#include "storage/directory/worker_thread.h"
#include "storage/rocksdb/rocks_store.h"

namespace quorum::server {
namespace {

// How often the node checks its own health, and looks for its cluster while it has no leader.
constexpr Duration kHousekeepingPeriod = std::chrono::milliseconds(250);
constexpr Duration kHousekeepingPeriodInHaste = std::chrono::milliseconds(50);
// Readiness takes several checks in a row, which a small node would spend most of its start on.
constexpr Duration kQuickStartPeriod = std::chrono::milliseconds(20);
constexpr Duration kQuickStartTime = std::chrono::seconds(1);
// After the hand-over, running calls get half of the remaining time to end, within these bounds.
constexpr Duration kDrainGraceMin = std::chrono::seconds(1);
constexpr Duration kDrainGraceMax = std::chrono::seconds(4);
// The least time for a stop. A hand-over also leaves up to this much of the time-out to the later
// steps.
constexpr Duration kStopTimeMin = std::chrono::milliseconds(2000);

}  // namespace

// The members are declared in the order in which they need each other, and so are destroyed in the
// opposite order. Stop ends those that must end earlier.
struct Server::Node {
  explicit Node(const ServeConfig& serve_config)
      : config(serve_config), health([this](const std::string& name, bool serving) {
          if (front != nullptr) front->SetHealth(name, serving);
        }) {}

  std::optional<FatalError> OpenStore();
  void MakeTransport();
  void MakeShards();
  void MakeController();
  std::string NameTopic(TopicId id) const;
  void OpenReplicas();
  std::optional<FatalError> Listen();
  void StartThreads();
  MonoTime RunController();
  MonoTime WatchSyncs();
  MonoTime KeepFiles();
  MonoTime KeepHouse();
  void UpdateHealth();
  void LookForLeader();
  void Introduce(std::vector<ReplicaKey> known);
  void HandOver(StopGuard* guard);
  [[noreturn]] void GiveUpStop() const;
  NodeStats Stats() const;
  std::vector<LostSnapshot> LostSnapshots() const;

  const storage::NodeIdentity& identity() const { return store_state.node; }
  ReplicaKey self() const { return identity().key(); }
  bool HasMetCluster() const {
    return met_cluster_before || controller->view().Position() > Offset(0);
  }
  KnownAddress own_address() const {
    return KnownAddress{self(), identity().incarnation, config.peer_address()};
  }
  Receiver receiver() {
    return Receiver{identity().cluster_id, self(), identity().lanes, &founding};
  }

  const ServeConfig config;
  SystemClock clock;
  MonoTime started = clock.Now();
  int64_t started_wall_ms = clock.WallTimeMs();

  std::unique_ptr<NodeSecurity> security;
  std::unique_ptr<TraceFile> trace;
  // Outlives the store, so that the syncs at its end are watched too.
  storage::SyncWatchdog syncs;
  std::unique_ptr<storage::RocksStore> store;
  storage::RecoveredStore store_state;
  // Does not change once the shards run.
  TopicNames early_names;
  // The data directory held something of a cluster at the start. Constant once the shards run.
  bool met_cluster_before = false;

  Founding founding;
  AddressBook addresses;
  transport::PeerChannels channels{addresses};
  LeaderHints hints;
  // Used only by files_thread, once that runs.
  std::optional<PeersFile> peers_file;
  std::unique_ptr<transport::GrpcPeerTransport> peers;
  std::unique_ptr<transport::GrpcControllerLink> link;
  // These two outlive the parts that wake them.
  LoopThread controller_thread{&clock, [this] { return RunController(); }};
  LoopThread discovery_thread{&clock, [this] { return discovery->Round(); }};
  // Outlives the shards, which hold callbacks of its calls.
  std::unique_ptr<controller::NodeController> controller;
  std::unique_ptr<ShardPool> shards;
  std::unique_ptr<transport::Discovery> discovery;
  std::unique_ptr<DiskWatchdog> watchdog;
  std::unique_ptr<DiskSpaceMonitor> disk_space;
  transport::VoterMarginBoard margins{clock};
  std::optional<FileWatch> files;
  RecentSyncs recent_syncs;
  NodeHealth health;
  std::unique_ptr<HealthWatch> health_watch;

  std::unique_ptr<Front> front;
  std::unique_ptr<HttpPages> pages;

  std::atomic<bool> caught_up{false};
  std::atomic<bool> catalog_failed{false};
  std::atomic<bool> draining{false};
  FencedNotice fenced;

  LoopThread watchdog_thread{&clock, [this] { return WatchSyncs(); }};
  LoopThread disk_space_thread{&clock, [this] { return disk_space->Round(); }};
  LoopThread housekeeping_thread{&clock, [this] { return KeepHouse(); }};
  // This needs a thread of its own, because it blocks if the disk does not answer.
  LoopThread files_thread{&clock, [this] { return KeepFiles(); }};
};

std::optional<FatalError> Server::Node::OpenStore() {
  const auto pause = [](Duration time) {
    if (WaitForStopSignal(time)) EndOfStop();
  };
  ASSIGN_OR_RETURN(security, NodeSecurity::Load(config, clock, pause));
  if (security != nullptr) security->Start();
  if (!config.trace_file.empty()) {
    ASSIGN_OR_RETURN(trace, TraceFile::Open(config.trace_file, &clock));
  }
  storage::StoreOptions options;
  options.directory = config.data_dir;
  options.expected = {config.cluster_id, config.node};
  options.writer.clock = &clock;
  options.writer.watchdog = &syncs;
  options.writer.fatal = EndOfStore;
  // Not drawn from config.seed, because an operator may give the same seed twice, and two starts
  // must never have the same nonce.
  options.start_nonce = DrawSeed();
  options.reader_threads = static_cast<int>(config.reader_threads);
  options.images = config.images;
  options.tuning = TuningOf(config);
  options.obtain_node_id = [this, pause](const storage::NodeIdentity& node) -> FatalOr<NodeId> {
    if (auto unfit = security == nullptr ? std::nullopt : security->Bind(NodeId(0))) return *unfit;
    return ObtainNodeId(config.bootstrap, pause, node);
  };
  ASSIGN_OR_RETURN(store, storage::RocksStore::Open(options));
  NoteTlsStart(config);
  store_state = store->recovered();
  store->KeepFreeOfImages(FloorOfImages(config.disk_free_min));
  if (trace != nullptr) trace->SetProcess(identity().node, identity().incarnation);
  return security == nullptr ? std::nullopt : security->Bind(identity().node);
}

void Server::Node::MakeTransport() {
  addresses.SetSelf(own_address());
  for (const storage::RecoveredReplica& replica : store_state.replicas) {
    if (replica.partition != kMetadataPartition) continue;
    founding.Learn(transport::FoundersIn(replica.voters.First(), replica.log_start));
    for (const Voter& voter : replica.voters.Latest()) {
      addresses.Learn({voter.key, Incarnation(0), voter.endpoint});
    }
  }
  peers_file.emplace(config.data_dir, identity().directory, founding, addresses);
  peers_file->Load();
  peers = std::make_unique<transport::GrpcPeerTransport>(
      channels, &founding,
      transport::GrpcPeerTransport::Self{identity().cluster_id, own_address(),
                                         store_state.starts.get()});
  link = std::make_unique<transport::GrpcControllerLink>(
      receiver(), transport::GrpcControllerLink::Parts{
                      channels, addresses,
                      [this](const std::string& reason) {
                        catalog_failed = true;
                        LOG(ERROR) << "this node no longer applies the metadata log, and resigns "
                                      "if it leads __metadata: "
                                   << reason
                                   << ". If other nodes run a newer version, install it here too.";
                      },
                      [this](const std::string& reason, bool for_good) {
                        EndOfFenced(config.data_dir, reason, for_good);
                      }});
}

void Server::Node::MakeShards() {
  shard::ShardConfig shard_config = config.shard;
  shard_config.cluster_id = identity().cluster_id;
  shard_config.self = self();
  shard_config.incarnation = identity().incarnation;
  shard_config.lane_count = identity().lanes;
  shard_config.seed = config.seed;
  shard_config.fetched_unsynced_bytes_max = config.shard.unsynced_bytes_max;
  shard_config.disk_room = RoomAtStart(config.data_dir, config.disk_free_min);
  shard_config.format_level = store_state.format_level;
  NodeObserver::Outputs outputs;
  // This uses the controller, which is made later. That is safe, because no shard runs before.
  outputs.topic_name = [this](TopicId id) { return NameTopic(id); };
  outputs.is_member = [this](const ReplicaKey& key) { return IsMember(controller->view(), key); };
  outputs.on_deposed = [this](PartitionId id) { controller->NoteDeposed(id); };
  outputs.hints = &hints;
  outputs.liveness = &channels.liveness();
  outputs.trace = trace.get();
  shards = std::make_unique<ShardPool>(
      shard_config, config.shards,
      ShardPool::Parts{clock, *store->writer(), *store->reader(), *store->images(), *peers,
                       *store_state.starts, std::move(outputs), config.metrics_partitions_max});
  watchdog = std::make_unique<DiskWatchdog>(
      &clock, &syncs,
      DiskWatchdog::Limits{config.shard.raft.fetch_timeout, config.disk_stuck_exit_after},
      DiskWatchdog::Actions{[this] {
                              return shards->PostAll(
                                  [] { return shard::ShardCall(shard::ResignAllCall()); });
                            },
                            EndOfStuckDisk});
  files.emplace(store.get(), shards.get());
  disk_space = std::make_unique<DiskSpaceMonitor>(
      &clock, config.disk_free_min,
      DiskSpaceMonitor::Actions{
          [this] { return store->WatchDisk(); },
          [this](shard::DiskRoomCall call) {
            return shards->PostAll([call] { return shard::ShardCall(call); });
          },
          [this] { return shards->census().largest_snapshot_bytes; },
          [this] { return shards->census().uncompacted; },
          [this](uint64_t bytes, bool low) { store->SetHeadroom(bytes, low); },
          [this] { return !files->lost_vital().empty(); }});
}

void Server::Node::MakeController() {
  controller = std::make_unique<controller::NodeController>(
      ControllerConfigOf(config, identity()),
      controller::ControllerSeams{clock, *shards, *peers, *link, *store_state.starts,
                                  [this](PartitionId id) { return front->LoadsKeys(id); }},
      [this] { controller_thread.Wake(); });
  discovery = std::make_unique<transport::Discovery>(
      identity().cluster_id, own_address(), config.bootstrap, config.seed,
      transport::Discovery::Parts{
          clock, addresses, founding,
          [this](std::vector<ReplicaKey> known) { Introduce(std::move(known)); },
          [this] { discovery_thread.Wake(); },
          [this] {
            std::vector<ReplicaKey> keys;
            for (const auto& node : controller->view().Nodes()) keys.push_back(node.key);
            return keys;
          }});
  health_watch = std::make_unique<HealthWatch>(
      HealthWatch::Self{identity().cluster_id, self(), config.await_voters},
      HealthWatch::Parts{clock, *shards, controller->view(), channels, margins, health,
                         [this](TopicId id) { return NameTopic(id); }});
}

// The controller reads the catalog soon after the start. From then on its names count, because they
// are newer.
std::string Server::Node::NameTopic(TopicId id) const {
  const auto early = early_names.find(id);
  if (early == early_names.end() || controller->view().FindTopic(id) != nullptr) {
    return TopicName(controller->view(), id);
  }
  return early->second;
}

void Server::Node::OpenReplicas() {
  for (const storage::RecoveredReplica& replica : store_state.replicas) {
    if (replica.election.epoch > Epoch(0) || !replica.voters.Latest().empty()) {
      met_cluster_before = true;
    }
    if (replica.partition != kMetadataPartition) continue;
    early_names = ReadTopicNames(replica, clock, store->reader(), store->images());
  }
  shards->Open(store_state.replicas);
  controller::LocalReplicas local;
  local.catalog_position = store_state.catalog_position;
  local.recoveries = store_state.recoveries;
  local.format_level = store_state.format_level;
  local.founding_level = store_state.founding_level;
  for (const storage::RecoveredReplica& replica : store_state.replicas) {
    if (replica.tombstone) {
      local.tombstones[replica.partition] = replica.election;
    } else {
      local.open.push_back(replica.partition);
    }
  }
  controller->Open(local);
  store_state.replicas.clear();
}

std::optional<FatalError> Server::Node::Listen() {
  auto listening = std::make_unique<Front>(
      config, Front::Parts{identity(), *shards, controller->view(), *controller, hints, channels,
                           founding, margins, health.stop_notice(), clock, security.get(),
                           [this] { return Stats(); }});
  if (auto error = listening->Start(config)) return error;
  front = std::move(listening);
  if (config.http_address.empty()) return std::nullopt;
  HttpPages::Pages made = HealthPages(health, /*secured=*/security != nullptr);
  made["/metrics"] = [this] { return HttpAnswer{200, MetricsPage(front->AddStats(Stats()))}; };
  ASSIGN_OR_RETURN(pages, HttpPages::Start(config.http_address, std::move(made)));
  return std::nullopt;
}

void Server::Node::StartThreads() {
  shards->Start();
  controller_thread.Start("controller");
  watchdog_thread.Start("disk-watchdog");
  disk_space_thread.Start("disk-space");
  housekeeping_thread.Start("housekeeping");
  discovery_thread.Start("discovery");
  files_thread.Start("files");
}

MonoTime Server::Node::RunController() {
  const MonoTime next = controller->RunOnce();
  const bool is_current = controller->caught_up() && controller->registered();
  if (caught_up.exchange(is_current) != is_current) files_thread.Wake();
  return next;
}

MonoTime Server::Node::WatchSyncs() {
  const MonoTime next = watchdog->Round();
  channels.liveness().NoteDisk(watchdog->stalled(), clock.Now());
  return next;
}

MonoTime Server::Node::KeepFiles() {
  if (security != nullptr && caught_up) security->NoteInDirectory();
  peers_file->Save();
  files->Round(clock.Now());
  if (!files->lost_vital().empty()) disk_space_thread.Wake();
  return clock.Now() + kHousekeepingPeriod;
}

MonoTime Server::Node::KeepHouse() {
  watchdog->Tell();
  recent_syncs.Note(clock.Now(), store->writer()->counts().sync_times);
  UpdateHealth();
  LookForLeader();
  const bool starts = !health.was_ready() && clock.Now() - started < kQuickStartTime;
  if (starts) return clock.Now() + kQuickStartPeriod;
  return clock.Now() + (health_watch->hurries() ? kHousekeepingPeriodInHaste : kHousekeepingPeriod);
}

std::vector<LostSnapshot> Server::Node::LostSnapshots() const {
  std::vector<LostSnapshot> lost;
  for (const PartitionId id : shards->LostImages()) {
    lost.push_back({NameTopic(id.topic), id.index, front != nullptr && front->HasKeys(id)});
  }
  return lost;
}

void Server::Node::UpdateHealth() {
  HealthInputs inputs;
  const MonoTime now = clock.Now();
  inputs.oldest_round = shards->OldestRound(now);
  if (controller_thread.started()) {
    inputs.oldest_round = std::max(inputs.oldest_round, now - controller_thread.last_round());
  }
  inputs.caught_up = caught_up;
  inputs.has_met_cluster = HasMetCluster();
  inputs.fenced = fenced.Look(*store_state.starts, now);
  inputs.catalog_failed = catalog_failed;
  if (inputs.caught_up) TellGrowth(controller->view(), self(), &founding);
  if (founding.stray()) inputs.refusal = kStrayReason;
  for (const std::string& fault : {founding.Fault(), front == nullptr ? "" : front->WhyKeyless()}) {
    if (!fault.empty()) inputs.faults.push_back(fault);
  }
  inputs.draining = draining;
  inputs.lost_vital_files = files->lost_vital();
  inputs.lost_record_files = files->lost_records();
  inputs.lost_snapshots = LostSnapshots();
  inputs.disk_full = disk_space->room() == shard::DiskRoom::kNone;
  if (!health_watch->Update(std::move(inputs))) return;
  const auto after = std::chrono::duration_cast<std::chrono::milliseconds>(now - started);
  LOG(INFO) << "ready node=" << identity().node << " replicas=" << shards->replica_count()
            << " after_ms=" << after.count();
}

void Server::Node::Introduce(std::vector<ReplicaKey> known) {
  controller->Introduce(known);
  shard::DiscoveryCall call{kMetadataPartition, std::move(known)};
  // If the mailbox is full, the call is lost. That does no harm, because the
  // next round asks again.
  (void)shards->ForPartition(kMetadataPartition).Post(std::move(call));
}

void Server::Node::LookForLeader() {
  const auto done = [this](const shard::PartitionDescription& found) { discovery->Observe(found); };
  (void)shards->ForPartition(kMetadataPartition)
      .Post(shard::DescribeCall{kMetadataPartition, done});
}

void Server::Node::HandOver(StopGuard* guard) {
  if (!controller_thread.started()) return;
  const auto describe = [this] { return DescribeLed(*shards, controller->view()); };
  guard->WaitFor(describe);
  const Duration rest = std::min(kStopTimeMin, config.shutdown_timeout / 4);
  if (shards->HandOver(config.shutdown_timeout - rest)) return;
  LOG(WARNING) << "some partitions have no new leader; the stop no longer waits for " << describe();
}

void Server::Node::GiveUpStop() const {
  const Duration outstanding = syncs.Outstanding(clock.Now());
  if (outstanding > config.shard.raft.fetch_timeout) EndOfStuckDisk(outstanding);
  EndOfStop();
}

NodeStats Server::Node::Stats() const {
  NodeStats stats;
  stats.cluster_id = identity().cluster_id;
  stats.self = self();
  stats.incarnation = identity().incarnation;
  stats.started_at = static_cast<double>(started_wall_ms) / 1000;
  stats.shards = shards->stats();
  stats.key_topics_max = config.metrics_partitions_max;
  stats.writer = store->writer()->counts();
  stats.recent_syncs = recent_syncs.Read();
  stats.meters = shards->meters().Read(NamesIn(controller->view()));
  stats.reachable = health_watch->reachable();
  stats.unreached_partitions = health_watch->CountUnreached();
  stats.sync_outstanding = syncs.Outstanding(clock.Now());
  stats.backlog = files->backlog();
  stats.disk_stalls = watchdog->stalls();
  stats.disk_space = disk_space->space();
  stats.disk_room = disk_space->room();
  stats.disk_low_water_mark = disk_space->low_water_mark();
  stats.compaction_reserve = disk_space->largest_fold();
  stats.disk_use = files->disk_use();
  stats.lost_vital_files = files->lost_vital().size();
  stats.lost_snapshots = LostSnapshots();
  const Census census = shards->census();
  stats.uncompacted_bytes = census.uncompacted;
  stats.plain_bytes = files->plain_bytes();
  for (const PartitionId id : census.full_producer_tables) {
    stats.full_producer_tables.emplace_back(TopicName(controller->view(), id.topic), id.index);
  }
  std::map<std::string, HistoryReach> histories;
  for (const auto& [id, reach] : census.histories) {
    histories[TopicName(controller->view(), id)].Add(reach);
  }
  stats.histories = HistoryRows(histories, stats.key_topics_max, clock.WallTimeMs());
  stats.format_level = controller->view().FormatLevel();
  stats.silence_timeout = raft::SilenceTimeoutOf(config.shard.raft);
  stats.founding_number = controller->view().FoundingNumber();
  stats.bugs = BugCount().load();
  stats.ready = health.ready();
  stats.why_not_ready = health.WhyNotReady();
  stats.refused_by = store_state.starts->refused_by();
  stats.margin = health_watch->margin();
  stats.stoppable = health.stoppable();
  stats.has_met_cluster = HasMetCluster();
  stats.moving_partitions = controller->view().Counts().moving;
  stats.rack_at_risk = controller->view().Counts().rack_at_risk;
  for (const controller::NodeView& node : controller->view().Nodes()) {
    if (node.key != self()) continue;
    stats.draining = node.draining;
    stats.drained = node.drained();
  }
  stats.dropped_log_lines = DroppedLogLines();
  stats.dropped_connections = transport::DroppedConnections();
  for (const PartitionFacts& facts : shards->facts()) {
    stats.partitions.emplace_back(TopicName(controller->view(), facts.partition.topic), facts);
  }
  return stats;
}

FatalOr<std::unique_ptr<Server>> Server::Start(const ServeConfig& config) {
  auto node = std::make_unique<Node>(config);
  if (auto error = node->OpenStore()) return *error;
  node->MakeTransport();
  node->MakeShards();
  node->MakeController();
  const size_t replicas = node->store_state.replicas.size();
  node->OpenReplicas();
  std::unique_ptr<Server> made(new Server(std::move(node)));
  if (auto error = made->node_->Listen()) return *error;
  // After Listen, because the first answers would be lost without the front that publishes them.
  made->node_->UpdateHealth();
  made->node_->StartThreads();
  const storage::NodeIdentity& identity = made->node_->identity();
  LOG(INFO) << "serving node=" << identity.node << " cluster=" << text::Escaped(identity.cluster_id)
            << " directory=" << identity.directory << " incarnation=" << identity.incarnation
            << " listen=" << config.listen_address << " advertised=" << config.advertised_address
            << " shards=" << made->node_->shards->stats().size() << " lanes=" << identity.lanes
            << " replicas=" << replicas << " seed=" << config.seed
            << " format_level=" << made->node_->store_state.format_level
            << " version=" << kSoftwareVersion;
  return made;
}

Server::Server(std::unique_ptr<Node> node) : node_(std::move(node)) {}

bool Server::serves() const { return node_->health.serves(); }

Server::~Server() {
  Node& node = *node_;
  const Duration limit = std::max(node.config.shutdown_timeout, kStopTimeMin);
  const MonoTime deadline = node.clock.Now() + limit;
  StopGuard guard(node.clock, deadline, [&node] { node.GiveUpStop(); });
  // First, because UpdateHealth below must not run in two threads.
  node.housekeeping_thread.Stop();
  node.draining = true;
  node.UpdateHealth();
  // The page server checks only every two seconds whether it must end, so its end begins early, in
  // a thread.
  auto pages_stop =
      std::make_unique<storage::WorkerThread>("http-stop", [&node] { node.pages.reset(); });
  node.HandOver(&guard);
  guard.WaitFor([&node] { return DescribeCalls(*node.shards); });
  const Duration half = (deadline - node.clock.Now()) / 2;
  if (node.front != nullptr) node.front->Shutdown(std::clamp(half, kDrainGraceMin, kDrainGraceMax));
  guard.WaitFor([] { return "answers of other nodes"; });
  node.controller_thread.Stop();
  node.health_watch->Shutdown();
  node.link->Shutdown();
  node.discovery_thread.Stop();
  node.discovery->Shutdown();
  node.shards->Stop();
  node.peers->Shutdown();
  pages_stop.reset();
  guard.WaitFor([] { return "the disk"; });
  node.disk_space_thread.Stop();
  if (node.files_thread.started()) {
    node.files_thread.Stop();
    node.peers_file->Save();
    // The WAL may have been lost since the last look.
    node.store->SaveBeforeClose();
  }
  node.store.reset();
  node.watchdog_thread.Stop();
}

}  // namespace quorum::server
