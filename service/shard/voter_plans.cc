#include "service/shard/voter_plans.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/generation.h"
#include "service/shard/state/log_points.h"

namespace quorum::shard {

namespace {

using Kind = raft::PlanWait::Kind;

// Appends wait during each hand-over. So after this many failures it is tried only rarely.
constexpr int kHandOversMax = 10;
// In fetch timeouts: the pause after a hand-over, the pause of a plan that is stuck, and how long a
// dial-back counts.
constexpr int kHandOverPause = 2;
constexpr int kStuckPause = 30;
constexpr int kReachLife = 3;
// In fetch timeouts: from when on a plan believes a voter that says it lacks the image.
constexpr int kLackIsBelieved = 10;

bool RestsOnRestoredImage(const HostedReplica& hosted) {
  const PointState* point = hosted.points().Newest();
  return point != nullptr && point->adopted.image.kind == ImageKind::kRestored &&
         point->adopted.image.IsStored();
}

std::string Explain(const raft::PlanWait& wait) {
  const std::string node =
      wait.replica.has_value() ? absl::StrCat("node ", wait.replica->id.value()) : "the voters";
  switch (wait.kind) {
    case Kind::kLeaderIsNew:
      return absl::StrCat("new leader: waiting to hear from ", node);
    case Kind::kCatalogBehind:
      return "metadata behind: the leader's node has not read the latest assignment";
    case Kind::kChangeUncommitted:
      return "committing: the last change is not committed yet";
    case Kind::kCatchingUp:
      return absl::StrCat("catching up: ", node);
    case Kind::kUnreachable: {
      const auto add = [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); };
      return absl::StrCat("unreachable from ", absl::StrJoin(wait.unreached, ", ", add),
                          ": check the advertised address of ", node);
    }
    case Kind::kUnfit:
      return absl::StrCat("replaced: ", node, " no longer has the assigned data directory");
    case Kind::kNoSpareMajority:
      return "no spare majority: too few voters would be alive after the next step";
    case Kind::kHandingOver:
      return absl::StrCat("transferring leadership to ", node);
    case Kind::kStuck:
      return absl::StrCat("stuck: ", node, " has not taken over in ", kHandOversMax, " tries");
  }
  return "";
}

}  // namespace

bool VoterPlans::IsJoining(const HostedReplica& hosted) const {
  return hosted.plan.has_value() && !hosted.replica.is_voter() &&
         hosted.plan->Assigns(context_.config.self);
}

bool VoterPlans::NeedsLook(const HostedReplica& hosted) const {
  if (!hosted.plan.has_value()) return false;
  if (IsJoining(hosted) || !hosted.report.reached_by.empty()) return true;
  return Leads(hosted.replica) && !raft::Fulfils(hosted.replica.voters().Latest(), *hosted.plan);
}

void VoterPlans::Look(const HostedReplica& hosted, Steps& steps) {
  if (context_.shutting_down || !NeedsLook(hosted)) return;
  // Without any step, a voter may become dead and a dial-back may become old.
  const raft::Config& config = context_.config.raft;
  agenda_.LookAt(hosted.id, RoundUp(context_.now + config.fetch_timeout / 2, config.timer_grid));
  if (Leads(hosted.replica)) {
    Lead(hosted, steps);
  } else if (IsJoining(hosted) && hosted.replica.HearsLeader()) {
    for (const Voter& voter : hosted.replica.voters().Latest())
      AskForDialBack(hosted.id, voter.key);
  }
}

// A voter may have been added before it had loaded the newest image, because its log was caught up.
// If it then led and removed the others, their burial would delete the last copies of that image.
// So a leader without the image keeps each voter that it can still load the image from.
// Nobody may have it after a recovery, or after its last holder was removed while it was silent. So
// a voter that lacks it too may go. Without a recovery that waits, because it may be loading.
bool VoterPlans::NeedsImageFrom(const HostedReplica& hosted, const VoterSet& next) const {
  const PointState* point = hosted.points().Newest();
  if (point == nullptr || !point->adopted.image.IsStored()) return false;
  if (!Replaces(point->adopted.image, hosted.points().start().image)) return false;
  for (raft::ReplicaDescription& row : hosted.replica.Describe(context_.now)) {
    if (!row.voter || next.Contains(row.key)) continue;
    const bool recovered = GenerationOf(hosted.replica.election().epoch) > 0;
    const auto effort = efforts_.find(hosted.id);
    const bool waited =
        effort != efforts_.end() &&
        context_.now - effort->second.since > kLackIsBelieved * context_.config.raft.fetch_timeout;
    if ((recovered || waited) && shelf_.PeerLacks(hosted.id, point->adopted.image, row.key)) {
      return false;
    }
    sessions_.Complete(hosted, &row);
    return row.last_fetch > context_.now - context_.config.raft.fetch_timeout;
  }
  return false;
}

