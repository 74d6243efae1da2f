#include "service/controller/leader/planning.h"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

// The most records in one batch. Their size is far below the limit of a batch.
constexpr size_t kSettledAtOnceMax = 5'000;
// A move may be stuck for a reason that the controller does not see, such as an address that the
// voters cannot reach. So no move counts against the limits for more than so many `move_patience`.
constexpr int kPatiencesMax = 12;

// The plan if it is still the one that was reported as done; else null.
const PartitionPlan* FindFinished(const Catalog& catalog, PartitionId id, Offset version) {
  const PartitionPlan* plan = catalog.FindPlan(id);
  return plan != nullptr && plan->moving() && plan->version == version ? plan : nullptr;
}

}  // namespace

bool Planning::HasLasted(MonoTime since, Duration limit) const {
  return limit > Duration::zero() && loop_.now - since >= limit;
}

// True if an assigned replica is silent or lost, or if the replicas have no live majority.
bool Planning::LacksNodes(const PartitionPlan& plan) const {
  const auto is_live = [this](const ReplicaKey& key) {
    return nodes_.live.count(key.id) > 0 && !catalog_.IsLost(key);
  };
  if (!std::all_of(plan.assignment.begin(), plan.assignment.end(), is_live)) return true;
  const auto live_leaving =
      static_cast<size_t>(std::count_if(plan.leaving.begin(), plan.leaving.end(), is_live));
  return plan.assignment.size() + live_leaving <= plan.leaving.size() - live_leaving;
}

// The age alone says little, because a long log takes long to copy.
bool Planning::IsStalled(PartitionId id) const {
  const auto move = leader_epoch_.moves.find(id);
  const Duration patience = config_.move_patience;
  if (move == leader_epoch_.moves.end() || !HasLasted(move->second.since, patience)) {
    return false;
  }
  const PartitionPlan* plan = catalog_.FindPlan(id);
  return plan == nullptr || LacksNodes(*plan) ||
         HasLasted(move->second.since, kPatiencesMax * patience);
}

Survey Planning::TakeSurvey() const {
  Survey survey;
  survey.live = nodes_.live;
  survey.weak = nodes_.weak;
  survey.metadata_voters = nodes_.metadata_voters;
  for (const auto& [id, node] : leader_epoch_.nodes) {
    if (node.live && HasLasted(node.since, config_.balance_after)) {
      survey.steady.insert(id);
    }
    if (!node.live && HasLasted(node.since, config_.move_after)) {
      survey.overdue.insert(id);
    }
  }
  for (const PartitionId& id : catalog_.moving()) {
    if (!IsStalled(id)) ++survey.moves;
  }
  return survey;
}

// Nodes that were silent together probably had the same fault, and they return one after the other.
// The last one would be overdue at once. So the time that it has shared with a returning node does
// not count. The clock does not begin again, because a node that often fails for a moment would
// then prevent all moves.
void Planning::DiscountSharedSilence() {
  MonoTime shared_since = loop_.now;
  for (const auto& [id, node] : leader_epoch_.nodes) {
    const bool returns = !node.live && nodes_.live.count(id) > 0;
    if (returns && leader_epoch_.silent.count(id) > 0)
      shared_since = std::min(shared_since, node.since);
  }
  for (auto& [id, node] : leader_epoch_.nodes) {
    if (!node.live) node.since += loop_.now - std::max(shared_since, node.since);
  }
}

void Planning::NoteMoves() {
  std::map<PartitionId, Move> moves;
  for (const PartitionId& id : catalog_.moving()) {
    const PartitionPlan* plan = catalog_.FindPlan(id);
    if (plan == nullptr) continue;
    const auto known = leader_epoch_.moves.find(id);
    const bool same = known != leader_epoch_.moves.end() && known->second.version == plan->version;
    moves.emplace(id, same ? known->second : Move{plan->version, loop_.now});
  }
  leader_epoch_.moves = std::move(moves);
}

// `running` stays true until the change has ended in any way.
void Planning::Submit(ChangeRequest request, bool LeaderEpoch::* running) {
  leader_epoch_.*running = true;
  add_change_(std::move(request), loop_.InNextRound([this, running](const ControllerResult&) {
    leader_epoch_.*running = false;
  }));
}

