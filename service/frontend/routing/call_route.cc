#include "service/frontend/routing/call_route.h"

#include <algorithm>
#include <utility>

#include "base/plant.h"

namespace quorum::frontend {

CallRoute::CallRoute(const RouteRules& rules, std::vector<NodeId> replicas, MonoTime deadline)
    : rules_(rules), replicas_(std::move(replicas)), deadline_(deadline) {
  // This node's own replica is asked first, because that costs no call to another node.
  const auto own = std::find(replicas_.begin(), replicas_.end(), rules_.self);
  if (own != replicas_.end()) next_replica_ = static_cast<size_t>(own - replicas_.begin());
}

CallRoute::Next CallRoute::Begin(std::optional<NodeId> leader, MonoTime now) {
  if (now >= deadline_) return Next{Step::kGiveUp, {}, {}};
  attempts_ = 0;
  if (rules_.any_replica && !target_.has_value()) leader = rules_.self;
  return Attempt(leader);
}

CallRoute::Next CallRoute::After(AttemptResult result, std::optional<NodeId> leader, MonoTime now) {
  const bool may_attempt = now < deadline_ && attempts_ < kAttemptsInARowMax;
  switch (result) {
    case AttemptResult::kDone:
    case AttemptResult::kRefused:
    case AttemptResult::kUnknownAndFinal:
      return Next{Step::kAnswer, {}, {}};
    case AttemptResult::kUnknown:
      if (Planted(Plant::kForwarderRepeatsUnknown) && may_attempt) return Attempt(leader);
      // A call that may not be forwarded cannot be tried on another node.
      if (!rules_.may_repeat || !rules_.may_forward || !rules_.may_wait || now >= deadline_) {
        return Next{Step::kAnswer, {}, {}};
      }
      // The node may hang. The other replicas may already know a new leader.
      unreachable_ = target_;
      return Wait(now);
    case AttemptResult::kNotSent:
      unreachable_ = target_;
      return Wait(now);
    case AttemptResult::kElsewhere:
      break;
  }
  // The caller gets the hint and goes to that leader itself.
  if (!rules_.may_forward && leader.has_value() && leader != rules_.self) {
    return Next{Step::kGiveUp, {}, {}};
  }
  // The hint still names the node that has just said that it does not lead, so the hint is old.
  if (leader == target_) unreachable_ = target_;
  const bool redirected = leader.has_value() && leader != unreachable_;
  if (redirected && may_attempt) return Attempt(leader);
  return Wait(now);
}

CallRoute::Next CallRoute::Attempt(std::optional<NodeId> leader) {
  ++attempts_;
  if (!rules_.may_forward) {
    target_ = rules_.self;
    return Next{Step::kHere, rules_.self, {}};
  }
  if (leader.has_value() && leader == unreachable_) {
    // Another replica may know the new leader. If it does not, the hint is tried again.
    leader.reset();
    unreachable_.reset();
  }
  target_ = leader.has_value() ? *leader : NextReplica();
  return Next{*target_ == rules_.self ? Step::kHere : Step::kForward, *target_, {}};
}

CallRoute::Next CallRoute::Wait(MonoTime now) {
  if (!rules_.may_wait || now >= deadline_) return Next{Step::kGiveUp, {}, {}};
  const Duration wait = std::min<Duration>(backoff_, deadline_ - now);
  waited_ += wait;
  backoff_ = std::min(backoff_ * 2, waited_ < kHandOverTime ? kHandOverBackoffMax : kBackoffMax);
  return Next{Step::kWait, {}, wait};
}

NodeId CallRoute::NextReplica() {
  if (replicas_.empty()) return rules_.self;
  const NodeId replica = replicas_[next_replica_ % replicas_.size()];
  ++next_replica_;
  return replica;
}

}  // namespace quorum::frontend
