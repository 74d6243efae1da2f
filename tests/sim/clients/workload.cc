#include "tests/sim/clients/workload.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorum::sim {
namespace {

// Takes the place of the client's number in an append that Probe has sent.
constexpr int kProbe = -1;
// How many clients read from each node.
constexpr size_t kReadersPerNode = 1;
// How often a client appends to a deleted partition.
constexpr uint64_t kDeletedPpm = 30'000;

// A node that leads a partition, and does not know that a successor has committed records.
std::optional<std::pair<SimNode*, PartitionId>> FindDeposed(
    const World& world, const std::vector<std::unique_ptr<SimNode>>& nodes) {
  for (const auto& [partition, fact] : world.catalog.partitions()) {
    for (const auto& node : nodes) {
      const raft::Replica* replica = node->Find(partition);
      if (replica != nullptr && replica->is_ready_leader() &&
          replica->committed() < world.oracle.Committed(partition).end()) {
        return std::make_pair(node.get(), partition);
      }
    }
  }
  return std::nullopt;
}

// The Fetch of a client with bare stubs, which knows nothing of compression.
shard::LaneRequest AnonymousFetch(const World& world, const SimNode& leader, PartitionId partition,
                                  OffsetAndEpoch from, size_t bytes_max) {
  shard::FetchEntry entry;
  entry.partition = partition;
  entry.current_leader_epoch = leader.Find(partition)->election().epoch;
  entry.fetch_offset = from.offset;
  entry.last_fetched_epoch = from.epoch;
  shard::FetchBatch batch;
  batch.fetcher = shard::AsAnybody{};
  batch.max_wait = world.options.raft.fetch_max_wait;
  batch.max_bytes = bytes_max;
  batch.entries = {entry};
  shard::LaneRequest request;
  request.envelope.to.key = leader.key();
  request.envelope.lane = shard::LaneOf(partition, world.options.lanes);
  request.body = std::move(batch);
  return request;
}

void CheckPlain(const shard::LaneResponse& response, World& world) {
  const auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
  if (answer == nullptr) return;
  for (const shard::FetchAnswerEntry& entry : answer->entries) {
    for (const RecordBatch& batch : entry.batches) {
      if (!batch.is_compressed()) continue;
      world.failure.Report("compression", "an anonymous reader gets a compressed batch");
    }
  }
}

// Fetches a partition from its start, if this node leads it and has committed records.
void FetchBacklog(World& world, SimNode& node, PartitionId partition) {
  const raft::Replica* replica = node.Find(partition);
  if (replica == nullptr || !replica->is_ready_leader()) return;
  const OffsetAndEpoch start = replica->log().StartPoint();
  if (replica->committed() <= start.offset) return;
  shard::LaneRequest request = AnonymousFetch(world, node, partition, start, size_t{1} << 20);
  shard::ShardApi* shard = node.ShardOf(request.envelope.lane);
  (void)shard->Post(std::move(request),
                    [&world](const shard::LaneResponse& answer) { CheckPlain(answer, world); });
}

// Readers that wait at the end of the log of the newest partition. Only some seeds have them, and
// then twice as many as a leader lets wait. They must not keep voters from fetching, so they go on
// to the end of the run, when all replicas must be up to date.
class WaitingReaders : public std::enable_shared_from_this<WaitingReaders> {
 public:
  static size_t CountOf(const SimOptions& options) {
    const bool crowded = options.raft.parked_fetches_max < raft::Config().parked_fetches_max;
    return crowded ? 2 * options.raft.parked_fetches_max : 0;
  }

  WaitingReaders(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes)
      : world_(*world), nodes_(*nodes), requests_(CountOf(world->options)) {}

  void Start() {
    for (size_t reader = 0; reader < requests_.size(); ++reader) Ask(reader);
  }

 private:
  SimNode* LeaderOf(PartitionId partition) const {
    for (const auto& node : nodes_) {
      const raft::Replica* replica = node->Find(partition);
      if (replica != nullptr && replica->is_ready_leader()) return node.get();
    }
    return nullptr;
  }

  void AskAfter(Duration pause, size_t reader) {
    world_.queue.After(pause, [self = shared_from_this(), reader] { self->Ask(reader); });
  }