void Planning::SettleIfDue() {
  if (leader_epoch_.settling || leader_epoch_.finished.empty() ||
      loop_.now < leader_epoch_.settle_at)
    return;
  for (auto done = leader_epoch_.finished.begin(); done != leader_epoch_.finished.end();) {
    const bool open = FindFinished(catalog_, done->first, done->second) != nullptr;
    done = open ? std::next(done) : leader_epoch_.finished.erase(done);
  }
  if (leader_epoch_.finished.empty()) return;
  leader_epoch_.settle_at = loop_.now + config_.retry;
  Submit(ReassignmentCompletion(), &LeaderEpoch::settling);
}

void Planning::RearrangeIfDue() {
  if (leader_epoch_.rearranging || loop_.now < leader_epoch_.look_at || !IsLivenessKnown()) return;
  leader_epoch_.look_at = loop_.now + config_.retry;
  NoteMoves();
  std::pair<Offset, Survey> facts(catalog_.position(), TakeSurvey());
  if (leader_epoch_.idle_at == facts) return;
  Arrangement arrangement = Arrange(catalog_, facts.second, config_);
  loop_.views.SetHolds(std::move(arrangement.holds));
  loop_.views.SetRackAtRisk(arrangement.rack_at_risk);
  leader_epoch_.silent = std::move(arrangement.silent);
  if (arrangement.plans.empty()) {
    leader_epoch_.idle_at = std::move(facts);
  } else {
    Submit(Rearrangement(), &LeaderEpoch::rearranging);
  }
}

void Planning::NotePresence() {
  if (!leader_epoch_.began.has_value()) leader_epoch_.began = loop_.now;
  DiscountSharedSilence();
  std::map<NodeId, Presence> nodes;
  const auto note = [&](NodeId id) {
    const bool live = nodes_.live.count(id) > 0;
    const auto known = leader_epoch_.nodes.find(id);
    const bool same = known != leader_epoch_.nodes.end() && known->second.live == live;
    nodes.emplace(id, same ? known->second : Presence{live, loop_.now});
  };
  for (const auto& [id, broker] : catalog_.brokers()) note(id);
  // An initial voter may never have registered.
  for (const Voter& voter : nodes_.metadata_voters) note(voter.key.id);
  leader_epoch_.nodes = std::move(nodes);
}

bool Planning::IsLivenessKnown() const {
  if (!leader_epoch_.began.has_value()) return false;
  return loop_.now - *leader_epoch_.began >= config_.fetch_timeout * 3 / 2 ||
         std::all_of(leader_epoch_.nodes.begin(), leader_epoch_.nodes.end(),
                     [](const auto& entry) { return entry.second.live; });
}

void Planning::NoteFinished(const std::vector<FinishedPlan>& finished) {
  if (!follower_.leads()) return;
  for (const FinishedPlan& plan : finished) {
    if (FindFinished(catalog_, plan.partition, plan.version) == nullptr) continue;
    leader_epoch_.finished[plan.partition] = plan.version;
  }
}

void Planning::OnLeadEnded() {
  leader_epoch_ = LeaderEpoch();
  loop_.views.SetHolds({});
  loop_.views.SetRackAtRisk(0);
}

void Planning::RunPlanning() {
  if (!follower_.leads()) return;
  SettleIfDue();
  RearrangeIfDue();
}

// Other changes may have come first, so the decision is made again.
Judgement Planning::JudgeRearrangement() const {
  Judgement judgement;
  const Arrangement arrangement = Arrange(catalog_, TakeSurvey(), config_);
  for (const PartitionPlan& plan : arrangement.plans) judgement.Write(plan);
  return judgement;
}

Judgement Planning::JudgeSettlement() const {
  Judgement judgement;
  for (const auto& [id, version] : leader_epoch_.finished) {
    if (judgement.records.size() == kSettledAtOnceMax) break;
    const PartitionPlan* plan = FindFinished(catalog_, id, version);
    if (plan != nullptr) judgement.Write(Settle(*plan));
  }
  return judgement;
}

}  // namespace quorum::controller
