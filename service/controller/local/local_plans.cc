#include "service/controller/local/local_plans.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>
#include <variant>

#include "service/controller/catalog/plans.h"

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

}  // namespace

// Every node keeps its replica of `__metadata`, because it reads the catalog from it.
bool LocalPlans::ShouldDeleteReplica(const PartitionPlan& plan) const {
  return plan.id != kMetadataPartition && !Names(plan.assignment, config_.self);
}

// False if the replica must be told later. The creation of the replica asks for the call again.
bool LocalPlans::TellPlan(PartitionId id) {
  const PartitionPlan* plan = catalog_.FindPlan(id);
  if (!replicas_.IsOpen(id) || plan == nullptr || plan->life != PartitionLife::kCreated) {
    return true;
  }
  SentPlan news{plan->version, plan->moving(), FindUnfit(catalog_, *plan)};
  const auto told = told_.find(id);
  if (told != told_.end() && told->second == news) return true;
  const raft::VoterPlan call{plan->assignment, plan->version, plan->leaving, news.unfit};
  if (!loop_.Post(id, shard::PlanCall{id, call})) return false;
  // A replica that stays during a move has nothing to copy, and knows an earlier plan.
  if (told == told_.end() && plan->moving() && Names(plan->assignment, config_.self)) {
    preferred_election_.AwaitCopy(id);
  }
  told_[id] = std::move(news);
  if (plan->moving() || ShouldDeleteReplica(*plan)) {
    watched_.replicas.insert(id);
  } else {
    watched_.replicas.erase(id);
  }
  if (plan->version > Offset(0)) preferred_election_.RequestPreferredElection(id);
  return true;
}

// A replica that was away during its removal may return in a higher epoch than its leader, because
// it had begun to campaign. The leader has forgotten it, and refuses that epoch. So the replica
// would never read its removal. It therefore introduces itself to the voters (Readmit).
void LocalPlans::IntroduceIfStranded(const PartitionPlan& plan, bool hears_leader) {
  if (hears_leader || plan.moving() || !ShouldDeleteReplica(plan)) {
    stranded_since_.erase(plan.id);
    return;
  }
  MonoTime& since = stranded_since_.try_emplace(plan.id, loop_.now).first->second;
  if (loop_.now - since < kStrandedTimeouts * config_.fetch_timeout) return;
  since = loop_.now;
  const NodeReport report{config_.self, ReplicaStranded{FinishedPlan{plan.id, plan.version}}};
  for (const ReplicaKey& voter : plan.assignment) {
    loop_.seams.link.Report(voter, report, config_.request_timeout);
  }
}

// The plan may have changed since the request. So the answer counts only if it carries the version
// of the present plan.
void LocalPlans::OnPlanDescribed(const shard::PartitionDescription& found) {
  const PartitionPlan* plan = catalog_.FindPlan(found.partition);
  if (plan == nullptr || !found.committed_voters.has_value()) return;
  const Offset version = found.committed_voters->plan_version();
  if (found.plan_done && plan->moving() && version == plan->version) {
    finished_.push_back(FinishedPlan{plan->id, version});
  }
  // A quarantined replica may have forgotten a vote, and a tombstone would hide that.
  if (found.quarantine.has_value()) return;
  // Until the catalog contains this process, it may be older than the plan that has assigned the
  // replica to an earlier process. So may a plan that a recovery has brought back.
  if (!registration_.was_registered() || IsFromOldCatalog(catalog_, *plan)) return;
  IntroduceIfStranded(*plan, found.hears_leader);
  if (found.released && version >= plan->version && ShouldDeleteReplica(*plan) &&
      follower_.caught_up() && replicas_.IsOpen(plan->id)) {
    replicas_.DeleteReplica(plan->id);
  }
}

// A report may be lost. The next round of requests makes it again, until the catalog shows that the
// move has ended.
void LocalPlans::SendFinished() {
  const std::vector<FinishedPlan> finished = std::exchange(finished_, {});
  if (!follower_.hint().leader.has_value()) return;
  if (*follower_.hint().leader == config_.self) {
    controller_.NoteFinished(finished);
    return;
  }
  PlansFinished part;
  for (size_t index = 0; index < finished.size(); ++index) {
    part.plans.push_back(finished[index]);
    if (part.plans.size() < kFinishedPlansMax && index + 1 < finished.size()) continue;
    loop_.seams.link.Report(*follower_.hint().leader, NodeReport{config_.self, part},
                            config_.request_timeout);
    part.plans.clear();
  }
}

void LocalPlans::NotePlans(const CatalogRecord& record) {
  if (const auto* plan = std::get_if<PartitionPlan>(&record)) {
    if (replicas_.all().count(plan->id) > 0) untold_.insert(plan->id);
  } else if (std::holds_alternative<Broker>(record) || std::holds_alternative<Directory>(record)) {
    // A directory may be lost now.
    all_untold_ = true;
  }
}

// The shard takes `from` for a replica that is still leaving, until it is told the next plan.
void LocalPlans::Readmit(const ReplicaKey& from, const FinishedPlan& finished) {
  const PartitionPlan* plan = catalog_.FindPlan(finished.partition);
  const auto told = told_.find(finished.partition);
  if (!catalog_.IsCurrent(from) || plan == nullptr || told == told_.end()) return;
  if (plan->moving() || plan->version != finished.version || Names(plan->assignment, from)) return;
  const raft::VoterPlan call{plan->assignment, plan->version, {from}, told->second.unfit};
  // If the mailbox is full, nothing is lost, because the sender repeats its report.
  (void)loop_.Post(plan->id, shard::PlanCall{plan->id, call});
}

void LocalPlans::ResetPlan(PartitionId id) {
  told_.erase(id);
  stranded_since_.erase(id);
  watched_.replicas.erase(id);
  untold_.insert(id);
}

void LocalPlans::FollowPlans(bool shards_know_level) {
  if (!follower_.caught_up() || follower_.failed()) return;
  // A shard must know the level before it gets a plan that needs it.
  if (!shards_know_level) return;
  if (std::exchange(all_untold_, false)) {
    for (const auto& [id, life] : replicas_.all()) untold_.insert(untold_.end(), id);
  }
  for (auto id = untold_.begin(); id != untold_.end();) {
    id = TellPlan(*id) ? untold_.erase(id) : std::next(id);
  }
  if (watched_.idle() && !finished_.empty()) SendFinished();
  watched_.Ask(loop_, config_.plans_asked_max,
               [this](const shard::PartitionDescription& found) { OnPlanDescribed(found); });
}

}  // namespace quorum::controller