raft::PlanStep VoterPlans::NextStep(const HostedReplica& hosted) const {
  const auto found = efforts_.find(hosted.id);
  const Effort effort = found == efforts_.end() ? Effort{context_.now} : found->second;
  const raft::PlanFacts facts{context_.now, sessions_.Seen(hosted), context_.now - effort.since,
                              RestsOnRestoredImage(hosted)};
  raft::PlanStep step = raft::NextPlanStep(hosted.replica.state(), *hosted.plan, facts);
  if (step.voters.has_value() && NeedsImageFrom(hosted, *step.voters)) {
    return raft::PlanStep{std::nullopt, std::nullopt,
                          raft::PlanWait{Kind::kCatchingUp, context_.config.self}};
  }
  if (step.successor.has_value() && context_.now < effort.hand_over_at) {
    step.successor.reset();
    if (effort.hand_overs >= kHandOversMax) step.wait->kind = Kind::kStuck;
  }
  return step;
}

void VoterPlans::Lead(const HostedReplica& hosted, Steps& steps) {
  Effort& effort = efforts_.try_emplace(hosted.id, Effort{context_.now}).first->second;
  raft::PlanStep step = NextStep(hosted);
  if (step.voters.has_value()) {
    steps.Add({hosted.id, raft::VoterChangeRequested{*std::move(step.voters)}});
  } else if (step.successor.has_value()) {
    effort.hand_overs = std::min(effort.hand_overs + 1, kHandOversMax);
    const int pause = effort.hand_overs < kHandOversMax ? kHandOverPause : kStuckPause;
    effort.hand_over_at = context_.now + pause * context_.config.raft.fetch_timeout;
    steps.Add({hosted.id, raft::HandOverRequested{*step.successor}});
  }
}

void VoterPlans::AskForDialBack(PartitionId partition, const ReplicaKey& voter) {
  Reach& reach = reaches_[voter];
  const bool asking = !reach.waiting.empty();
  if (!asking && context_.now < reach.ask_at) return;
  reach.waiting.insert(partition);
  if (asking) return;
  const auto done = [this, voter](bool reached, Steps&) {
    const Duration timeout = context_.config.raft.fetch_timeout;
    Reach& answered = reaches_.at(voter);
    answered.until = reached ? context_.now + kReachLife * timeout : MonoTime::min();
    answered.ask_at = context_.now + (reached ? timeout : timeout / 4);
    for (const PartitionId& id : std::exchange(answered.waiting, {})) agenda_.LookNow(id);
  };
  context_.seams.transport.DialBack(voter, context_.config.raft.request_timeout,
                                    OnShardThread(context_, done));
}

std::vector<NodeId> VoterPlans::ReachedBy(const HostedReplica& hosted) const {
  std::vector<NodeId> nodes;
  if (!IsJoining(hosted)) return nodes;
  for (const Voter& voter : hosted.replica.voters().Latest()) {
    const auto reach = reaches_.find(voter.key);
    if (reach != reaches_.end() && context_.now < reach->second.until)
      nodes.push_back(voter.key.id);
  }
  return nodes;
}

void VoterPlans::Describe(const HostedReplica& hosted, PartitionDescription* description) const {
  const raft::Replica& replica = hosted.replica;
  const VoterSet& latest = replica.voters().Latest();
  const VoterSet& committed = replica.voters().At(replica.committed());
  if (!committed.empty()) description->committed_voters = committed;
  const std::optional<ReplicaKey> changed = committed.FindDifference(latest);
  if (!committed.empty() && changed.has_value()) {
    description->pending_change =
        PendingVoterChange{*changed, latest.Contains(*changed), *replica.voters().LatestOffset()};
  }
  if (!hosted.plan.has_value()) return;
  const bool settled = replica.state().IsLatestSetCommitted();
  description->plan_version = hosted.plan->version;
  description->released = settled && !replica.is_voter() && !IsJoining(hosted) &&
                          latest.plan_version() >= hosted.plan->version;
  if (!Leads(replica)) return;
  description->plan_done = settled && raft::Fulfils(latest, *hosted.plan);
  description->plan_wait = NextStep(hosted).wait;
  if (description->plan_wait.has_value()) {
    description->plan_wait_text = Explain(*description->plan_wait);
  }
}

}  // namespace quorum::shard
