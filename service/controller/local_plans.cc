// Connects the plans in the catalog with the replicas of this node (docs/internals/voters.md).
//
// Each replica is told its plan, and the leader among them follows it without further help. Two
// events end a move, and this node looks for both. Its replica leads and has reached the plan: the
// controller of the cluster must hear that. Or its replica has read its own committed removal: the
// data can go. Only replicas of moving partitions and replicas that are no longer assigned are
// asked, so an idle node asks none.

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>
#include <variant>
#include <vector>

#include "service/base/format_level.h"
#include "service/controller/catalog/plans.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

// A removed replica usually finds its leader within so many fetch timeouts.
constexpr int kStrandedTimeouts = 5;

std::vector<ReplicaKey> FindUnfit(const Catalog& catalog, const PartitionPlan& plan) {
  std::vector<ReplicaKey> unfit;
  for (const std::vector<ReplicaKey>* keys : {&plan.assignment, &plan.leaving}) {
    std::copy_if(keys->begin(), keys->end(), std::back_inserter(unfit),
                 [&catalog](const ReplicaKey& key) { return catalog.IsLost(key); });
  }
  return unfit;
}

// Every node keeps its replica of `__metadata`, because it reads the catalog from it.
bool MustGo(const ControllerState& state, const PartitionPlan& plan) {
  return plan.id != kMetadataPartition && !Names(plan.assignment, state.config.self);
}

// False if the replica must be told later. A birth asks for the call again.
bool TellPlan(ControllerState& state, PartitionId id) {
  LocalPlans& plans = state.plans;
  const PartitionPlan* plan = state.catalog.FindPlan(id);
  if (!IsOpen(state, id) || plan == nullptr || plan->life != PartitionLife::kCreated) return true;
  ToldPlan news{plan->version, plan->moving(), FindUnfit(state.catalog, *plan)};
  const auto told = plans.told.find(id);
  if (told != plans.told.end() && told->second == news) return true;
  const raft::VoterPlan call{plan->assignment, plan->version, plan->leaving, news.unfit};
  if (!PostTo(state, id, shard::PlanCall{id, call})) return false;
  // A replica that stays during a move has nothing to copy, and knows an earlier plan.
  if (told == plans.told.end() && plan->moving() && Names(plan->assignment, state.config.self)) {
    AwaitCopy(state, id);
  }
  plans.told[id] = std::move(news);
  if (plan->moving() || MustGo(state, *plan)) {
    plans.watched.replicas.insert(id);
  } else {
    plans.watched.replicas.erase(id);
  }
  if (plan->version > Offset(0)) WishToLead(state, id);
  return true;
}

// A replica that was away during its removal may return in a higher epoch than its leader, because
// it had begun to campaign. The leader has forgotten it, and refuses that epoch. So the replica
// would never read its removal. It therefore introduces itself to the voters (Readmit).
void IntroduceIfStranded(ControllerState& state, const PartitionPlan& plan, bool hears_leader) {
  if (hears_leader || plan.moving() || !MustGo(state, plan)) {
    state.plans.stranded_since.erase(plan.id);
    return;
  }
  MonoTime& since = state.plans.stranded_since.try_emplace(plan.id, state.now).first->second;
  if (state.now - since < kStrandedTimeouts * state.config.fetch_timeout) return;
  since = state.now;
  const PlanReport report{state.config.self, {FinishedPlan{plan.id, plan.version}}};
  for (const ReplicaKey& voter : plan.assignment) {
    state.seams.link.Report(voter, report, state.config.request_timeout);
  }
}

// The plan may have changed since the question. So the answer counts only if it carries the version
// of the present plan.
void OnPlanDescribed(ControllerState& state, const shard::PartitionDescription& found) {
  const PartitionPlan* plan = state.catalog.FindPlan(found.partition);
  if (plan == nullptr || !found.committed_voters.has_value()) return;
  const Offset version = found.committed_voters->plan_version();
  if (found.plan_done && plan->moving() && version == plan->version) {
    state.plans.finished.push_back(FinishedPlan{plan->id, version});
  }
  // A quarantined replica may have forgotten a vote, and a tombstone would hide that.
  if (found.quarantine.has_value()) return;
  // Until the catalog contains this process, it may be older than the plan that has assigned the
  // replica to an earlier process. So may a plan that a recovery has brought back.
  if (!state.was_registered || IsFromOldCatalog(state.catalog, *plan)) return;
  IntroduceIfStranded(state, *plan, found.hears_leader);
  if (found.released && version >= plan->version && MustGo(state, *plan) && state.caught_up &&
      IsOpen(state, plan->id)) {
    Bury(state, plan->id);
  }
}

