// A voter set is in force from the moment it is appended. So for a while some replicas count votes
// by the new set, and others by the old one. Two leaders of one epoch would need two majorities
// without a common member. Three rules prevent that:
//
//   1. A set differs from the one before by one key at most. Then their majorities intersect.
//   2. The set before is committed. Otherwise sets that differ by two keys could be in use.
//   3. The leader has committed a record of its own epoch. An earlier leader may have left an
//      uncommitted set in a log that this leader has never seen. After this commit, that log can
//      no longer win an election.
//
// A leader never removes itself. If it died directly afterwards, its log would be the longest, and
// it could not campaign. With two voters nobody could be elected then. So it hands over first.

#include "service/raft/on_voter_change.h"

#include <optional>
#include <utility>
#include <variant>

#include "base/log/control_record.h"
#include "base/plant.h"
#include "service/raft/on_fetch.h"
#include "service/raft/watermark.h"

namespace quorum::raft {

namespace {

bool IsLegalNextSet(const State& state, const VoterSet& next) {
  const VoterSet& latest = state.voters.Latest();
  if (next.empty() || state.log.end() + 1 >= kOffsetLimit) return false;
  if (next.plan_version() < latest.plan_version() && !Planted(Plant::kOldPlanIsFollowed)) {
    return false;
  }
  if (!next.Contains(state.self) && !Planted(Plant::kLeaderRemovesItself)) return false;
  return latest.HasOverlappingMajority(next) || Planted(Plant::kTwoVotersChangeAtOnce);
}

void TraceChange(const State& state, const VoterSet& next, StepContext& context) {
  const VoterSet& latest = state.voters.Latest();
  const char* reason = "plan confirmed";
  if (next.size() != latest.size()) reason = next.size() > latest.size() ? "added" : "removed";
  context.Emit(Trace{TraceEvent{TraceKind::kVoterChange, state.election.epoch, RoleKind::kLeader,
                                RoleKind::kLeader, state.self, latest.FindDifference(next),
                                state.log.end(), reason}});
}

}  // namespace

std::optional<PlanWait> FindObstacle(const State& state, const Leader& leader) {
  if (!leader.ready && !Planted(Plant::kVotersChangeBeforeFirstCommit)) {
    return PlanWait{PlanWait::Kind::kLeaderIsNew};
  }
  if (leader.hand_over.has_value()) {
    const ReplicaKey successor = leader.hand_over->successor.value_or(state.self);
    return PlanWait{PlanWait::Kind::kHandingOver, successor};
  }
  if (!state.IsLatestSetCommitted() && !Planted(Plant::kSecondChangeBeforeCommit)) {
    return PlanWait{PlanWait::Kind::kChangeUncommitted};
  }
  return std::nullopt;
}

void OnVoterChange(State& state, const VoterChangeRequested& event, StepContext& context) {
  Leader* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr || FindObstacle(state, *leader).has_value()) return;
  if (!IsLegalNextSet(state, event.voters)) return;
  TraceChange(state, event.voters, context);

  AppendControlBatch batch;
  batch.base_offset = state.log.end();
  batch.epoch = state.election.epoch;
  batch.records.push_back(VotersRecord{event.voters});
  batch.voters.emplace(batch.base_offset, event.voters);
  state.voters.Append(batch.base_offset, event.voters);
  batch.starts_epoch =
      state.log.Append(batch.base_offset, batch.base_offset + 1, batch.epoch, context.write_number);
  context.Emit(std::move(batch));

  for (const Voter& voter : event.voters) {
    if (voter.key != state.self) leader->progress.try_emplace(voter.key);
  }
  leader->begin_due = context.now;
  // A smaller set may already hold records that the old one did not.
  UpdateWatermark(state, context);
  WakeFetches(state, *leader, context);
}

}  // namespace quorum::raft
