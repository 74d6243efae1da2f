#include "tests/service/controller/mini_cluster.h"

#include <gtest/gtest.h>

#include <utility>

#include "base/check.h"
#include "base/log/record_codec.h"

namespace quorum::controller {
namespace {

constexpr char kClusterId[] = "mini";
constexpr Duration kStep = std::chrono::milliseconds(1);

DirectoryId DirectoryOf(int id) { return DirectoryId{0xd0, static_cast<uint64_t>(id)}; }

BatchDraft DraftOf(const std::string& value, int64_t now_ms) {
  RecordsBuilder builder;
  RecordFields fields;
  fields.value = value;
  builder.Add(fields);
  return builder.Finish(now_ms);
}

// In the result of a read, replaces each batch by one that no controller can decode.
void Garble(shard::ReadCall* read) {
  read->done = [id = read->partition, done = std::move(read->done)](shard::ReadResult result) {
    for (RecordBatch& batch : result.batches) {
      batch = RecordBatch::Seal(id, batch.base_offset(), batch.epoch(), DraftOf("garbled", 0));
    }
    done(std::move(result));
  };
}

// Passes on to a shard the calls that `watch` allows.
class WatchedShard : public shard::ShardApi {
 public:
  WatchedShard(shard::ShardApi* shard, std::function<bool(shard::ShardCall&)> watch)
      : shard_(*shard), watch_(std::move(watch)) {}

  bool Post(shard::LaneRequest request, shard::PeerReply reply) override {
    return shard_.Post(std::move(request), std::move(reply));
  }
  bool Post(shard::ShardCall call) override { return watch_(call) && shard_.Post(std::move(call)); }