  void Ask(size_t reader) {
    const uint64_t asked = ++requests_[reader];
    // If the process ends, its answer never comes. Ask again then.
    world_.queue.After(2 * world_.options.raft.fetch_timeout,
                       [self = shared_from_this(), reader, asked] {
                         if (self->requests_[reader] == asked) self->Ask(reader);
                       });
    const auto& partitions = world_.catalog.partitions();
    SimNode* leader = partitions.empty() ? nullptr : LeaderOf(partitions.rbegin()->first);
    if (leader == nullptr) return;
    const PartitionId partition = partitions.rbegin()->first;
    shard::LaneRequest request =
        AnonymousFetch(world_, *leader, partition, leader->Find(partition)->log().EndPoint(), 1);
    shard::ShardApi* shard = leader->ShardOf(request.envelope.lane);
    (void)shard->Post(std::move(request), [self = shared_from_this(), reader,
                                           asked](const shard::LaneResponse& answer) {
      if (self->requests_[reader] == asked) self->OnAnswer(reader, answer);
    });
  }

  // A refused reader soon asks again, so that it takes every place that becomes free.
  void OnAnswer(size_t reader, const shard::LaneResponse& response) {
    const auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
    const bool served = answer != nullptr && !answer->entries.empty() &&
                        answer->entries[0].header.error == raft::RaftError::kNone;
    CheckPlain(response, world_);
    AskAfter(served ? world_.options.round_cost : world_.options.raft.fetch_max_wait / 8, reader);
  }

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  // The number of requests that each reader has sent. It tells a late answer from the newest one.
  std::vector<uint64_t> requests_;
};

}  // namespace

Workload::Workload(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng)
    : world_(*world),
      nodes_(*nodes),
      prng_(prng),
      routed_(world, Prng(world->options.seed).Fork("routed appends")) {}

size_t Workload::calls_max() const {
  const auto probes = std::count_if(appends_.begin(), appends_.end(),
                                    [](const auto& open) { return open.second.client == kProbe; });
  return static_cast<size_t>(probes) +
         static_cast<size_t>(world_.options.workload.clients) *
             static_cast<size_t>(world_.options.workload.pipeline) +
         static_cast<size_t>(world_.options.topics.partitions) +
         WaitingReaders::CountOf(world_.options);
}

void Workload::Start() {
  for (int client = 0; client < world_.options.workload.clients; ++client) {
    for (int i = 0; i < world_.options.workload.pipeline; ++i) ThinkThenAppend(client);
  }
  for (const auto& node : nodes_) AddReaders(*node);
  std::make_shared<WaitingReaders>(&world_, &nodes_)->Start();
  DescribeSometimes();
}

std::optional<PartitionId> Workload::RandomPartition() {
  const bool gone = !world_.catalog.deleted().empty() && prng_.Chance(kDeletedPpm);
  const auto& partitions = gone ? world_.catalog.deleted() : world_.catalog.partitions();
  // Skip `__metadata`, which comes first, because clients cannot append to it.
  const size_t skipped = gone ? 0 : 1;
  if (partitions.size() <= skipped) return std::nullopt;
  auto chosen = partitions.begin();
  std::advance(chosen, static_cast<int64_t>(skipped + prng_.Below(partitions.size() - skipped)));
  return chosen->first;
}

PartitionId Workload::PartitionToRead() {
  const auto& partitions = world_.catalog.partitions();
  auto chosen = partitions.begin();
  std::advance(chosen, static_cast<int64_t>(prng_.Below(partitions.size())));
  return chosen->first;
}

SimNode& Workload::ChooseNode(PartitionId partition) {
  const auto known = leaders_.find(partition);
  if (known != leaders_.end() && prng_.Chance(world_.options.workload.routed ? 400'000 : 850'000)) {
    return *nodes_[static_cast<size_t>(known->second.value() - 1)];
  }
  return *nodes_[prng_.Below(nodes_.size())];
}

void Workload::ThinkThenAppend(int client) {
  const Duration think = prng_.Between(Duration::zero(), world_.options.workload.think_max);
  world_.queue.After(think, [this, client] {
    if (stopped_) return;
    const std::optional<PartitionId> partition = RandomPartition();
    if (!partition.has_value()) return ThinkThenAppend(client);
    SendAppend(client, *partition, ChooseNode(*partition));
  });
}

AppendConditions Workload::DrawConditions(PartitionId partition) {
  AppendConditions conditions;
  const AppendConditions& known = known_[partition];
  if (prng_.Chance(world_.options.workload.conditional_ppm)) {
    conditions.expected_offset = known.expected_offset.value_or(Offset(0));
  }
  if (prng_.Chance(world_.options.workload.fenced_ppm)) {
    conditions.leader_epoch = known.leader_epoch;
  }
  const uint64_t same_keys_ppm = world_.options.workload.same_keys_ppm;
  if (same_keys_ppm > 0 && prng_.Chance(same_keys_ppm)) {
    // The client has read its keys a while ago, perhaps under an earlier leader.
    const auto end = static_cast<uint64_t>(known.expected_offset.value_or(Offset(0)).value());
    const uint64_t age = std::min(end, prng_.Below(1 + prng_.Below(100)));
    conditions.expected_offset = Offset(static_cast<int64_t>(end - age));
    conditions.same_keys = true;
  }
  return conditions;
}

