#include "service/raft/on_hand_over.h"

#include <optional>
#include <variant>

#include "service/raft/transitions.h"

namespace quorum::raft {
namespace {

// A leader with a longer log than its successor would refuse it the vote. With two voters it would
// then be elected again, after an election timeout. Without a named successor, the voter with the
// longest log comes first, and that one holds all committed appends.
bool IsReadyToHandOver(const State& state, const Leader& leader) {
  const std::optional<ReplicaKey>& successor = leader.hand_over->successor;
  if (!successor.has_value()) return leader.pending_appends.empty();
  const Offset end = state.log.end();
  return state.HighWatermark() == end && leader.progress.at(*successor).Counted() == end;
}

}  // namespace

bool CanTransferTo(const State& state, const ReplicaKey& voter, MonoTime now) {
  const Leader& leader = std::get<Leader>(state.role);
  const auto found = leader.progress.find(voter);
  if (found == leader.progress.end() || !state.voters.Latest().Contains(voter)) return false;
  const ReplicaProgress& progress = found->second;
  if (progress.refilling || progress.loading.has_value()) return false;
  return progress.last_fetch.value_or(leader.since) >= now - state.config.fetch_timeout;
}

void OnHandOver(State& state, const HandOverRequested& event, StepContext& context) {
  Leader* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr) return;
  if (leader->hand_over.has_value()) {
    leader->hand_over->must_leave = leader->hand_over->must_leave || event.must_leave;
    return;
  }
  if (event.successor == state.self) return;
  if (event.successor.has_value() && !state.voters.Latest().Contains(*event.successor)) return;
  // The successor may have to finish one fsync, and then needs another one for the last records.
  const Duration patience = state.config.fetch_timeout / 2 + 2 * context.sync_time;
  leader->hand_over = HandOver{event.successor, context.now + patience, event.must_leave};
}

void ContinueHandOver(State& state, StepContext& context) {
  Leader* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr || !leader->hand_over.has_value()) return;
  const HandOver hand_over = *leader->hand_over;
  const bool is_late = hand_over.deadline <= context.now;
  if (!IsReadyToHandOver(state, *leader) && !(is_late && hand_over.must_leave)) {
    if (is_late) leader->hand_over.reset();
    return;
  }
  const char* reason = state.shutting_down ? "shutting down" : "leadership transfer";
  BecomeResigned(state, hand_over.successor, reason, context);
  // The successor may need several slow fsyncs before it can announce itself. If this replica has
  // the faster disk and campaigned meanwhile, it would win again after each leadership transfer.
  if (!hand_over.successor.has_value() || state.shutting_down) return;
  std::get<Resigned>(state.role).election_deadline += 2 * state.config.fetch_timeout;
}

}  // namespace quorum::raft