 private:
  shard::ShardApi& shard_;
  const std::function<bool(shard::ShardCall&)> watch_;
};

}  // namespace

MiniNode::MiniNode(MiniCluster* cluster, NodeId id, DirectoryId directory)
    : cluster_(*cluster), key_{id, directory}, disk_(&cluster->clock()) {}

void MiniNode::Format(const std::optional<VoterSet>& initial_voters) {
  storage::FormatPlan plan;
  plan.identity.cluster_id = kClusterId;
  plan.identity.node = key_.id;
  plan.identity.directory = key_.directory;
  plan.initial_voters = initial_voters;
  plan.founding_level = cluster_.founding_level;
  const auto error = disk_.Format(plan);
  CHECK(!error.has_value()) << error->message;
}

void MiniNode::Wipe(DirectoryId directory) {
  CHECK(!up());
  disk_.Wipe();
  key_.directory = directory;
  Format(std::nullopt);
}

void MiniNode::GarbleCatalog() { garbled_ = true; }

void MiniNode::PreventRefills() {
  on_answer = [](shard::LaneResponse& response) {
    if (auto* answer = std::get_if<shard::FetchAnswer>(&response.body)) {
      for (shard::FetchAnswerEntry& entry : answer->entries) entry.leader_end.reset();
    }
  };
}

MiniNode* MiniNode::Reach(NodeId id) {
  MiniNode* target = cluster_.Find(id);
  return isolated || target == nullptr || !target->up() || target->isolated ? nullptr : target;
}

void MiniNode::Start() {
  CHECK(!up());
  storage::RecoveredStore store;
  const auto error = disk_.Recover({kClusterId, key_.id}, &store);
  CHECK(!error.has_value()) << error->message;
  shard::ShardConfig shard_config;
  shard_config.cluster_id = kClusterId;
  shard_config.self = key_;
  shard_config.incarnation = store.node.incarnation;
  shard_config.lane_count = store.node.lanes;
  shard_config.seed =
      static_cast<uint64_t>(key_.id.value()) * 1'000 + store.node.incarnation.value();
  shard_config.format_level = store.format_level;
  shard_config.compresses_batches = cluster_.compresses;
  starts_ = store.starts;
  shard_ = std::make_unique<shard::Shard>(
      shard_config,
      shard::ShardSeams{cluster_.clock(), disk_, disk_, *this, observer_, *store.starts, pulse_,
                        windows_, disk_.images()},
      [] {});
  shard_->Open(store.replicas);
  watched_shard_ = std::make_unique<WatchedShard>(shard_.get(), [this](shard::ShardCall& call) {
    auto* read = std::get_if<shard::ReadCall>(&call);
    if (garbled_ && read != nullptr) Garble(read);
    return !on_call || on_call(call);
  });
  ControllerConfig config;
  config.cluster_id = kClusterId;
  config.self = key_;
  config.incarnation = store.node.incarnation;
  config.lane_count = store.node.lanes;
  config.creations_asked_max = cluster_.creations_asked_max;
  config.replace_after = std::chrono::seconds(3);
  config.endpoints = {
      NodeEndpoint{"client", "127.0.0.1:" + std::to_string(7100 + key_.id.value())}};
  if (cluster_.configure) cluster_.configure(&config);
  controller_ = std::make_unique<NodeController>(
      config,
      ControllerSeams{cluster_.clock(), *this, *this, *this, *store.starts,
                      [this](PartitionId) { return loads_keys; }},
      [] {});
  LocalReplicas local;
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
  found_tombstones_ = local.tombstones.size();
  controller_->Open(local);
}

void MiniNode::Stop() {
  ++life_;
  fenced_.clear();
  refused_ = false;
  disk_.Crash(storage::CrashOutcome{0, 0});
  controller_.reset();
  watched_shard_.reset();
  garbled_ = false;
  shard_.reset();
}

const raft::Replica* MiniNode::Find(PartitionId partition) const {
  return shard_ == nullptr ? nullptr : shard_->Find(partition);
}

void MiniNode::RunOnce() {
  if (!up()) return;
  (void)shard_->RunOnce();
  (void)controller_->RunOnce();
  (void)disk_.CompleteWrites(disk_.PendingWriteSets());
  if (disk_.HasPendingReads()) (void)disk_.CompleteReads(1'000);
}

void MiniNode::Send(shard::LaneRequest request, Duration, shard::PeerDone done) {
  const NodeId to = request.envelope.to.key.id;
  const uint64_t asker = life_;
  cluster_.Post([this, asker, to, request = std::move(request), done = std::move(done)]() mutable {
    MiniNode* target = Reach(to);
    if (life_ != asker) return;
    if (target == nullptr) {
      done(raft::PeerFailure::kUnknown);
      return;
    }
    // If the process that asked has ended, its answer is dropped.
    (void)target->shard_->Post(
        std::move(request), [this, asker, done = std::move(done)](shard::LaneResponse response) {
          cluster_.Post([this, asker, done, response = std::move(response)]() mutable {
            if (on_answer) on_answer(response);
            if (life_ == asker) done(response);
          });
        });
  });
}

void MiniNode::AskController(const ReplicaKey& leader, const NodeRequest& request, Duration,
                             std::function<void(std::optional<ControllerResult>)> done) {
  const uint64_t asker = life_;
  cluster_.Post([this, asker, leader, request, done] {
    MiniNode* target = Reach(leader.id);
    if (life_ != asker) return;
    if (target == nullptr) {
      done(std::nullopt);
      return;
    }
    target->controller_->ServeNode(request, [this, asker, done](ControllerResult result) {
      cluster_.Post([this, asker, done, result = std::move(result)] {
        if (life_ == asker) done(result);
      });
    });
  });
}

void MiniNode::ConfirmCatalog(const ReplicaKey& leader, Duration timeout,
                              std::function<void(std::optional<Offset>)> done) {
  const auto answer = [this, asker = life_, done](const shard::PartitionDescription& found) {
    if (life_ != asker) return;
    done(found.error == raft::RaftError::kNone ? found.high_watermark : std::nullopt);
  };
  const shard::DescribeCall call{kMetadataPartition, answer, true,
                                 cluster_.clock().Now() + timeout};
  MiniNode* target = Reach(leader.id);
  if (target == nullptr || !target->shard_->Post(call)) done(std::nullopt);
}

void MiniNode::DialBack(const ReplicaKey& voter, Duration, std::function<void(bool)> done) {
  cluster_.Post([this, asker = life_, voter, done = std::move(done)] {
    const MiniNode* target = Reach(voter.id);
    if (life_ == asker) done(target != nullptr && target->key() == voter);
  });
}

void MiniNode::Report(const ReplicaKey& to, const NodeReport& report, Duration) {
  if (on_report && !on_report(report)) return;
  cluster_.Post([this, to, report] {
    if (MiniNode* target = Reach(to.id)) target->controller_->TakeReport(report);
  });
}

void MiniNode::OnNode(const NodeView&) {}

MiniCluster::MiniCluster(int voters, int observers,
                         std::function<void(ControllerConfig*)> first_configure, uint32_t level)
    : founding_level(level), configure(std::move(first_configure)) {
  std::vector<Voter> initial;
  for (int id = 1; id <= voters; ++id) {
    initial.push_back(
        Voter{ReplicaKey{NodeId(id), DirectoryOf(id)}, "127.0.0.1:" + std::to_string(7100 + id)});
  }
  for (int id = 1; id <= voters + observers; ++id) {
    auto node = std::make_unique<MiniNode>(this, NodeId(id), DirectoryOf(id));
    node->Format(id <= voters ? std::optional<VoterSet>(VoterSet(initial)) : std::nullopt);
    node->Start();
    nodes_.emplace(NodeId(id), std::move(node));
  }
}

MiniNode& MiniCluster::Join(int id) {
  CHECK(Find(NodeId(id)) == nullptr);
  nodes_.emplace(NodeId(id), std::make_unique<MiniNode>(this, NodeId(id), DirectoryOf(id)));
  node(id).Format(std::nullopt);
  node(id).Start();
  return node(id);
}

MiniNode* MiniCluster::Find(NodeId id) {
  const auto found = nodes_.find(id);
  return found == nodes_.end() ? nullptr : found->second.get();
}

std::vector<MiniNode*> MiniCluster::Up() {
  std::vector<MiniNode*> up;
  for (auto& [id, node] : nodes_) {
    if (node->up()) up.push_back(node.get());
  }
  return up;
}

MiniNode* MiniCluster::Controller() {
  for (MiniNode* node : Up()) {
    if (node->controller().leads()) return node;
  }
  return nullptr;
}

MiniNode* MiniCluster::LeaderOf(PartitionId partition) {
  for (MiniNode* node : Up()) {
    const raft::Replica* replica = node->Find(partition);
    if (replica != nullptr && replica->is_ready_leader()) return node;
  }
  return nullptr;
}

bool MiniCluster::RunUntil(const std::function<bool()>& condition, Duration limit) {
  const MonoTime end = clock_.Now() + limit;
  while (clock_.Now() < end) {
    if (condition()) return true;
    // A new replica of the catalog needs to know which nodes to ask. In production a bootstrap list
    // names them.
    for (MiniNode* node : Up()) {
      const raft::Replica* catalog = node->Find(kMetadataPartition);
      if (catalog != nullptr && !catalog->election().leader.has_value() &&
          catalog->voters().Latest().empty()) {
        std::vector<ReplicaKey> others;
        for (const auto& [id, other] : nodes_) {
          if (other.get() != node) others.push_back(other->key());
        }
        (void)node->shard()->Post(shard::DiscoveryCall{kMetadataPartition, others});
      }
    }
    std::deque<std::function<void()>> work = std::move(network_);
    network_.clear();
    for (const auto& delivery : work) delivery();
    for (auto& [id, node] : nodes_) node->RunOnce();
    clock_.Advance(kStep);
  }
  return condition();
}

void MiniCluster::RunFor(Duration time) {
  (void)RunUntil([] { return false; }, time);
}

bool MiniCluster::AllRegistered() {
  MiniNode* controller = Controller();
  if (controller == nullptr) return false;
  for (MiniNode* node : Up()) {
    const Broker* broker = controller->controller().catalog().FindBroker(node->key().id);
    if (broker == nullptr || broker->key != node->key()) return false;
  }
  return true;
}

ControllerResult MiniCluster::Create(const std::string& name, uint32_t partitions,
                                     std::optional<uint32_t> replicas) {
  TopicCreation creation;
  creation.name = name;
  creation.partitions = partitions;
  creation.replicas = replicas;
  return Ask(creation);
}

ControllerResult MiniCluster::Delete(const std::string& name, std::optional<TopicId> id) {
  TopicRemoval removal;
  removal.name = name;
  removal.id = id;
  return Ask(removal);
}

ControllerResult MiniCluster::AllocateProducerIds(uint32_t count) {
  ProducerIdAllocation allocation;
  allocation.count = count;
  return Ask(allocation);
}

shard::AppendResult MiniCluster::Append(MiniNode& leader, PartitionId partition,
                                        const std::string& value) {
  shard::AppendCall call;
  call.partition = partition;
  call.draft = DraftOf(value, clock_.WallTimeMs());
  call.deadline = clock_.Now() + std::chrono::seconds(10);
  std::optional<shard::AppendResult> answer;
  call.done = [&](shard::AppendResult result) { answer = std::move(result); };
  EXPECT_TRUE(leader.shard()->Post(std::move(call)));
  EXPECT_TRUE(RunUntil([&] { return answer.has_value(); }));
  return *answer;
}

BrokerRegistration RegistrationOf(MiniCluster& cluster, const Broker& broker) {
  BrokerRegistration registration;
  registration.key = broker.key;
  registration.incarnation = broker.incarnation;
  registration.endpoints = {NodeEndpoint{"", "elsewhere:1"}};
  registration.lane_count = 16;
  registration.software_version = broker.software_version;
  registration.format_level = broker.format_level;
  registration.deadline = cluster.clock().Now() + std::chrono::seconds(10);
  return registration;
}

ControllerResult Register(MiniCluster& cluster, const NodeRequest& request) {
  std::optional<ControllerResult> result;
  cluster.Controller()->controller().ServeNode(
      request, [&](ControllerResult got) { result = std::move(got); });
  EXPECT_TRUE(cluster.RunUntil([&] { return result.has_value(); }));
  return result.value_or(ControllerResult());
}

}  // namespace quorum::controller
