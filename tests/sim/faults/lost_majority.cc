#include "tests/sim/faults/lost_majority.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/generation.h"
#include "base/log/record_codec.h"
#include "base/recovery/recovery_plan.h"
#include "quorum/v1/key.pb.h"
#include "service/controller/catalog/catalog.h"
#include "service/rpc/peer_calls.h"
#include "storage/layout/read_batches.h"
#include "tests/sim/faults/offline_recovery.h"
#include "tests/sim/world/sim_cluster.h"

namespace quorum::sim {
namespace {

using controller::ControllerResult;

// Nodes 1 to 3 found the cluster, and node 4 joins it.
constexpr int kJoiner = 4;
// The limit of one step, in fetch timeouts.
constexpr int kPatience = 400;

SimOptions OptionsOf(uint64_t seed) {
  SimOptions options = DrawOptions(seed);
  options.voter_nodes = 3;
  options.observer_nodes = 1;
  options.snapshots.begins_old = false;
  options.disk.worn_ppm = 0;
  // These faults never end here, and each step must succeed under them.
  NetworkOptions& network = options.network;
  for (uint64_t* ppm : {&network.request_loss_ppm, &network.answer_loss_ppm, &network.misroute_ppm,
                        &network.slow_ppm, &options.disk.slow_ppm}) {
    *ppm = std::min<uint64_t>(*ppm, 50'000);
  }
  options.keys = KeyOptions();
  options.voters = VoterOptions();
  options.voters.metadata_voters = 3;
  options.voters.moves_max = 500;
  return options;
}

struct Acknowledged {
  PartitionId partition;
  Offset offset;
  std::string value;
};

// The log of the node must have the offset of the record.
bool Holds(SimNode& node, const Acknowledged& record) {
  const storage::ReadResult read = storage::ReadBatches(
      node.disk().image(), {record.partition, record.offset, record.offset + 1, 1});
  const std::vector<DecodedRecord> records = DecodeRecords(read.value().at(0)).value();
  return !records.empty() && records.front().fields.value == record.value;
}

class Script {
 public:
  Script(uint64_t seed, std::ostream* trace)
      : cluster_(OptionsOf(seed), &statistics_, trace),
        world_(cluster_.world()),
        prng_(Prng(seed).Fork("lost majority")),
        survivor_(static_cast<int>(prng_.Between(1, 3))),
        lost_{survivor_ % 3 + 1, (survivor_ + 1) % 3 + 1} {}

  std::string Run() {
    // Each step returns false if the run has failed.
    const bool passed = Found() && Diverge() && Recover() && ReturnOldVoters() &&
                        FindNewerTopic() && CheckTable() && ReplaceDisks() && CheckKept() &&
                        CheckReaders();
    CHECK(passed != cluster_.failed());
    return cluster_.failure();
  }

 private:
  SimNode& node(int id) { return cluster_.node(id); }
  const controller::Catalog& catalog() { return node(survivor_).controller()->catalog(); }

  bool Found();
  bool Diverge();
  bool Recover();
  bool ReturnOldVoters();
  bool FindNewerTopic();
  bool ReplaceDisks();
  bool CheckKept();
  bool CheckReaders();
  bool LoadTable();
  bool CheckTable();
  bool JoinerIsCurrent();

  void Crash(int id) { node(id).Crash(prng_.Chance(500'000)); }
  Inspection ReadDisk(int id) { return Inspect(node(id).disk().image()); }
  SimNode* LeaderOf(PartitionId partition, int64_t generation);
  void Watch();
  bool Await(const char* what, const std::function<bool()>& done);
  void RunFor(Duration length);
  // Repeats a call to the controller until it succeeds.
  template <typename Request>
  std::optional<ControllerResult> Ask(const std::function<Request()>& make);
  std::optional<PartitionId> Create(uint32_t replicas);
  std::optional<PartitionId> AddPartition();
  // Repeats an append until a leader of that generation acknowledges it.
  bool Append(PartitionId partition, int64_t generation);
  // Whether node 4 gets a replica of `old_` while the survivor is down, and keeps its table through
  // the recovery.
  bool has_table() const { return world_.options.seed >= kFirstKeySeed; }
  // Repeats a stale Get on node 4 until it succeeds.
  std::optional<std::string> GetValue();
  // Repeats the operator's command until node 4's replica is not quarantined.
  bool Refill(PartitionId partition);

  Statistics statistics_;
  SimCluster cluster_;
  World& world_;
  Prng prng_;
  const int survivor_;
  const std::vector<int> lost_;
  // A partition of the founders, and one on node 4 alone, which the survivor has not heard of.
  PartitionId old_;
  PartitionId newer_;
  std::string old_name_;
  // In a seed with growth, `newer_` is added to this topic, which the survivor knows.
  std::shared_ptr<const controller::TopicView> growing_;
  // The preferred leader of the partition that was created last.
  NodeId placed_on_;
  int64_t producer_ = 0;
  int names_ = 0;
  std::vector<Acknowledged> kept_;
  // The position behind each acknowledged record of `old_`, kept or not.
  std::vector<OffsetAndEpoch> positions_;
  std::map<std::pair<PartitionId, Epoch>, ReplicaKey> leaders_;
  // The replicas that the recovery has left behind, with the last ends of their logs.
  std::map<std::pair<int, PartitionId>, OffsetAndEpoch> left_behind_;
};

SimNode* Script::LeaderOf(PartitionId partition, int64_t generation) {
  for (int id = 1; id <= kJoiner; ++id) {
    const raft::Replica* replica = node(id).Find(partition);
    if (replica == nullptr || !replica->is_ready_leader()) continue;
    if (GenerationOf(replica->election().epoch) == generation) return &node(id);
  }
  return nullptr;
}

void Script::Watch() {
  for (int id = 1; id <= kJoiner; ++id) {
    for (const PartitionId& partition : node(id).Partitions()) {
      const raft::Replica& replica = *node(id).Find(partition);
      const Epoch epoch = replica.election().epoch;
      const ReplicaKey& key = node(id).key();
      if (replica.is_ready_leader() &&
          leaders_.try_emplace({partition, epoch}, key).first->second != key) {
        world_.failure.Report("I28", ToText(partition), " has two leaders of epoch ",
                              epoch.value());
      }
      const auto behind = left_behind_.find({id, partition});
      if (behind == left_behind_.end() || GenerationOf(epoch) == 0) continue;
      // The first end that is seen in the new generation must stay.
      if (behind->second == OffsetAndEpoch()) behind->second = replica.log().EndPoint();
      if (!replica.quarantine().has_value() || replica.log().EndPoint() != behind->second) {
        world_.failure.Report("I28", ToText(partition), " ", ToText(key),
                              " goes on in a generation that was made without it");
      }
    }
  }
}

bool Script::Await(const char* what, const std::function<bool()>& done) {
  const WorldTime end = world_.queue.now() + kPatience * world_.options.raft.fetch_timeout;
  while (!cluster_.failed() && !done()) {
    if (world_.queue.now() >= end) world_.failure.Report("liveness", "in vain: ", what);
    world_.queue.RunNext();
    Watch();
  }
  return !cluster_.failed();
}

void Script::RunFor(Duration length) {
  const WorldTime end = world_.queue.now() + length;
  (void)Await("time passes", [&] { return world_.queue.now() >= end; });
}

template <typename Request>
std::optional<ControllerResult> Script::Ask(const std::function<Request()>& make) {
  const auto answer = std::make_shared<std::optional<ControllerResult>>();
  WorldTime next = world_.queue.now();
  const auto answered = [&] {
    if (answer->has_value() || world_.queue.now() < next) return answer->has_value();
    next = world_.queue.now() + 2 * world_.options.raft.request_timeout;
    for (int id = 1; id <= kJoiner; ++id) {
      if (!node(id).up() || !node(id).controller()->leads()) continue;
      node(id).controller()->ServeClient(make(), [answer](ControllerResult result) {
        if (result.error == controller::ControllerError::kNone) *answer = std::move(result);
      });
    }
    return false;
  };
  return Await("the controller makes a change", answered) ? *answer : std::nullopt;
}

// Each attempt has another name, because an earlier one may have succeeded without an answer.
std::optional<PartitionId> Script::Create(uint32_t replicas) {
  const auto created = Ask<controller::TopicCreation>([&] {
    controller::TopicCreation creation{absl::StrCat("topic-", ++names_), 1, replicas};
    if (has_table()) creation.config["cleanup.policy"] = "compact";
    return creation;
  });
  if (!created.has_value()) return std::nullopt;
  placed_on_ = created->topic->partitions.front().assignment.front().id;
  if (replicas == 3) old_name_ = created->topic->name;
  if (world_.options.grows() && growing_ == nullptr) growing_ = created->topic;
  return PartitionId{created->topic->id, 0};
}

std::optional<PartitionId> Script::AddPartition() {
  const auto index = static_cast<uint32_t>(growing_->partitions.size());
  const auto grown = Ask<controller::TopicAlteration>([&] {
    return controller::TopicAlteration{growing_->name, growing_->id, {}, kNever, index + 1};
  });
  if (!grown.has_value()) return std::nullopt;
  growing_ = grown->topic;
  placed_on_ = growing_->partitions.back().assignment.front().id;
  return PartitionId{growing_->id, index};
}

bool Script::Append(PartitionId partition, int64_t generation) {
  const std::string value = absl::StrCat("value-", ++names_);
  const auto offset = std::make_shared<std::optional<Offset>>();
  WorldTime next = world_.queue.now();
  const auto acknowledged = [&] {
    SimNode* leader = LeaderOf(partition, generation);
    if (offset->has_value() || leader == nullptr || world_.queue.now() < next) {
      return offset->has_value();
    }
    next = world_.queue.now() + world_.options.raft.request_timeout;
    RecordsBuilder builder;
    builder.Add(
        RecordFields{has_table() ? std::optional("key") : std::nullopt, value, {}, std::nullopt});
    shard::AppendCall call;
    call.partition = partition;
    call.draft = builder.Finish(0);
    call.done = [this, offset, partition](const shard::AppendResult& result) {
      if (result.outcome != shard::AppendResult::Outcome::kCommitted) return;
      *offset = result.base_offset;
      if (partition == old_)
        positions_.push_back(OffsetAndEpoch{result.base_offset + 1, result.epoch});
    };
    (void)leader->Post(partition, std::move(call));
    return false;
  };
  if (!Await("an append is acknowledged", acknowledged)) return false;
  kept_.push_back(Acknowledged{partition, **offset, value});
  return true;
}

bool Script::Found() {
  const VoterSet founders = MakeVoterSet({node(1).key(), node(2).key(), node(3).key()});
  for (int id = 1; id <= kJoiner; ++id) {
    node(id).Format(id == kJoiner ? std::nullopt : std::optional(founders));
    node(id).HideFromOracles();
    node(id).Supervise(nullptr);
    node(id).WatchStarts([](PartitionId, std::optional<shard::StartChange>) {});
    if (id != kJoiner) node(id).Start();
  }
  const auto registered = [&] { return catalog().brokers().size() == size_t{kJoiner - 1}; };
  if (!Await("the founders register", registered)) return false;
  if (world_.options.grows() && !Create(1).has_value()) return false;
  const std::optional<PartitionId> created = Create(3);
  old_ = created.value_or(PartitionId());
  if (!created.has_value() || !Append(old_, 0)) return false;
  node(kJoiner).Start();
  return Await("the survivor has the partition, and node 4 has joined", [&] {
    const raft::Replica* replica = node(survivor_).Find(old_);
    return replica != nullptr && replica->exposed() > kept_.back().offset &&
           node(kJoiner).controller()->registered();
  });
}

bool Script::Diverge() {
  for (int64_t left = prng_.Between(0, 3); left > 0; --left) (void)Append(old_, 0);
  const auto add_replica = [&] {
    return controller::TopicAlteration{old_name_, old_.topic, {}, kNever, std::nullopt, kJoiner};
  };
  if (has_table() && !Ask<controller::TopicAlteration>(add_replica).has_value()) return false;
  Crash(survivor_);
  for (int64_t left = prng_.Between(1, 4); left > 0; --left) (void)Append(old_, 0);
  if (has_table() && !LoadTable()) return false;
  const auto is_on_joiner = [&] { return node(kJoiner).Find(newer_) != nullptr; };
  while (!is_on_joiner()) {
    const std::optional<PartitionId> created = world_.options.grows() ? AddPartition() : Create(1);
    newer_ = created.value_or(PartitionId());
    if (!created.has_value()) return false;
    // The controller may not have noticed yet that the survivor is down.
    if (placed_on_ == NodeId(survivor_)) continue;
    if (!Append(newer_, 0)) return false;
    if (!is_on_joiner()) kept_.pop_back();
  }
  const auto ids =
      Ask<controller::ProducerIdAllocation>([] { return controller::ProducerIdAllocation{1}; });
  if (!ids.has_value()) return false;
  producer_ = ids->first_producer_id;
  for (const int id : lost_) Crash(id);
  return true;
}

// Node 4 is inspected, is down and in no plan, or runs all the time.
bool Script::Recover() {
  node(survivor_).disk().PowerCut();
  // A late attempt to create a topic may have given both a replica. Then the plan needs node 4.
  const std::vector<InspectedReplica> held = ReadDisk(survivor_).replicas;
  const bool needed = std::any_of(held.begin(), held.end(), [&](const auto& replica) {
    return Has(replica.voters, node(kJoiner).key());
  });
  const uint64_t fate = needed ? 0 : has_table() ? 2 : prng_.Below(3);
  if (fate != 2) Crash(kJoiner);
  std::vector<int> inspected = {survivor_};
  if (fate == 0) inspected.push_back(kJoiner);
  std::vector<Inspection> inspections;
  for (const int id : inspected) {
    node(id).disk().PowerCut();
    inspections.push_back(ReadDisk(id));
  }
  const RecoveryPlan plan =
      PlanRecovery(inspections, {node(lost_[0]).key().directory, node(lost_[1]).key().directory})
          .value();
  for (const PlannedRecovery& planned : plan.partitions) {
    const auto is_lost = [&](const Acknowledged& record) {
      if (record.partition != planned.partition || record.offset < planned.committed) return false;
      return record.offset >= planned.end.offset || !Holds(node(planned.base.id.value()), record);
    };
    kept_.erase(std::remove_if(kept_.begin(), kept_.end(), is_lost), kept_.end());
  }
  for (const int id : inspected) Apply(plan, node(id), prng_);
  for (const int id : inspected) node(id).Start();
  const std::optional<PartitionId> fresh = Create(1);
  const auto ids =
      Ask<controller::ProducerIdAllocation>([] { return controller::ProducerIdAllocation{1}; });
  if (!fresh.has_value() || !ids.has_value()) return false;
  if (fresh->topic <= newer_.topic || ids->first_producer_id <= producer_) {
    world_.failure.Report("ids", "an id of the lost catalog is given again");
  }
  return Append(*fresh, 0) && Append(old_, 1);
}

// They return alone or together, and may be cut off long enough to acknowledge records.
bool Script::ReturnOldVoters() {
  const std::vector<int> returning = prng_.Chance(700'000) ? lost_ : std::vector{lost_[0]};
  const auto for_links = [&](void (SimNetwork::*change)(NodeId, NodeId)) {
    for (const int id : returning) {
      for (const int other : {survivor_, kJoiner}) {
        (world_.network.*change)(NodeId(id), NodeId(other));
        (world_.network.*change)(NodeId(other), NodeId(id));
      }
    }
  };
  for_links(&SimNetwork::Cut);
  for (const int id : returning) {
    node(id).disk().PowerCut();
    for (const InspectedReplica& replica : ReadDisk(id).replicas) {
      const bool recovered = replica.partition == old_ || replica.partition == kMetadataPartition;
      if (recovered && replica.end.offset > Offset(0)) left_behind_[{id, replica.partition}] = {};
    }
    node(id).Start();
  }
  const bool has_majority = returning.size() == 2 && !has_table();
  if (has_majority && prng_.Chance(500'000) && Append(old_, 0)) kept_.pop_back();
  for_links(&SimNetwork::Mend);
  const auto have_ended = [&] {
    return std::none_of(returning.begin(), returning.end(), [&](int id) { return node(id).up(); });
  };
  return Await("the old voters are fenced", have_ended) && Append(old_, 1);
}

bool Script::FindNewerTopic() {
  SimNode& joiner = node(kJoiner);
  if (!joiner.up()) joiner.Start();
  const auto is_found = [&] {
    if (joiner.Find(newer_) == nullptr) world_.failure.Report("kept", "a newer topic is deleted");
    const controller::Catalog& seen = joiner.controller()->catalog();
    return seen.generation() == 1 && seen.FindPartition(newer_) != nullptr;
  };
  if (!Await("the catalog has the newer topic", is_found)) return false;
  // An inspected node is superseded too if its log was the greater one, and incomplete.
  return Refill(kMetadataPartition) && Append(newer_, 0);
}

bool Script::Refill(PartitionId partition) {
  SimNode& joiner = node(kJoiner);
  WorldTime next = world_.queue.now();
  return Await("node 4 has refilled a replica", [&] {
    const raft::Replica* replica = joiner.Find(partition);
    if (replica == nullptr || !replica->quarantine().has_value()) return true;
    if (world_.queue.now() < next) return false;
    next = world_.queue.now() + world_.options.raft.request_timeout;
    (void)joiner.Post(partition, shard::RefillCall{partition, [](shard::RefillVerdict) {}});
    return false;
  });
}

std::optional<std::string> Script::GetValue() {
  v1::GetKeyRequest request;
  request.set_topic(old_name_);
  request.set_key("key");
  request.set_stale_ok(true);
  request.set_no_forward(true);
  const auto value = std::make_shared<std::optional<std::string>>();
  const Duration timeout = std::chrono::seconds(1);
  WorldTime next = world_.queue.now();
  const auto answered = [&] {
    if (value->has_value() || world_.queue.now() < next) return value->has_value();
    next = world_.queue.now() + timeout;
    CallUnary<v1::GetKeyResponse>(
        *world_.calls.Dial(NodeId(kJoiner)), "", request, timeout,
        [value](const grpc::Status& status, const v1::GetKeyResponse& response) {
          if (status.ok()) *value = response.entry().value();
        });
    return false;
  };
  return Await("a Get is answered", answered) ? *value : std::nullopt;
}

// The table's position lies beyond all that the recovered log will have.
bool Script::LoadTable() {
  for (int left = 20; left > 0; --left) (void)Append(old_, 0);
  return Await("node 4 has the records", [&] { return JoinerIsCurrent(); }) &&
         GetValue().has_value();
}

bool Script::JoinerIsCurrent() {
  const raft::Replica* replica = node(kJoiner).Find(old_);
  return replica != nullptr && replica->exposed() > kept_.back().offset;
}

bool Script::CheckTable() {
  if (!has_table()) return true;
  const auto has_heard = [&] {
    const raft::Replica* replica = node(kJoiner).Find(old_);
    return replica != nullptr && GenerationOf(replica->election().epoch) == 1;
  };
  if (!Await("node 4 hears of the recovery", has_heard) || !Refill(old_) || !Append(old_, 1) ||
      !Await("node 4 has the new records", [&] { return JoinerIsCurrent(); })) {
    return false;
  }
  const std::optional<std::string> value = GetValue();
  if (value.has_value() && value != kept_.back().value)
    world_.failure.Report("told", "a table shows a lost record");
  return !cluster_.failed();
}

bool Script::ReplaceDisks() {
  left_behind_.clear();
  for (const int id : lost_) {
    node(id).Wipe();
    node(id).HideFromOracles();
    node(id).Start();
    RunFor(prng_.Between(Duration::zero(), 4 * world_.options.raft.fetch_timeout));
  }
  const auto has_three_voters = [&](PartitionId partition) {
    const SimNode* leader = LeaderOf(partition, 1);
    return leader != nullptr && leader->Find(partition)->voters().Latest().size() >= 3;
  };
  return Await("three voters again",
               [&] { return has_three_voters(old_) && has_three_voters(kMetadataPartition); }) &&
         Append(old_, 1);
}

bool Script::CheckKept() {
  for (const Acknowledged& record : kept_) {
    const int64_t generation = record.partition == old_ ? 1 : 0;
    SimNode* leader = nullptr;
    const auto shows_it = [&] {
      leader = LeaderOf(record.partition, generation);
      return leader != nullptr && leader->Find(record.partition)->exposed() > record.offset;
    };
    if (!Await("a leader shows an acknowledged record", shows_it)) return false;
    if (!Holds(*leader, record)) {
      world_.failure.Report("kept", ToText(record.partition), " has lost ", record.value);
    }
  }
  return !cluster_.failed();
}

// A reader returns with each position. It must be told exactly if its last record is gone.
bool Script::CheckReaders() {
  for (const OffsetAndEpoch& position : std::vector<OffsetAndEpoch>(positions_)) {
    const auto fate = std::make_shared<std::optional<shard::PositionFate>>();
    bool kept = false;
    WorldTime next = world_.queue.now();
    const auto answered = [&] {
      SimNode* leader = LeaderOf(old_, 1);
      if (fate->has_value() || leader == nullptr || world_.queue.now() < next)
        return fate->has_value();
      next = world_.queue.now() + world_.options.raft.request_timeout;
      const raft::LogShape& log = leader->Find(old_)->log();
      kept = position.offset <= log.end() &&
             log.epochs().EpochAt(Offset(position.offset.value() - 1)) == position.epoch;
      shard::ReadCall call;
      call.partition = old_;
      call.from = position.offset;
      call.position = position;
      call.done = [fate](const shard::ReadResult& result) {
        const bool lost = result.fate == shard::PositionFate::kLost;
        if (lost || result.error == raft::RaftError::kNone) *fate = result.fate;
      };
      (void)leader->Post(old_, std::move(call));
      return false;
    };
    if (!Await("a reader is answered", answered)) return false;
    if (kept != (**fate == shard::PositionFate::kKept)) {
      world_.failure.Report("told", kept ? "a reader of kept records is refused"
                                         : "a reader of lost records goes on");
    }
  }
  return !cluster_.failed();
}

}  // namespace

std::string RunLostMajority(uint64_t seed, std::ostream* trace) {
  return std::make_unique<Script>(seed, trace)->Run();
}

}  // namespace quorum::sim
