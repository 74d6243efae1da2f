// Makes the controller's own changes of assignments, on the leader of `__metadata`.
//
// arrangement.h decides what moves. That decision reads every partition, which an idle cluster must
// not do. So this file keeps the few facts that the decision depends on besides the catalog: which
// nodes are alive, since when, and how many moves are running. It asks again only when the catalog
// or one of these facts has changed.
//
// All times begin with this leadership. A new controller therefore waits longer than it must, and
// never too short.

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "service/base/format_level.h"
#include "service/controller/catalog/arrangement.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/catalog/plans.h"
#include "service/controller/controller_state.h"
#include "service/controller/judgement.h"

namespace quorum::controller {
namespace {

// The most records in one batch. Their size is far below the limit of a batch.
constexpr size_t kSettledAtOnceMax = 5'000;
// A move may be stuck for a reason that the controller does not see, such as an address that the
// voters cannot reach. So no move counts against the limits for more than so many `move_patience`.
constexpr int kPatiencesMax = 12;

bool HasLasted(const ControllerState& state, MonoTime since, Duration limit) {
  return limit > Duration::zero() && state.now - since >= limit;
}

// True if an assigned replica is silent or lost, or if the replicas have no live majority.
bool LacksNodes(const ControllerState& state, const PartitionPlan& plan) {
  const auto is_live = [&state](const ReplicaKey& key) {
    return state.live.count(key.id) > 0 && !state.catalog.IsLost(key);
  };
  if (!std::all_of(plan.assignment.begin(), plan.assignment.end(), is_live)) return true;
  const auto live_leaving =
      static_cast<size_t>(std::count_if(plan.leaving.begin(), plan.leaving.end(), is_live));
  return plan.assignment.size() + live_leaving <= plan.leaving.size() - live_leaving;
}

// The age alone says little, because a long log takes long to copy.
bool IsStalled(const ControllerState& state, PartitionId id) {
  const auto move = state.planning.moves.find(id);
  const Duration patience = state.config.move_patience;
  if (move == state.planning.moves.end() || !HasLasted(state, move->second.since, patience)) {
    return false;
  }
  const PartitionPlan* plan = state.catalog.FindPlan(id);
  return plan == nullptr || LacksNodes(state, *plan) ||
         HasLasted(state, move->second.since, kPatiencesMax * patience);
}

Survey TakeSurvey(const ControllerState& state) {
  Survey survey;
  survey.live = state.live;
  survey.weak = state.weak;
  survey.metadata_voters = state.metadata_voters;
  for (const auto& [id, node] : state.planning.nodes) {
    if (node.live && HasLasted(state, node.since, state.config.balance_after)) {
      survey.steady.insert(id);
    }
    if (!node.live && HasLasted(state, node.since, state.config.move_after)) {
      survey.overdue.insert(id);
    }
  }
  for (const PartitionId& id : state.catalog.moving()) {
    if (!IsStalled(state, id)) ++survey.moves;
  }
  return survey;
}

// Nodes that were silent together probably had the same fault, and they return one after the other.
// The last one would be overdue at once. So the time that it has shared with a returning node does
// not count. The clock does not begin again, because a node that often fails for a moment would
// then prevent all moves.
void DiscountSharedSilence(ControllerState& state) {
  Planning& planning = state.planning;
  MonoTime shared_since = state.now;
  for (const auto& [id, node] : planning.nodes) {
    const bool returns = !node.live && state.live.count(id) > 0;
    if (returns && planning.silent.count(id) > 0) shared_since = std::min(shared_since, node.since);
  }
  for (auto& [id, node] : planning.nodes) {
    if (!node.live) node.since += state.now - std::max(shared_since, node.since);
  }
}

void NoteMoves(ControllerState& state) {
  std::map<PartitionId, Planning::Move> moves;
  for (const PartitionId& id : state.catalog.moving()) {
    const PartitionPlan* plan = state.catalog.FindPlan(id);
    if (plan == nullptr) continue;
    const auto known = state.planning.moves.find(id);
    const bool same = known != state.planning.moves.end() && known->second.version == plan->version;
    moves.emplace(id, same ? known->second : Planning::Move{plan->version, state.now});
  }
  state.planning.moves = std::move(moves);
}

// The plan if it is still the one that was reported as done; else null.
const PartitionPlan* FindFinished(const Catalog& catalog, PartitionId id, Offset version) {
  const PartitionPlan* plan = catalog.FindPlan(id);
  return plan != nullptr && plan->moving() && plan->version == version ? plan : nullptr;
}

// `running` stays true until the change has ended in any way.
void Submit(ControllerState& state, ChangeRequest request, bool Planning::*running) {
  state.planning.*running = true;
  Mailbox<Task>* mailbox = &state.mailbox;
  auto done = [mailbox, running](const ControllerResult&) {
    PostOwn(mailbox, [running](ControllerState& owner) { owner.planning.*running = false; });
  };
  AddChange(state, Change{std::move(request), kNever, std::move(done)});
}

void SettleIfDue(ControllerState& state) {
  Planning& planning = state.planning;
  if (planning.settling || planning.finished.empty() || state.now < planning.settle_at) return;
  for (auto done = planning.finished.begin(); done != planning.finished.end();) {
    const bool open = FindFinished(state.catalog, done->first, done->second) != nullptr;
    done = open ? std::next(done) : planning.finished.erase(done);
  }
  if (planning.finished.empty()) return;
  planning.settle_at = state.now + state.config.retry;
  Submit(state, Settlement(), &Planning::settling);
}

void RearrangeIfDue(ControllerState& state) {
  Planning& planning = state.planning;
  if (planning.rearranging || state.now < planning.look_at || !KnowsWhoIsAlive(state)) return;
  planning.look_at = state.now + state.config.retry;
  NoteMoves(state);
  std::pair<Offset, Survey> facts(state.catalog.position(), TakeSurvey(state));
  if (planning.idle_at == facts) return;
  Arrangement arrangement = Arrange(state.catalog, facts.second, state.config);
  state.views.SetHolds(std::move(arrangement.holds));
  planning.silent = std::move(arrangement.silent);
  if (arrangement.plans.empty()) {
    planning.idle_at = std::move(facts);
  } else {
    Submit(state, Rearrangement(), &Planning::rearranging);
  }
}

}  // namespace

void NotePresence(ControllerState& state) {
  Planning& planning = state.planning;
  if (!planning.began.has_value()) planning.began = state.now;
  DiscountSharedSilence(state);
  std::map<NodeId, Planning::Presence> nodes;
  const auto note = [&](NodeId id) {
    const bool live = state.live.count(id) > 0;
    const auto known = planning.nodes.find(id);
    const bool same = known != planning.nodes.end() && known->second.live == live;
    nodes.emplace(id, same ? known->second : Planning::Presence{live, state.now});
  };
  for (const auto& [id, broker] : state.catalog.brokers()) note(id);
  // A founder may never have registered.
  for (const Voter& voter : state.metadata_voters) note(voter.key.id);
  planning.nodes = std::move(nodes);
}

bool KnowsWhoIsAlive(const ControllerState& state) {
  const Planning& planning = state.planning;
  if (!planning.began.has_value()) return false;
  return state.now - *planning.began >= state.config.fetch_timeout * 3 / 2 ||
         std::all_of(planning.nodes.begin(), planning.nodes.end(),
                     [](const auto& entry) { return entry.second.live; });
}

void NoteFinished(ControllerState& state, const std::vector<FinishedPlan>& finished) {
  if (!state.leads) return;
  for (const FinishedPlan& plan : finished) {
    if (FindFinished(state.catalog, plan.partition, plan.version) == nullptr) continue;
    state.planning.finished[plan.partition] = plan.version;
  }
}

void RunPlanning(ControllerState& state) {
  if (!state.leads || !state.catalog.Allows(Feature::kVoterChanges)) return;
  SettleIfDue(state);
  RearrangeIfDue(state);
}

// Other changes may have come first, so the decision is made again.
Judgement Judge(const ControllerState& state, const Rearrangement&) {
  Judgement judgement;
  const Arrangement arrangement = Arrange(state.catalog, TakeSurvey(state), state.config);
  for (const PartitionPlan& plan : arrangement.plans) {
    judgement.records.push_back(EncodeCatalogRecord(plan));
  }
  return judgement;
}

Judgement Judge(const ControllerState& state, const Settlement&) {
  Judgement judgement;
  for (const auto& [id, version] : state.planning.finished) {
    if (judgement.records.size() == kSettledAtOnceMax) break;
    const PartitionPlan* plan = FindFinished(state.catalog, id, version);
    if (plan != nullptr) judgement.records.push_back(EncodeCatalogRecord(Settle(*plan)));
  }
  return judgement;
}

}  // namespace quorum::controller
