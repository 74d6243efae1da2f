// A record is committed once a majority of the voters has synced it. The leader learns how far each
// voter has got from its Fetches: a Fetch at offset 20 says that the voter has synced everything
// below 20. The watermark is the offset that a majority has reached.
//
// There is one trap. A new leader must not count old records in this way. Suppose that a majority
// holds a record of epoch 2, and the leader of epoch 4 declares it committed. If that leader then
// fails, a voter with a record of epoch 3 at the same offset can still win the next election,
// because its last epoch is higher. It would replace the committed record. So the leader waits
// until a majority holds the first record of its own epoch. From then on nobody without these
// records can win, and everything before is committed as well (Raft, section 5.4.2).
//
// Readers of this node see a committed record only when it is also synced here. Otherwise a reader
// could be ahead of the log of its own node after a crash.

#include "service/raft/watermark.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/raft/on_append.h"
#include "service/raft/on_fetch.h"
#include "service/raft/on_timer.h"

namespace quorum::raft {
namespace {

std::vector<std::optional<Offset>> DurableEnds(const State& state, const Leader& leader) {
  std::vector<std::optional<Offset>> ends;
  for (const Voter& voter : state.voters.Latest()) {
    if (voter.key == state.self) {
      ends.push_back(Planted(Plant::kLeaderCountsUnsyncedTail) ? state.log.end()
                                                               : state.log.durable_end());
      continue;
    }
    const auto found = leader.progress.find(voter.key);
    ends.push_back(found == leader.progress.end() ? std::nullopt : found->second.Counted());
  }
  if (Planted(Plant::kLeaderRemovesItself) && !state.IsVoter()) {
    ends.back() = std::max<std::optional<Offset>>(ends.back(), state.log.durable_end());
  }
  return ends;
}

bool IsPastEpochStart(const Leader& leader, Offset candidate) {
  if (Planted(Plant::kWatermarkShowsAtEpochStart)) return candidate >= leader.epoch_start;
  return candidate > leader.epoch_start;
}

void Commit(State& state, Offset high_watermark, const char* reason, StepContext& context) {
  state.committed = high_watermark;
  context.Emit(Trace{TraceEvent{TraceKind::kHighWatermark, state.election.epoch, KindOf(state.role),
                                KindOf(state.role), state.election.leader, std::nullopt,
                                high_watermark, reason}});
}

void NoteLag(State& state, Offset high_watermark, const StepContext& context) {
  if (high_watermark <= state.log.end()) {
    state.was_in_step = true;
    state.behind_since.reset();
  } else if (!state.behind_since.has_value()) {
    state.behind_since = context.now;
  }
}

}  // namespace

void UpdateWatermark(State& state, StepContext& context) {
  Leader* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr || state.voters.Latest().empty()) return;
  const std::optional<Offset> candidate = MajorityOffset(DurableEnds(state, *leader));
  if (!candidate.has_value() || !IsPastEpochStart(*leader, *candidate)) return;
  if (leader->ready && state.committed.has_value() && *candidate <= *state.committed) return;
  CHECK_LE(*candidate, state.log.end());
  const bool was_ready = leader->ready;
  leader->ready = true;
  state.watermark_named = true;
  state.was_in_step = true;
  state.behind_since.reset();
  Commit(state, *candidate, "a majority holds it", context);
  if (!was_ready) {
    leader->check_quorum_deadline = context.now + SilenceMax(state.config, leader->ready);
    context.Emit(LeadershipChanged{state.election.epoch, state.election.leader, true});
  }
  AcknowledgeAppends(*leader, state.election.epoch, *candidate, context);
  // A rise that is kept back already is not delayed again by this one.
  if (!leader->keeps_watermark_back) {
    const Duration delay = state.config.watermark_delay;
    leader->watermark_due = delay == Duration::zero()
                                ? context.now
                                : RoundUp(context.now + delay, state.config.timer_grid);
  }
  WakeFetches(state, *leader, context);
  UpdateExposed(state, context);
}

void LearnWatermark(State& state, Offset high_watermark, StepContext& context) {
  if (state.committed.has_value() && high_watermark < *state.committed) {
    // Committed records stay committed, so this answer cannot be used. If the leader really lacks
    // some of them, it will ask for a truncation, and this replica is then quarantined.
    RefuseAnswer(state, *state.election.leader, "its high watermark is below a known one", context);
    return;
  }
  state.watermark_named = true;
  NoteLag(state, high_watermark, context);
  const Offset known = std::min(high_watermark, state.log.end());
  if (state.committed == known) return;
  Commit(state, known, "the leader says so", context);
  UpdateExposed(state, context);
}

void LearnCommitted(State& state, Offset committed, StepContext& context) {
  const Offset known = std::min(committed, state.log.end());
  if (known <= state.committed.value_or(Offset(0))) return;
  Commit(state, known, "it was committed before the leader's epoch", context);
}

void UpdateExposed(State& state, StepContext& context) {
  const std::optional<Offset> high_watermark = state.HighWatermark();
  if (!high_watermark.has_value()) return;
  const Offset visible = std::min(*high_watermark, state.log.durable_end());
  if (visible <= state.exposed) return;
  state.exposed = visible;
  context.Emit(CommitAdvanced{visible, *high_watermark});
}

std::optional<Offset> MajorityOffset(std::vector<std::optional<Offset>> durable_ends) {
  CHECK(!durable_ends.empty());
  // An empty optional is smaller than every offset, so the unknown ends come last. In this order,
  // the voter at index n/2 and the n/2 voters before it are a majority, and all of them have synced
  // at least the offset of that voter.
  std::sort(durable_ends.begin(), durable_ends.end(), std::greater<>());
  size_t index = durable_ends.size() / 2;
  if (Planted(Plant::kHalfIsAMajority) && index > 0) --index;
  return durable_ends[index];
}

}  // namespace quorum::raft