void Workload::SendAppend(int client, PartitionId partition, SimNode& node) {
  if (!node.up()) {
    leaders_.erase(partition);
    if (client != kProbe) ThinkThenAppend(client);
    return;
  }
  const WorkloadOptions& workload = world_.options.workload;
  if (workload.routed && client != kProbe) return SendRouted(client, partition, node.id());
  const int records = static_cast<int>(prng_.Between(1, workload.records_max));
  const auto size = static_cast<size_t>(prng_.Between(8, workload.payload_bytes_max));
  const uint64_t attempt = ++last_attempt_;
  shard::AppendCall call;
  call.partition = partition;
  call.draft = MakeDraft(EncodePayload(attempt, size), records, world_.options.snapshots.keys,
                         node.clock().WallTimeMs(), prng_);
  if (!prng_.Chance(workload.no_deadline_ppm)) {
    call.deadline = node.clock().Now() + prng_.Between(Duration(1), workload.deadline_max);
  }
  AppendConditions conditions;
  if (client != kProbe) conditions = DrawConditions(partition);
  call.expected_offset = conditions.expected_offset;
  call.leader_epoch = conditions.leader_epoch;
  call.same_keys = conditions.same_keys;
  call.done = [this, attempt](const shard::AppendResult& result) { OnAppendDone(attempt, result); };
  world_.clients.OnAppendSent(attempt, partition, records, conditions);
  appends_.emplace(attempt, Append{client, node.id(), partition, records});
  if (node.Post(partition, std::move(call))) return;
  shard::AppendResult refused;
  refused.error = raft::RaftError::kThrottled;
  OnAppendDone(attempt, refused);
}

void Workload::SendRouted(int client, PartitionId partition, NodeId node) {
  const WorkloadOptions& workload = world_.options.workload;
  const int records = static_cast<int>(prng_.Between(1, workload.records_max));
  const auto size = static_cast<size_t>(prng_.Between(8, workload.payload_bytes_max));
  const uint64_t attempt = ++last_attempt_;
  const AppendClient::Append append{
      client, partition,
      MakeRecords(EncodePayload(attempt, size), records, world_.options.snapshots.keys, prng_),
      DrawConditions(partition), prng_.Between(Duration(1), workload.deadline_max)};
  world_.clients.OnAppendSent(attempt, partition, records, append.conditions);
  appends_.emplace(attempt, Append{client, node, partition, records});
  routed_.Send(node, append, [this, attempt](const shard::AppendResult& result) {
    if (appends_.count(attempt) > 0) OnAppendDone(attempt, result);
  });
}

void Workload::OnAppendDone(uint64_t attempt, const shard::AppendResult& result) {
  world_.tracer.Mix(attempt << 2 | static_cast<uint64_t>(result.outcome));
  world_.clients.OnAppendDone(attempt, result);
  if (result.refusal == shard::AppendRefusal::kStorageFull) {
    world_.statistics.Add(Counter::kAppendsWithoutRoom);
  }
  const auto found = appends_.find(attempt);
  if (found == appends_.end()) return;
  const Append append = found->second;
  appends_.erase(found);
  AppendConditions& known = known_[append.partition];
  if (result.outcome == shard::AppendResult::Outcome::kCommitted) {
    known = AppendConditions{result.base_offset + append.records, result.epoch};
  } else if (result.refusal == shard::AppendRefusal::kOffsetMismatch) {
    known.expected_offset = result.committed_end;
  }
  if (HintedNode(result.hint, nodes_.size()).has_value()) {
    leaders_[append.partition] = result.hint.leader->id;
  } else {
    leaders_.erase(append.partition);
  }
  if (append.client != kProbe) ThinkThenAppend(append.client);
}

void Workload::Probe(PartitionId partition, SimNode& node) { SendAppend(kProbe, partition, node); }

void Workload::Lose(const std::function<bool(const Append&)>& is_lost) {
  std::vector<uint64_t> lost;
  for (const auto& [attempt, append] : appends_) {
    if (is_lost(append)) lost.push_back(attempt);
  }
  for (const uint64_t attempt : lost) {
    world_.clients.OnAppendLost(attempt);
    const Append append = appends_.at(attempt);
    appends_.erase(attempt);
    leaders_.erase(append.partition);
    if (append.client != kProbe) ThinkThenAppend(append.client);
  }
}

