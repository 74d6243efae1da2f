#include "tests/service/shard/shard_cluster.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/overloaded.h"
#include "tests/sim/disk/memory_disk.h"

namespace quorum::shard {
namespace {

ShardConfig WithLanes(uint32_t lanes) {
  ShardConfig config;
  config.lane_count = lanes;
  return config;
}

}  // namespace

struct ShardCluster::Node : public PeerTransport, public ShardObserver, public Clock {
  Node(ShardCluster* owner, int32_t node, const ShardConfig& common)
      : cluster(*owner), id(node), disk(&owner->clock_), config(common) {
    config.cluster_id = kCluster;
    config.self = Key(node);
    config.seed = static_cast<uint64_t>(node);
    storage::FormatPlan plan;
    plan.identity.cluster_id = kCluster;
    plan.identity.node = config.self.id;
    plan.identity.directory = config.self.directory;
    plan.identity.lanes = config.lane_count;
    CHECK(!disk.Format(plan).has_value());
    Start();
  }

  void Start() {
    store = {};
    due = true;
    seen.alarms.clear();
    pulse.emplace();
    windows.emplace();
    CHECK(!disk.Recover({kCluster, config.self.id}, &store).has_value());
    config.incarnation = store.node.incarnation;
    config.format_level = store.format_level;
    shard = std::make_unique<Shard>(
        config,
        ShardSeams{*this, disk, disk, *this, *this, *store.starts, *pulse, *windows, disk.images()},
        [this] { due = true; });
    shard->Open(store.replicas);
  }

  void Send(LaneRequest request, Duration timeout, PeerDone done) override {
    cluster.Send(id, std::move(request), timeout, std::move(done));
  }

  void DialBack(const ReplicaKey& voter, Duration timeout,
                std::function<void(bool)> done) override {
    cluster.DialBack(id, voter.id.value(), timeout, std::move(done));
  }

  MonoTime Now() const override { return cluster.now(); }
  int64_t WallTimeMs() const override {
    return cluster.clock_.WallTimeMs() + (Now() - At(0) + clock_error) / Ms(1);
  }

  void OnStart(PartitionId, StartChange change, const LogStart&) override {
    if (change == StartChange::kTrimmed) ++seen.trims;
    if (change == StartChange::kInstalled) ++seen.installations;
    if (change == StartChange::kRefillBegun) ++seen.refills;
  }
  void OnQuarantine(PartitionId, const std::string&) override { ++seen.quarantines; }
  void OnDownloaded(size_t bytes) override { seen.downloaded += bytes; }
  void OnFolded(PartitionId, const ImageId& image) override { seen.folded += image.size; }
  void OnScrubbed(size_t bytes, Duration behind) override {
    seen.scrubbed += bytes;
    seen.scrub_behind = behind;
  }
  void OnAlarm(PartitionId, Alarm alarm, const std::string& text) override {
    seen.alarms[alarm] = text;
    if (text.empty()) seen.alarms.erase(alarm);
  }

  // How long the answer takes on the line to this node.
  Duration Carry(const LaneResponse& response) {
    if (bytes_per_second == 0) return Duration::zero();
    const uint64_t bytes = 300 + BytesOnLink(response);
    carried += bytes;
    line_free_at = std::max(line_free_at, Now()) + Duration(std::chrono::seconds(1)) *
                                                       static_cast<int64_t>(bytes) /
                                                       static_cast<int64_t>(bytes_per_second);
    return line_free_at - Now();
  }

  bool MayRead() const { return !holds_reads && disk.HasPendingReads(); }
  bool MaySync() const { return !holds_writes && disk.HasPending(); }
  bool IsBusy() const { return due || MaySync() || MayRead(); }

  void RunDue(MonoTime now) {
    if (MaySync()) {
      ++cluster.traffic_.syncs;
      disk.CompleteWrites(disk.PendingWriteSets());
    }
    if (MayRead()) disk.CompleteReads(SIZE_MAX);
    while (due || next <= now) {
      due = false;
      next = shard->RunOnce();
    }
  }

