// A download takes long, and much can happen meanwhile. A new leader with an older start may serve
// the follower from its log, and commit records with its acknowledgement. An installation would
// then delete these records.
//
// So the offer is a part of the Follower role. It ends with that role, and with any answer that
// changes the log. A snapshot is installed only while its offer stands.

#include "service/raft/on_snapshot.h"

#include <variant>

#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/raft/watermark.h"

namespace quorum::raft {
namespace {

// A forged start near the limit would leave no offset for the first record of the next epoch. No
// real log gets this far, because a restored one begins at half of the limit at most.
constexpr Offset kStartMax(kOffsetLimit.value() / 4 * 3);

}  // namespace

bool NeedsSnapshot(const State& state, const FetchRequest& request) {
  const OffsetAndEpoch start = state.log.StartPoint();
  if (start.offset == Offset(0)) return false;
  if (request.fetch_offset < start.offset || request.last_fetched_epoch < start.epoch) return true;
  return request.fetch_offset == start.offset && request.last_fetched_epoch != start.epoch;
}

bool TakeSnapshotOffer(State& state, const OffsetAndEpoch& start, StepContext& context) {
  const LogShape& log = state.log;
  const char* doubt = nullptr;
  if (start.offset <= Offset(0) || start.offset > kStartMax || start.epoch < Epoch(1) ||
      start.epoch > state.election.epoch) {
    doubt = "its snapshot is out of range";
  } else if (start.offset <= state.committed.value_or(Offset(0))) {
    doubt = "its snapshot does not reach above the high watermark";
  } else if (start.offset <= log.end() && log.epochs().EpochAt(start.offset + -1) == start.epoch) {
    doubt = "this log holds the records of its snapshot";
  }
  if (doubt != nullptr) {
    RefuseAnswer(state, *state.election.leader, doubt, context);
    return false;
  }
  std::get<Follower>(state.role).loading = start;
  if (!state.behind_since.has_value()) state.behind_since = context.now;
  return true;
}

void OnSnapshotLoaded(State& state, const SnapshotLoaded& event, StepContext& context) {
  auto* follower = std::get_if<Follower>(&state.role);
  if (follower == nullptr) return;
  if (follower->loading != event.start && !Planted(Plant::kLateDownloadIsInstalled)) return;
  follower->loading.reset();

  const Offset start = event.start.offset;
  state.log = LogShape(start, start, LeaderEpochs({}, event.start.epoch));
  state.voters = VoterSetHistory(state.voters.initial());
  if (event.voters.has_value()) state.voters.Append(event.voters->first, event.voters->second);
  state.committed = start;
  // The start is committed, but the watermark of the leader may lie far above it.
  state.watermark_named = false;
  state.stand_back.reset();

  // Messages that still wait at a gate speak of the old log, so they must be dropped.
  ++state.incarnation;
  state.fetch = FetchState{};
  state.fetch.send_at = context.now;
  // The new log counts as synced already. That is safe, because its write closes the quorum gate.
  state.election_write = context.write_number;
  state.election_written_at = context.now;
  context.Emit(InstallSnapshot{});
  context.Emit(WithdrawFromSessions{state.Header(RaftError::kNotLeaderOrFollower)});
  UpdateExposed(state, context);
}

void OnStartMoved(State& state, const StartMoved& event) {
  state.log.TrimTo(event.start);
  state.voters.TrimPrefix(event.start);
  state.stand_back.reset();
}

}  // namespace quorum::raft