// A report may be lost. The next round of questions makes it again, until the catalog shows that
// the move has ended.
void SendFinished(ControllerState& state) {
  const std::vector<FinishedPlan> finished = std::exchange(state.plans.finished, {});
  if (!state.hint.leader.has_value()) return;
  if (*state.hint.leader == state.config.self) {
    NoteFinished(state, finished);
    return;
  }
  PlanReport report{state.config.self};
  for (size_t index = 0; index < finished.size(); ++index) {
    report.finished.push_back(finished[index]);
    if (report.finished.size() < kFinishedPlansMax && index + 1 < finished.size()) continue;
    state.seams.link.Report(*state.hint.leader, report, state.config.request_timeout);
    report.finished.clear();
  }
}

ReplicaPoll& Watched(ControllerState& state) { return state.plans.watched; }

}  // namespace

bool IsOpen(const ControllerState& state, PartitionId id) {
  const auto local = state.local.find(id);
  return local != state.local.end() && local->second == LocalLife::kOpen;
}

void NotePlans(ControllerState& state, const CatalogRecord& record) {
  if (const auto* plan = std::get_if<PartitionPlan>(&record)) {
    if (state.local.count(plan->id) > 0) state.plans.untold.insert(plan->id);
    if (plan->id == kMetadataPartition) ShowMetadataReplicas(state);
  } else if (std::holds_alternative<Broker>(record) || std::holds_alternative<Directory>(record)) {
    // A directory may be lost now.
    state.plans.all_untold = true;
  }
}

// The shard takes `from` for a replica that is still leaving, until it is told the next plan.
void Readmit(ControllerState& state, const ReplicaKey& from, const FinishedPlan& finished) {
  const Broker* broker = state.catalog.FindBroker(from.id);
  const PartitionPlan* plan = state.catalog.FindPlan(finished.partition);
  const auto told = state.plans.told.find(finished.partition);
  if (broker == nullptr || broker->key != from || plan == nullptr ||
      told == state.plans.told.end()) {
    return;
  }
  if (plan->moving() || plan->version != finished.version || Names(plan->assignment, from)) return;
  const raft::VoterPlan call{plan->assignment, plan->version, {from}, told->second.unfit};
  // If the mailbox is full, nothing is lost, because the sender repeats its report.
  (void)PostTo(state, plan->id, shard::PlanCall{plan->id, call});
}

void ResetPlan(ControllerState& state, PartitionId id) {
  state.plans.told.erase(id);
  state.plans.stranded_since.erase(id);
  state.plans.watched.replicas.erase(id);
  state.plans.untold.insert(id);
}

void PollReplicas(ControllerState& state, size_t count, ReplicaPoll& (*poll_of)(ControllerState&),
                  void (*take)(ControllerState&, const shard::PartitionDescription&)) {
  ReplicaPoll& poll = poll_of(state);
  if (poll.replicas.empty() || poll.awaited > 0 || state.now < poll.ask_at) return;
  poll.ask_at = state.now + state.config.retry;
  Mailbox<Task>* mailbox = &state.mailbox;
  auto next = poll.replicas.upper_bound(poll.cursor);
  for (size_t left = std::min(poll.replicas.size(), count); left > 0; --left, ++next) {
    if (next == poll.replicas.end()) next = poll.replicas.begin();
    poll.cursor = *next;
    const auto done = [=, id = *next](shard::PartitionDescription found) {
      found.partition = id;
      PostOwn(mailbox, [poll_of, take, found = std::move(found)](ControllerState& owner) {
        --poll_of(owner).awaited;
        take(owner, found);
      });
    };
    if (PostTo(state, *next, shard::DescribeCall{*next, done})) ++poll.awaited;
  }
}

void FollowPlans(ControllerState& state) {
  if (!state.caught_up || state.failed) return;
  if (!state.catalog.Allows(Feature::kVoterChanges)) return;
  // A shard must know the level before it gets a plan that needs it.
  if (state.told.format_level < state.catalog.format_level()) return;
  LocalPlans& plans = state.plans;
  if (std::exchange(plans.all_untold, false)) {
    for (const auto& [id, life] : state.local) plans.untold.insert(plans.untold.end(), id);
  }
  for (auto id = plans.untold.begin(); id != plans.untold.end();) {
    id = TellPlan(state, *id) ? plans.untold.erase(id) : std::next(id);
  }
  if (plans.watched.awaited == 0 && !plans.finished.empty()) SendFinished(state);
  PollReplicas(state, state.config.plans_asked_max, &Watched, &OnPlanDescribed);
}

}  // namespace quorum::controller