  ShardCluster& cluster;
  const int32_t id;
  storage::MemoryDisk disk;
  storage::RecoveredStore store;
  std::optional<PeerPulse> pulse;
  std::optional<PeerWindows> windows;
  uint64_t bytes_per_second = 0;
  uint64_t carried = 0;
  MonoTime line_free_at;
  Duration clock_error = {};
  Seen seen;
  bool holds_reads = false;
  bool holds_writes = false;
  ShardConfig config;
  std::unique_ptr<Shard> shard;
  bool due = true;
  MonoTime next = kNever;
};

ShardCluster::ShardCluster(uint32_t lanes) : ShardCluster(kNodes, WithLanes(lanes)) {}

ShardCluster::ShardCluster(int32_t nodes, const ShardConfig& config) {
  for (int32_t id = 1; id <= nodes; ++id) {
    nodes_.push_back(std::make_unique<Node>(this, id, config));
  }
}

ShardCluster::~ShardCluster() = default;

ShardCluster::Node* ShardCluster::Find(int32_t node) const {
  return Machine(node).shard == nullptr ? nullptr : &Machine(node);
}

ShardCluster::Node& ShardCluster::Machine(int32_t node) const {
  return *nodes_.at(static_cast<size_t>(node - 1));
}

Shard& ShardCluster::shard(int32_t node) const {
  CHECK(Runs(node));
  return *Machine(node).shard;
}

storage::MemoryDisk& ShardCluster::disk(int32_t node) const { return Machine(node).disk; }

const ShardCluster::Seen& ShardCluster::seen(int32_t node) const { return Machine(node).seen; }

const storage::RecoveredStore& ShardCluster::recovered(int32_t node) const {
  return Machine(node).store;
}

void ShardCluster::SetClockError(int32_t node, Duration error) {
  Machine(node).clock_error = error;
}

void ShardCluster::LimitLine(int32_t node, uint64_t bytes_per_second) {
  Machine(node).bytes_per_second = bytes_per_second;
}

uint64_t ShardCluster::Carried(int32_t node) const { return Machine(node).carried; }

void ShardCluster::HoldReads(int32_t node, bool hold) { Machine(node).holds_reads = hold; }

void ShardCluster::HoldWrites(int32_t node, bool hold) { Machine(node).holds_writes = hold; }

void ShardCluster::Send(int32_t from, LaneRequest request, Duration timeout, PeerDone done) {
  std::visit(Overloaded{
                 [&](const VoteBatch&) { ++traffic_.votes; },
                 [&](const StartQuestion&) { ++traffic_.votes; },
                 [&](const BeginBatch&) { ++traffic_.begins; },
                 [&](const EndBatch&) { ++traffic_.ends; },
                 [&](const SnapshotBatch&) { ++traffic_.snapshots; },
                 [&](const FetchBatch& fetch) {
                   ++traffic_.fetches;
                   traffic_.fetch_entries += fetch.entries.size();
                 },
             },
             request.body);
  const uint64_t call = ++last_call_;
  calls_.emplace(call, Call{from, request.envelope.to.key.id.value(), std::move(done)});
  net_.emplace(clock_.Now() + timeout, [this, call] { End(call, raft::PeerFailure::kUnknown); });
  net_.emplace(clock_.Now() + latency_, [this, call, request = std::move(request)]() mutable {
    Arrive(call, std::move(request));
  });
}

void ShardCluster::DialBack(int32_t from, int32_t voter, Duration timeout,
                            std::function<void(bool)> done) {
  const bool reached =
      Runs(voter) && cuts_.count({from, voter}) == 0 && cuts_.count({voter, from}) == 0;
  // It is a call, so that it ends with the process that has asked.
  const uint64_t call = ++last_call_;
  calls_.emplace(
      call, Call{from, 0, [reached, done = std::move(done)](const PeerResult&) { done(reached); }});
  net_.emplace(clock_.Now() + (reached ? 4 * latency_ : timeout),
               [this, call] { End(call, raft::PeerFailure::kUnknown); });
}

void ShardCluster::Arrive(uint64_t call, LaneRequest request) {
  const int32_t to = request.envelope.to.key.id.value();
  if (cuts_.count({request.envelope.from.key.id.value(), to}) > 0) return;
  if (refusing_.count(to) > 0) return EndSoon(call, raft::PeerFailure::kRefused);
  if (Find(to) == nullptr) return;
  PeerReply reply = [this, call, request](LaneResponse response) {
    if (tap_ != nullptr && !tap_(request, &response)) return;
    const Duration wait = Machine(request.envelope.from.key.id.value()).Carry(response);
    EndSoon(call, std::move(response), wait);
  };
  CHECK(shard(to).Post(std::move(request), std::move(reply)));
}

void ShardCluster::EndSoon(uint64_t call, PeerResult result, Duration wait) {
  net_.emplace(clock_.Now() + wait + latency_,
               [this, call, result = std::move(result)] { End(call, result); });
}

void ShardCluster::End(uint64_t call, const PeerResult& result) {
  const auto found = calls_.find(call);
  if (found == calls_.end()) return;
  const Call ended = found->second;
  if (!result.response.has_value() || !HasMore(*result.response)) calls_.erase(found);
  if (Find(ended.from) != nullptr) ended.done(result);
}

void ShardCluster::RunDue() {
  while (!net_.empty() && net_.begin()->first <= clock_.Now()) {
    auto message = net_.extract(net_.begin());
    message.mapped()();
  }
  for (const auto& node : nodes_) {
    if (Runs(node->id)) node->RunDue(clock_.Now());
  }
}

MonoTime ShardCluster::NextEvent() const {
  MonoTime next = net_.empty() ? kNever : net_.begin()->first;
  for (const auto& node : nodes_) {
    if (Runs(node->id)) next = std::min(next, node->IsBusy() ? now() : node->next);
  }
  return next;
}

void ShardCluster::Advance(Duration by) {
  const MonoTime end = clock_.Now() + by;
  RunDue();
  while (clock_.Now() < end) {
    clock_.Advance(Ms(std::max<int64_t>((std::min(end, NextEvent()) - now()) / Ms(1), 1)));
    RunDue();
  }
}

void ShardCluster::Birth(PartitionId partition, size_t first, int32_t voters) {
  const auto count = static_cast<size_t>(voters);
  for (const auto& node : nodes_) {
    if (node->id > voters) break;
    BirthCall call;
    call.partition = partition;
    call.initial_voters = VotersOf(voters);
    call.position = (static_cast<size_t>(node->id - 1) + count - first) % count;
    call.done = [] {};
    CHECK(node->shard->Post(std::move(call)));
  }
}

void ShardCluster::Stop(int32_t node) {
  disk(node).Crash({});
  Machine(node).shard.reset();
  for (auto call = calls_.begin(); call != calls_.end();) {
    call = call->second.from == node ? calls_.erase(call) : std::next(call);
  }
}

void ShardCluster::Restart(int32_t node) {
  if (Runs(node)) Kill(node);
  refusing_.erase(node);
  Machine(node).Start();
}

void ShardCluster::SetShardCount(int32_t node, uint32_t count) {
  Machine(node).config.shard_count = count;
}

void ShardCluster::Kill(int32_t node) {
  Stop(node);
  refusing_.insert(node);
  for (int32_t from = 1; from <= size(); ++from) Reset(from, node);
}

void ShardCluster::Reset(int32_t from, int32_t to) {
  for (const auto& [id, call] : calls_) {
    if (call.from == from && call.to == to) EndSoon(id, raft::PeerFailure::kConnectionBroke);
  }
}

int32_t ShardCluster::LeaderOf(PartitionId partition) const {
  for (const auto& node : nodes_) {
    if (!Runs(node->id)) continue;
    const raft::Replica* replica = node->shard->Find(partition);
    if (replica != nullptr && replica->is_ready_leader()) return node->id;
  }
  return 0;
}

const raft::Replica& ShardCluster::Replica(int32_t node, PartitionId partition) const {
  const raft::Replica* replica = Find(node)->shard->Find(partition);
  CHECK(replica != nullptr);
  return *replica;
}

std::shared_ptr<bool> ShardCluster::Append(PartitionId partition) {
  auto committed = std::make_shared<bool>(false);
  AppendCall call;
  call.partition = partition;
  call.draft = DraftOf();
  call.done = [committed](const AppendResult& result) {
    *committed = result.outcome == AppendResult::Outcome::kCommitted;
  };
  const int32_t leader = LeaderOf(partition);
  CHECK_NE(leader, 0);
  CHECK(Find(leader)->shard->Post(std::move(call)));
  return committed;
}

AppendResult ShardCluster::AppendAndWait(PartitionId partition) {
  auto answer = std::make_shared<std::optional<AppendResult>>();
  AppendCall call;
  call.partition = partition;
  call.draft = DraftOf();
  call.done = [answer](const AppendResult& result) { *answer = result; };
  const int32_t leader = LeaderOf(partition);
  CHECK_NE(leader, 0);
  CHECK(Find(leader)->shard->Post(std::move(call)));
  for (int i = 0; i < 1'000 && !answer->has_value(); ++i) Advance(Ms(1));
  AppendResult unanswered;
  unanswered.outcome = AppendResult::Outcome::kUnknown;
  return answer->value_or(unanswered);
}

void ShardCluster::SetDiskRoom(int32_t node, DiskRoom room) {
  CHECK(Find(node)->shard->Post(DiskRoomCall{room}));
}

std::shared_ptr<bool> ShardCluster::Read(int32_t node, PartitionId partition, Offset from) {
  auto shown = std::make_shared<bool>(false);
  ReadCall call;
  call.partition = partition;
  call.from = from;
  call.max_bytes = 1 << 20;
  call.deadline = clock_.Now() + std::chrono::seconds(10);
  const raft::Replica& replica = Replica(node, partition);
  call.seen_high_watermark = replica.exposed();
  call.seen_epoch = replica.election().epoch;
  call.done = [shown](const ReadResult& result) { *shown = !result.batches.empty(); };
  CHECK(Find(node)->shard->Post(std::move(call)));
  return shown;
}

ShardCluster::Traffic ShardCluster::TakeTraffic() { return std::exchange(traffic_, Traffic{}); }

}  // namespace quorum::shard