void Workload::OnRecovered(PartitionId partition) {
  if (!world_.options.workload.routed) return;
  Lose([partition](const Append& open) {
    return open.partition == partition && open.client != kProbe;
  });
}

void Workload::OnStopped(NodeId node) {
  Lose([node](const Append& open) { return open.node == node; });
  for (size_t i = 0; i < readers_.size(); ++i) {
    Reader& reader = readers_[i];
    if (reader.node->id() != node || reader.asked == 0) continue;
    reader.asked = 0;
    --reading_;
    ReadAgain(i, world_.options.raft.election_timeout);
  }
}

void Workload::AddReaders(SimNode& node) {
  for (size_t i = 0; i < kReadersPerNode; ++i) {
    Reader reader;
    reader.node = &node;
    reader.partition = PartitionToRead();
    readers_.push_back(reader);
    ReadAgain(readers_.size() - 1, Duration::zero());
  }
}

void Workload::ReadAgain(size_t index, Duration delay) {
  world_.queue.After(delay, [this, index] {
    if (!stopped_) Read(index);
  });
}

void Workload::Read(size_t index) {
  Reader& reader = readers_[index];
  const Duration election = world_.options.raft.election_timeout;
  const uint64_t life = reader.node->life();
  shard::ReadCall call;
  call.partition = reader.partition;
  call.from = reader.next;
  call.max_bytes = world_.options.fetch_bytes_max;
  call.deadline = reader.node->clock().Now() + prng_.Between(Duration(1), 2 * election);
  call.seen_high_watermark = reader.seen_high_watermark;
  call.seen_epoch = reader.seen_epoch;
  call.done = [this, index, life, from = reader.next](const shard::ReadResult& result) {
    OnReadDone(index, life, from, result);
  };
  if (!reader.node->Post(reader.partition, std::move(call))) {
    ReadAgain(index, election);
    return;
  }
  reader.asked = life;
  ++reading_;
}

void Workload::OnReadDone(size_t index, uint64_t life, Offset from,
                          const shard::ReadResult& result) {
  Reader& reader = readers_[index];
  if (reader.asked != life) {
    world_.failure.Report("I14", ToText(reader.partition), " a read is answered twice");
    return;
  }
  reader.asked = 0;
  --reading_;
  const Duration election = world_.options.raft.election_timeout;
  if (result.error != raft::RaftError::kNone) {
    // This node has no such replica. Read another partition from it.
    SimNode* const node = reader.node;
    reader = Reader();
    reader.node = node;
    reader.partition = PartitionToRead();
    ReadAgain(index, election / 2);
    return;
  }
  world_.clients.OnRead(reader.node->id(), reader.partition, from, result);
  if (!reader.node->forgetful())
    world_.snapshots.OnRead(reader.node->id(), reader.partition, from, false, result);
  reader.next = std::max(reader.next, result.next);
  reader.seen_high_watermark = result.exposed;
  reader.seen_epoch = result.hint.epoch;
  ReadAgain(index, prng_.Between(Duration::zero(), election / 4));
}

void Workload::DescribeSometimes() {
  world_.queue.After(world_.options.raft.election_timeout / 4, [this] {
    if (stopped_) return;
    const auto deposed = FindDeposed(world_, nodes_);
    if (!deposed.has_value() && prng_.Chance(750'000)) return DescribeSometimes();
    SimNode& node = deposed.has_value() ? *deposed->first : *nodes_[prng_.Below(nodes_.size())];
    shard::DescribeCall call;
    call.partition = deposed.has_value() ? deposed->second : PartitionToRead();
    call.linearizable = world_.options.workload.linearizable || deposed.has_value();
    call.deadline = node.clock().Now() + 4 * world_.options.raft.election_timeout;
    // Readers of the successor may have seen all that it has committed.
    const Offset acknowledged = deposed.has_value()
                                    ? world_.oracle.Committed(call.partition).end()
                                    : world_.clients.AcknowledgedEnd(call.partition);
    call.done = [this, id = node.id(), acknowledged, asked_at = world_.sessions.requests(),
                 newest = call.linearizable](const shard::PartitionDescription& description) {
      world_.clients.OnDescribe(id, description);
      if (!newest) return;
      world_.clients.OnNewest(id, acknowledged, description);
      world_.sessions.OnProven(id, shard::LaneOf(description.partition, world_.options.lanes),
                               asked_at, description);
    };
    const PartitionId partition = call.partition;
    (void)node.Post(partition, std::move(call));
    if (world_.options.compressed_bytes_min.has_value()) FetchBacklog(world_, node, partition);
    DescribeSometimes();
  });
}

}  // namespace quorum::sim
