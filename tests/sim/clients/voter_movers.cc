#include "tests/sim/clients/voter_movers.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/controller/catalog/catalog.h"

namespace quorum::sim {

using controller::ControllerError;
using controller::ControllerResult;
using controller::DrainRequest;
using controller::PlanChange;

namespace {

// The controller may refuse an addition, so the questions need an end of their own.
constexpr int kQuestionsMax = 200;

template <typename Container>
auto PickFrom(const Container& values, Prng& prng) {
  return std::next(values.begin(), static_cast<int64_t>(prng.Below(values.size())));
}

bool HasNode(const std::vector<ReplicaKey>& keys, NodeId node) {
  return std::any_of(keys.begin(), keys.end(),
                     [node](const ReplicaKey& key) { return key.id == node; });
}

}  // namespace

void VoterMovers::Start() {
  if (!world_.options.voters.moves()) return;
  // Some commands follow each other so closely that the second one meets the first step.
  const Duration longest = prng_.Chance(250'000) ? world_.options.raft.election_timeout
                                                 : 2 * world_.options.voters.command_every;
  world_.queue.After(prng_.Between(Duration::zero(), longest), [this] {
    if (stopped_) return;
    Tick();
    Start();
  });
}

void VoterMovers::Tick() {
  const controller::Catalog& catalog = world_.catalog.catalog();
  for (const auto& [id, broker] : catalog.brokers()) {
    const bool wiped = nodes_[static_cast<size_t>(id.value() - 1)]->key() != broker.key &&
                       faults_.IsDestroyed(kMetadataPartition, broker.key);
    if (wiped && prng_.Chance(300'000)) return Remove(id, true);
  }
  if (prng_.Chance(catalog.drains().empty() ? 100'000 : 400'000)) return DrainOrRemove();
  std::set<PartitionId> partitions = {DrawPartition()};
  while (prng_.Chance(200'000)) partitions.insert(DrawPartition());
  std::vector<Goal> goals;
  goals.reserve(partitions.size());
  for (const PartitionId& partition : partitions) goals.push_back(DrawGoal(partition));
  Alter(std::move(goals));
}

void VoterMovers::OnCreating(PartitionId partition) {
  if (!world_.options.voters.moves() || !prng_.Chance(150'000)) return;
  world_.queue.After(Duration::zero(), [this, partition] {
    if (!stopped_) Alter({DrawGoal(partition)});
  });
}

void VoterMovers::ChangeOneVoter() {
  const auto& partitions = world_.catalog.catalog().partitions();
  if (partitions.empty()) return;
  Goal goal = BeginGoal(PickFrom(partitions, prng_)->first);
  if (DrawOthers(goal.target).empty() || prng_.Chance(300'000)) {
    Shrink(&goal);
  } else {
    Grow(&goal);
  }
  Alter({goal});
}

bool VoterMovers::AddVoterDuringQuestions() {
  for (const auto& [partition, plan] : world_.catalog.catalog().partitions()) {
    Goal goal = BeginGoal(partition);
    if (goal.target.size() % 2 != 0 || DrawOthers(goal.target).empty()) continue;
    Grow(&goal);
    Alter({goal});
    AskWhileEven(partition, kQuestionsMax);
    return true;
  }
  return false;
}

void VoterMovers::AskWhileEven(PartitionId partition, int times) {
  const auto leader = std::find_if(nodes_.begin(), nodes_.end(), [&](const auto& node) {
    const raft::Replica* replica = node->Find(partition);
    return replica != nullptr && replica->is_ready_leader();
  });
  if (leader == nodes_.end() || times == 0) return;
  SimNode& node = **leader;
  if (node.Find(partition)->voters().Latest().size() % 2 != 0) return;
  shard::DescribeCall call;
  call.partition = partition;
  call.linearizable = true;
  call.deadline = node.clock().Now() + world_.options.raft.fetch_timeout;
  call.done = [this, id = node.id(), lane = shard::LaneOf(partition, world_.options.lanes),
               asked_at = world_.sessions.requests()](const shard::PartitionDescription& answer) {
    world_.sessions.OnProven(id, lane, asked_at, answer);
  };
  calls_.Post<shard::PartitionDescription>(
      node, std::move(call), [this, partition, times](const shard::PartitionDescription* answer) {
        if (answer != nullptr && answer->error == raft::RaftError::kNone)
          AskWhileEven(partition, times - 1);
      });
}

SimNode& VoterMovers::ChooseController() {
  for (const auto& node : nodes_) {
    if (node->up() && node->controller()->leads() && prng_.Chance(950'000)) return *node;
  }
  return **PickFrom(nodes_, prng_);
}

MonoTime VoterMovers::DrawDeadline(SimNode& node) {
  return node.clock().Now() + prng_.Between(Duration(1), world_.options.topics.deadline_max);
}

PartitionId VoterMovers::DrawPartition() {
  const controller::Catalog& catalog = world_.catalog.catalog();
  if (!catalog.moving().empty() && prng_.Chance(350'000)) return *PickFrom(catalog.moving(), prng_);
  if (catalog.partitions().empty() || prng_.Chance(200'000)) return kMetadataPartition;
  return PickFrom(catalog.partitions(), prng_)->first;
}

VoterMovers::Keys VoterMovers::DrawOthers(const Keys& keys) {
  Keys others;
  for (const auto& [id, broker] : world_.catalog.catalog().brokers()) {
    if (HasNode(keys, id)) continue;
    const auto place = static_cast<int64_t>(prng_.Below(others.size() + 1));
    others.insert(others.begin() + place, broker.key);
  }
  return others;
}

void VoterMovers::Grow(Goal* goal) {
  const Keys others = DrawOthers(goal->target);
  if (others.empty()) return;
  goal->change.kind = PlanChange::Kind::kAdd;
  goal->change.replicas = {others.front()};
  goal->target.push_back(others.front());
}

void VoterMovers::Shrink(Goal* goal) {
  if (goal->target.size() <= 1) return;
  const auto gone = PickFrom(goal->target, prng_);
  goal->change.kind = PlanChange::Kind::kRemove;
  goal->change.replicas = {*gone};
  goal->target.erase(gone);
}

VoterMovers::Goal VoterMovers::BeginGoal(PartitionId partition) const {
  const PartitionFact& fact = world_.catalog.Fact(partition);
  const bool moving = world_.catalog.catalog().moving().count(partition) > 0;
  const PlanChange change{partition, PlanChange::Kind::kAssign, fact.voters,
                          fact.plans.rbegin()->first};
  return Goal{change, fact.voters, moving};
}

VoterMovers::Goal VoterMovers::DrawGoal(PartitionId partition) {
  Goal goal = BeginGoal(partition);
  const size_t least = world_.options.voters.replicas_min;
  const uint64_t kind = prng_.Below(8);
  if (kind < 3) {
    if (goal.target.size() > least && (kind == 0 || prng_.Chance(300'000))) {
      Shrink(&goal);
    } else {
      Grow(&goal);
    }
    return goal;
  }
  const auto& plans = world_.catalog.Fact(partition).plans;
  const Keys others = DrawOthers(goal.target);
  if (goal.moving && prng_.Chance(400'000)) {
    goal.target = KeysOf(world_.oracle.partitions().at(partition).CommittedVoters());
    goal.cancels = true;
  } else if (kind < 5 && plans.size() > 1) {
    goal.target = std::next(plans.rbegin())->second;
  } else if (kind < 7 && !others.empty()) {
    goal.target[prng_.Below(goal.target.size())] = others.front();
  } else {
    goal.target = DrawOthers({});
    goal.target.resize(std::min<size_t>(goal.target.size(), least + prng_.Below(3)));
  }
  goal.change.replicas = goal.target;
  if (prng_.Chance(500'000)) goal.change.expected_version.reset();
  return goal;
}

void VoterMovers::Alter(std::vector<Goal> goals) {
  const auto is_fatal = [this](const Goal& goal) {
    return goal.target.empty() || !faults_.Survives(goal.change.partition, goal.target);
  };
  goals.erase(std::remove_if(goals.begin(), goals.end(), is_fatal), goals.end());
  SimNode& node = ChooseController();
  if (goals.empty() || !node.up()) return;
  controller::QuorumAlteration alteration;
  alteration.deadline = DrawDeadline(node);
  for (const Goal& goal : goals) {
    alteration.entries.push_back(goal.change);
    world_.tracer.Note(node.id(), absl::StrCat("is asked to move ", ToText(goal.change.partition),
                                               " to ", ToText(goal.target)));
  }
  node.controller()->ServeClient(
      std::move(alteration),
      calls_.Expect<ControllerResult>(node, [this, goals](const ControllerResult* result) {
        if (result != nullptr) OnAltered(goals, *result);
      }));
}

void VoterMovers::OnAltered(const std::vector<Goal>& goals, const ControllerResult& result) {
  if (result.error == ControllerError::kNone) {
    for (size_t i = 0; i < goals.size(); ++i) CheckPlan(goals[i], result.plans.at(i));
    return;
  }
  world_.tracer.Note(NodeId(0), absl::StrCat("the move is refused: ", result.message));
  if (result.error == ControllerError::kInvalidRequest) {
    world_.failure.Report("admin", "a legal move is refused: ", result.message);
  }
  if (result.error == ControllerError::kPartitionCreating) {
    world_.statistics.Add(Counter::kPlansWhileCreating);
  }
}

void VoterMovers::CheckPlan(const Goal& goal, const controller::AlteredPlan& plan) {
  const auto& plans = world_.catalog.Fact(goal.change.partition).plans;
  const auto committed = plans.find(plan.version);
  // The first order of the voters of `__metadata` is not promised.
  const auto is_target = [&](const Keys& keys) {
    return std::is_permutation(keys.begin(), keys.end(), goal.target.begin(), goal.target.end());
  };
  if (committed == plans.end() || !is_target(committed->second) || !is_target(plan.assignment)) {
    world_.failure.Report("admin", ToText(goal.change.partition), " a move to ",
                          ToText(goal.target), " is acknowledged as plan ", plan.version.value(),
                          ", and the catalog does not say so");
  }
  if (!plan.changed || !goal.moving) return;
  world_.statistics.Add(goal.cancels ? Counter::kPlansCancelled : Counter::kPlansReplaced);
}

bool VoterMovers::IsEmpty(NodeId node) const {
  const auto& partitions = world_.catalog.partitions();
  return std::none_of(partitions.begin(), partitions.end(), [&](const auto& entry) {
    const VoterSet& voters = world_.oracle.partitions().at(entry.first).CommittedVoters();
    return entry.second.NamesNode(node) || voters.FindNode(node) != nullptr;
  });
}

void VoterMovers::DrainOrRemove() {
  const auto& drains = world_.catalog.catalog().drains();
  if (drains.empty() || prng_.Chance(100'000)) {
    const bool reduce = world_.options.voters.replicas_min == 1 && prng_.Chance(500'000);
    return Drain((*PickFrom(nodes_, prng_))->id(),
                 reduce ? DrainRequest::Kind::kMoveOrReduce : DrainRequest::Kind::kMove);
  }
  const NodeId node = PickFrom(drains, prng_)->first;
  const bool empty = IsEmpty(node);
  if (prng_.Chance(empty ? 300'000 : 200'000)) return Drain(node, DrainRequest::Kind::kCancel);
  // The controller must refuse this while the node has replicas.
  if (empty || prng_.Chance(500'000)) Remove(node, false);
}

void VoterMovers::Drain(NodeId node, DrainRequest::Kind kind) {
  SimNode& asked = ChooseController();
  if (!asked.up()) return;
  const bool cancels = kind == DrainRequest::Kind::kCancel;
  world_.tracer.Note(asked.id(),
                     absl::StrCat("is asked to ", cancels ? "keep " : "drain ", node.value()));
  asked.controller()->ServeClient(
      DrainRequest{node, kind, DrawDeadline(asked)},
      calls_.Expect<ControllerResult>(asked, [this, cancels](const ControllerResult* result) {
        if (cancels || result == nullptr || result->error != ControllerError::kNone) return;
        world_.statistics.Add(Counter::kDrains);
      }));
}

void VoterMovers::Remove(NodeId node, bool lost) {
  SimNode& asked = ChooseController();
  const controller::Broker* broker = world_.catalog.catalog().FindBroker(node);
  if (!asked.up() || broker == nullptr) return;
  world_.tracer.Note(asked.id(),
                     absl::StrCat("is asked to remove ", lost ? "the lost " : "", node.value()));
  const auto check = [this, lost, key = broker->key](const ControllerResult* result) {
    if (result == nullptr || result->error != ControllerError::kNone) return;
    if (!world_.catalog.IsRetired(key)) {
      world_.failure.Report("admin", "the removed ", ToText(key), " is not retired");
    }
    for (const auto& [partition, fact] : world_.catalog.partitions()) {
      if (lost || !world_.oracle.partitions().at(partition).CommittedVoters().Contains(key))
        continue;
      world_.failure.Report("admin", ToText(key), " is removed, and votes in ", ToText(partition));
    }
  };
  asked.controller()->ServeClient(controller::RemovalRequest{node, lost, DrawDeadline(asked)},
                                  calls_.Expect<ControllerResult>(asked, check));
}

}  // namespace quorum::sim
