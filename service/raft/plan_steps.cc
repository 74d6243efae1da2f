// A plan may differ from the voters in many keys, but each step changes one. The order of the
// steps decides how many failures the partition survives meanwhile. The *tolerance* of a set is the
// number of its live voters minus its majority.
//
// The obvious order is to add first and to remove afterwards. That is right while all voters live.
// But with one dead voter of three, an addition makes four voters that need all three live ones.
// Removing the dead voter first leaves two, which were both needed anyway.
//
// So the leader lists the steps that are possible now, and takes the first one with the highest
// tolerance:
//   a. remove a dead voter that the plan does not assign;
//   b. add a replica that is ready;
//   c. remove a live voter that the plan does not assign;
//   d. hand over, if the plan does not assign the leader.

#include "service/raft/plan_steps.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/plant.h"
#include "service/raft/on_voter_change.h"

namespace quorum::raft {

namespace {

template <typename T>
bool Has(const std::vector<T>& list, const T& value) {
  return std::find(list.begin(), list.end(), value) != list.end();
}

class Planner {
 public:
  Planner(const State& state, const VoterPlan& plan, const PlanFacts& facts)
      : state_(state),
        leader_(std::get<Leader>(state.role)),
        voters_(state.voters.Latest()),
        plan_(plan),
        facts_(facts) {}

  // A voter that a new leader has not heard yet is neither live nor dead.
  std::optional<ReplicaKey> FindUnheard() const {
    if (facts_.now - leader_.since > state_.config.fetch_timeout) return std::nullopt;
    for (const Voter& voter : voters_) {
      const bool known = voter.key == state_.self || Has(plan_.unfit, voter.key);
      if (!known && !HeardAt(voter.key).has_value()) return voter.key;
    }
    return std::nullopt;
  }

  PlanStep Choose() {
    for (const ReplicaKey& key : plan_.assignment) {
      if (voters_.Contains(key)) continue;
      std::optional<PlanWait> wait = FindLack(key);
      if (!wait.has_value()) ready_.push_back(key);
      if (!lack_.has_value()) lack_ = std::move(wait);
    }
    if (Planted(Plant::kTwoVotersChangeAtOnce)) OfferSwap();
    if (!Planted(Plant::kAdditionBeforeDeadVoterLeaves) || ready_.empty()) OfferDeadRemovals();
    for (const ReplicaKey& key : ready_) Offer(voters_.Add(Voter{key, ""}));
    OfferLiveRemovals();
    OfferHandOver();
    if (best_tolerance_ < 0) {
      best_.wait = lack_.value_or(PlanWait{PlanWait::Kind::kNoSpareMajority});
    }
    return std::move(best_);
  }

 private:
  const ReplicaProgress* ProgressOf(const ReplicaKey& key) const {
    const auto found = leader_.progress.find(key);
    return found == leader_.progress.end() ? nullptr : &found->second;
  }

  std::optional<MonoTime> HeardAt(const ReplicaKey& key) const {
    const ReplicaProgress* progress = ProgressOf(key);
    if (progress == nullptr || !progress->last_fetch.has_value()) return std::nullopt;
    MonoTime at = *progress->last_fetch;
    for (const PeerSeen& seen : facts_.seen) {
      if (seen.peer == key) at = std::max(at, seen.at);
    }
    return at;
  }

  bool IsLive(const ReplicaKey& key) const {
    if (key == state_.self) return true;
    if (Has(plan_.unfit, key) || HeardAt(key) < facts_.now - state_.config.fetch_timeout) {
      return false;
    }
    const ReplicaProgress& progress = *ProgressOf(key);
    return progress.Counted().has_value() && !progress.refilling && !progress.loading.has_value() &&
           (progress.report.restored || !facts_.needs_restored);
  }

  int64_t CountLive(const VoterSet& voters) const {
    return std::count_if(voters.begin(), voters.end(),
                         [this](const Voter& voter) { return IsLive(voter.key); });
  }

  int64_t Tolerance(const VoterSet& voters) const {
    return CountLive(voters) - static_cast<int64_t>(voters.Majority());
  }

  // Commits may wait for a new voter, so its last round of catching up must have been short. The
  // limit grows while the plan waits, because a slow disk under load never has a short round.
  bool IsCaughtUp(const ReplicaProgress& progress) const {
    // A replica that has not read the present voters would not believe their candidates.
    if (progress.durable_end <= state_.voters.LatestOffset()) return false;
    if (progress.durable_end >= state_.committed) return true;
    const Duration round = std::min(state_.config.election_timeout / 4 + facts_.waited / 32,
                                    state_.config.fetch_timeout);
    return progress.last_caught_up >= facts_.now - round;
  }

  // Why the replica cannot become a voter now; absent if it can.
  std::optional<PlanWait> FindLack(const ReplicaKey& key) const {
    if (Has(plan_.unfit, key)) return PlanWait{PlanWait::Kind::kUnfit, key};
    if (!IsLive(key) || !IsCaughtUp(*ProgressOf(key))) {
      return PlanWait{PlanWait::Kind::kCatchingUp, key};
    }
    PlanWait wait{PlanWait::Kind::kUnreachable, key};
    for (const Voter& voter : voters_) {
      if (!Has(ProgressOf(key)->report.reached_by, voter.key.id)) {
        wait.unreached.push_back(voter.key.id);
      }
    }
    // With the replica itself, those who reach it must be a majority of the new set. The leader
    // alone is not enough while another voter lives, because that one may be the next leader.
    const auto size = static_cast<int64_t>(voters_.size());
    const int64_t needed = std::max((size + 1) / 2, std::min<int64_t>(2, CountLive(voters_)));
    if (size - static_cast<int64_t>(wait.unreached.size()) >= needed) return std::nullopt;
    return wait;
  }

  bool IsComplete() const { return ready_.empty() && !lack_.has_value(); }

  // The set without `key`, if the plan wants that and this leader may make it.
  std::optional<VoterSet> Without(const ReplicaKey& key) const {
    if (plan_.Assigns(key)) return std::nullopt;
    if (key == state_.self && !Planted(Plant::kLeaderRemovesItself)) return std::nullopt;
    return voters_.Remove(key);
  }

  // Takes the step if it is better than all earlier ones. Returns whether it is.
  bool Offer(const std::optional<VoterSet>& next) {
    if (!next.has_value() || Tolerance(*next) <= best_tolerance_) return false;
    best_tolerance_ = Tolerance(*next);
    best_ = PlanStep{next->WithPlanVersion(plan_.version)};
    return true;
  }

  // A dead voter may return. So it stays until its replacement is ready, unless it does harm.
  void OfferDeadRemovals() {
    for (const Voter& voter : voters_) {
      const std::optional<VoterSet> next = Without(voter.key);
      if (!next.has_value() || IsLive(voter.key)) continue;
      if (IsComplete() || !ready_.empty() || Tolerance(*next) > Tolerance(voters_)) Offer(next);
    }
  }

  // While replicas are missing, the partition keeps at least as many copies as the plan wants.
  void OfferLiveRemovals() {
    const bool spare = voters_.size() > plan_.assignment.size();
    for (const Voter& voter : voters_) {
      const std::optional<VoterSet> next = Without(voter.key);
      if (!next.has_value() || !IsLive(voter.key)) continue;
      if (IsComplete() || (spare && Tolerance(*next) >= Tolerance(voters_))) Offer(next);
    }
  }

  // The successor is the live replica of the plan with the most committed records. Of equal ones it
  // is the first.
  void OfferHandOver() {
    if (plan_.Assigns(state_.self) || !IsComplete()) return;
    std::optional<ReplicaKey> successor;
    std::optional<Offset> longest;
    for (const ReplicaKey& key : plan_.assignment) {
      if (!IsLive(key)) continue;
      const std::optional<Offset> end = std::min(ProgressOf(key)->Counted(), state_.committed);
      if (end <= longest) continue;
      successor = key;
      longest = end;
    }
    if (!successor.has_value() || !Offer(voters_.Remove(state_.self))) return;
    best_ = PlanStep{std::nullopt, successor, PlanWait{PlanWait::Kind::kHandingOver, successor}};
  }

  // The planted bug TwoVotersChangeAtOnce: one record replaces a voter.
  void OfferSwap() {
    for (const Voter& voter : voters_) {
      const std::optional<VoterSet> next = Without(voter.key);
      if (next.has_value() && !ready_.empty()) Offer(next->Add(Voter{ready_.front(), ""}));
    }
  }

  const State& state_;
  const Leader& leader_;
  const VoterSet& voters_;
  const VoterPlan& plan_;
  const PlanFacts& facts_;

  // Of the assigned replicas that are no voters: those that can be added, and what the first other
  // one lacks.
  std::vector<ReplicaKey> ready_;
  std::optional<PlanWait> lack_;
  PlanStep best_;
  int64_t best_tolerance_ = -1;
};

bool HasKeysOf(const VoterSet& voters, const VoterPlan& plan) {
  return voters.size() == plan.assignment.size() &&
         std::all_of(voters.begin(), voters.end(),
                     [&plan](const Voter& voter) { return plan.Assigns(voter.key); });
}

PlanStep Wait(PlanWait wait) { return PlanStep{std::nullopt, std::nullopt, std::move(wait)}; }

}  // namespace

bool Fulfils(const VoterSet& voters, const VoterPlan& plan) {
  return voters.plan_version() == plan.version && HasKeysOf(voters, plan);
}

PlanStep NextPlanStep(const State& state, const VoterPlan& plan, const PlanFacts& facts) {
  const VoterSet& voters = state.voters.Latest();
  if (Fulfils(voters, plan) && state.IsLatestSetCommitted()) return {};
  if (auto obstacle = FindObstacle(state, std::get<Leader>(state.role))) return Wait(*obstacle);
  if (plan.version < voters.plan_version() && !Planted(Plant::kOldPlanIsFollowed)) {
    return Wait(PlanWait{PlanWait::Kind::kCatalogBehind});
  }
  PlanStep step;
  if (!HasKeysOf(voters, plan)) {
    Planner planner(state, plan, facts);
    if (const std::optional<ReplicaKey> unheard = planner.FindUnheard()) {
      return Wait(PlanWait{PlanWait::Kind::kLeaderIsNew, unheard});
    }
    step = planner.Choose();
  }
  // The same set with the new version tells every later leader that the older plans are over. Only
  // then may a replica that an older plan has assigned be deleted.
  const bool idle = !step.voters.has_value() && !step.successor.has_value();
  if (idle && voters.plan_version() < plan.version) {
    step.voters = voters.WithPlanVersion(plan.version);
  }
  return step;
}

}  // namespace quorum::raft
