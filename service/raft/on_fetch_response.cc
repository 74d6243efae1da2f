// The follower's side of Fetch.
//
// The offset in a Fetch is an acknowledgement: the leader may commit everything below it. So a
// follower must not ask for more records before it has synced the last ones. It makes the next
// Fetch at once, but that Fetch waits behind the log gate (effect.h) until the sync is done. Only
// one Fetch is out at a time, also if another replica is asked, because two answers could bring the
// same offsets twice.
//
// On a far link the leader sends ahead, and each response names the position that it continues. If
// the log ends there, the response counts for the newest Fetch, even one behind the gate. This is
// Raft's log matching. The earlier Fetches still leave after their fsyncs, as acknowledgements.
//
// A follower also has to notice that its leader is gone. A leader that does not answer may be dead,
// slow or cut off. So the follower asks it again at once, then asks other replicas by turns, and
// asks for an election after the fetch timeout. There is one shortcut: if the leader's machine
// refuses connections, its process has ended, and the voters need not wait.

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/overloaded.h"
#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/raft/on_fetch.h"
#include "service/raft/on_refill.h"
#include "service/raft/on_resign.h"
#include "service/raft/on_snapshot.h"
#include "service/raft/transitions.h"
#include "service/raft/watermark.h"

namespace quorum::raft {
namespace {

void Pause(State& state, const StepContext& context) {
  ++state.fetch.failures;
  state.fetch.send_at = context.now + RetryBackoff(state.config, state.fetch.failures);
}

void BackOff(State& state, const StepContext& context) {
  Pause(state, context);
  // Asks another replica once, then the leader again.
  state.fetch.ask_others = !state.fetch.ask_others;
}

// Asks the leader again at once after the first failure. A leader that is alive is reached within a
// round trip, and commits may depend on this follower. Another replica may hang until the request
// times out.
void AskAgain(State& state, const ReplicaKey& failed, const StepContext& context) {
  if (state.election.leader != failed || state.fetch.asked_again) {
    BackOff(state, context);
    return;
  }
  state.fetch.asked_again = true;
  state.fetch.send_at = context.now;
}

// Whether the leader has held or answered a Fetch of this replica in its present role. A refusal
// then shows that this connection is lost too. The replica need not have seen it break, because it
// has no Fetch at the leader while it syncs the last answer.
bool HadConnectionToLeader(const State& state) {
  const auto* follower = std::get_if<Follower>(&state.role);
  return state.fetch.connection_broke || (follower != nullptr && follower->has_fetched);
}

// The connection that carried Fetches to the leader is lost, and its machine refuses a new one.
// So its process has ended. It may restart, but it never leads this epoch again, so the voters need
// not wait for the fetch timeout. A wrong conclusion does no harm, because a poll binds nobody.
void TakeTurnAfterLeader(State& state, const StepContext& context) {
  auto* follower = std::get_if<Follower>(&state.role);
  // A leader that has resigned has already given its successors an order.
  if (follower == nullptr || follower->leader_resigned || !state.IsVoter()) return;
  follower->has_fetched = false;
  follower->leader_gone = true;
  follower->deadline_before_suspicion.reset();
  const Duration turn = TurnAfterLeader(state, context.sync_time);
  follower->fetch_deadline = std::min(follower->fetch_deadline, context.now + turn);
}

// Whether the batch may be appended at `end`. The replica takes the batches of an answer up to the
// first one that may not.
bool IsNext(const State& state, const BatchSummary& batch, Offset end, Epoch last_epoch) {
  return batch.base_offset == end && batch.last_offset >= batch.base_offset &&
         batch.last_offset < kOffsetLimit && batch.epoch >= last_epoch && batch.epoch >= Epoch(1) &&
         batch.epoch <= state.election.epoch;
}

// Returns false if not even the first batch can be appended.
bool AppendBatches(State& state, const FetchedBatches& fetched, StepContext& context) {
  AppendFetchedBatches effect;
  for (const BatchSummary& batch : fetched.batches) {
    if (!IsNext(state, batch, state.log.end(), state.log.epochs().LastEpoch())) break;
    if (state.log.Append(batch.base_offset, batch.next_offset(), batch.epoch,
                         context.write_number)) {
      effect.epoch_starts.emplace_back(batch.epoch, batch.base_offset);
    }
    if (batch.voters.has_value()) {
      state.voters.Append(batch.last_offset, *batch.voters);
      effect.voters.emplace_back(batch.last_offset, *batch.voters);
    }
    ++effect.count;
  }
  if (effect.count == 0) return false;
  context.Emit(std::move(effect));
  return true;
}

// Returns false if the answer cannot be used, because it would not shorten the log.
bool Truncate(State& state, const OffsetAndEpoch& diverging, StepContext& context) {
  const Offset committed = state.committed.value_or(Offset(0));
  const Offset end = TruncationPoint(state, diverging);
  const bool malformed = diverging.epoch < Epoch(0) || diverging.offset < Offset(0);
  const Offset start = state.log.start();
  if (!malformed && start > Offset(0) && end == start &&
      (diverging.offset < start || state.log.end() == start)) {
    // The start is committed, so a sound leader agrees there. Asking a third time would not help.
    const bool again = std::exchange(std::get<Follower>(state.role).start_disputed, true);
    if (again && state.log.end() == start) {
      Quarantine(state, "the leader's log differs at the start of this log", context);
      return false;
    }
  }
  if (malformed || end >= state.log.end()) {
    RefuseAnswer(state, *state.election.leader, "its diverging epoch does not shorten this log",
                 context);
    return false;
  }
  const bool below = std::max(diverging.offset, start) < committed || end < committed;
  if (below && !Planted(Plant::kTruncationBelowWatermark)) {
    // The leader has lost committed records. This log is the better one, so it must not be cut.
    Quarantine(state, "the leader asks for a truncation below the high watermark", context);
    return false;
  }
  state.log.TruncateTo(end);
  state.voters.TruncateTo(end);
  if (below) state.committed = end;
  context.Emit(TruncateTo{end});
  context.Emit(Trace{TraceEvent{TraceKind::kTruncation, state.election.epoch, KindOf(state.role),
                                KindOf(state.role), state.election.leader, std::nullopt, end,
                                "the leader's log differs"}});
  return true;
}

void NoteContact(State& state, StepContext& context) {
  Follower& follower = std::get<Follower>(state.role);
  // A leader that has resigned never leads its epoch again, so it sent this answer before it
  // resigned.
  if (!follower.leader_resigned) {
    follower.has_fetched = true;
    if (state.stand_back.has_value()) state.stand_back = kStandBackTimeouts;
    follower.leader_gone = false;
    follower.deadline_before_suspicion.reset();
    follower.fetch_deadline =
        RoundUp(context.now + follower.fetch_timeout, state.config.timer_grid);
  }
}

void FetchOn(State& state, StepContext& context) {
  state.fetch = FetchState{};
  state.fetch.send_at = context.now;
}

void TakePayload(State& state, const FetchResponse& response, StepContext& context) {
  NoteContact(state, context);
  // If this answer cannot be used, the next one would bring the same. Without a pause the two nodes
  // would repeat it as fast as they can.
  bool useful = true;
  LimitPromise(state, response, context);
  Follower& follower = std::get<Follower>(state.role);
  const bool was_loading = follower.loading.has_value();
  if (!std::holds_alternative<FetchedNothing>(response.payload)) follower.loading.reset();
  std::visit(
      Overloaded{
          [](const FetchedNothing&) {},
          [&](const FetchedBatches& fetched) { useful = AppendBatches(state, fetched, context); },
          [&](const FetchedDivergence& diverging) {
            useful = Truncate(state, diverging.point, context);
          },
          [&](const FetchedSnapshot& offer) {
            useful = TakeSnapshotOffer(state, offer.start, context);
          },
      },
      response.payload);
  if (state.quarantine.has_value()) return;
  if (useful) {
    FetchOn(state, context);
  } else {
    Pause(state, context);
  }
  // The watermark only applies to a log that agrees with the leader's. After a truncation this log
  // may still differ below its new end.
  bool agrees = !std::holds_alternative<FetchedDivergence>(response.payload) &&
                !std::holds_alternative<FetchedSnapshot>(response.payload) && !was_loading;
  if (agrees) follower.start_disputed = false;
  if (Planted(Plant::kCompletionOutlivesTruncation) && state.log.durable_end() < state.log.end())
    agrees = false;
  if (agrees && response.high_watermark.has_value()) {
    LearnWatermark(state, *response.high_watermark, context);
  } else if (agrees && response.committed.has_value()) {
    LearnCommitted(state, *response.committed, context);
  }
  UpdateExposed(state, context);
}

// In a chain, a response without a span may answer any of its offsets. So a truncation or a
// snapshot answers only a plain Fetch. That has passed the log gate, so no write is in flight.
bool BeginsAtLogEnd(const State& state, const FetchResponse& response, bool in_chain) {
  if (!response.span.has_value()) return !in_chain;
  if (std::holds_alternative<FetchedDivergence>(response.payload) ||
      std::holds_alternative<FetchedSnapshot>(response.payload)) {
    return false;
  }
  return response.span->from == state.log.EndPoint() || Planted(Plant::kEntrySkipsPositionCheck);
}

// The transport drops damaged batches, which the leader believes to have sent.
bool HasTakenWhole(const State& state, const FetchResponse& response) {
  if (!response.span.has_value() || state.fetch.failures > 0) return false;
  return response.span->to == state.log.end() || Planted(Plant::kPartialEntryContinues);
}

bool Fetches(const State& state) {
  return std::holds_alternative<Follower>(state.role) ||
         std::holds_alternative<Unattached>(state.role);
}

// The leader, if one is known. Another replica if there is no leader, or if the leader has failed
// to answer.
std::optional<ReplicaKey> Destination(const State& state, StepContext& context) {
  const std::optional<ReplicaKey>& leader = state.election.leader;
  const bool leader_usable = leader.has_value() && *leader != state.self;
  if (leader_usable && !state.fetch.ask_others) return leader;
  const std::vector<ReplicaKey> others = Acquaintances(state, leader);
  if (others.empty()) return leader_usable ? leader : std::nullopt;
  return others[context.prng.Below(others.size())];
}

// How long a follower waits for another replica that may know a newer leader. The time grows with
// each failure, so that a follower behind a slow link still gets an answer in the end.
Duration SearchTimeout(const State& state) {
  return std::max(state.config.election_timeout / 4,
                  RetryBackoff(state.config, state.fetch.failures));
}

// If another replica than the leader does not answer in time, the leader is asked next, at once.
void GiveUpSilentPeer(State& state, const StepContext& context) {
  if (state.fetch.outstanding == 0 || state.fetch.give_up_at > context.now) return;
  state.fetch.outstanding = 0;
  state.fetch.give_up_at = kNever;
  state.fetch.ask_others = false;
  state.fetch.send_at = context.now;
  ++state.fetch.failures;
}

// Whether the follower tells its leader that it knows a watermark. It does so only after the leader
// has answered once. Before that it claims to know none, because a leader that has a watermark
// answers such a Fetch at once. Otherwise the leader would hold the first Fetch when it has nothing
// new, and the follower could not tell whether the leader is alive.
bool KnowsWatermark(const State& state) {
  const Follower* follower = std::get_if<Follower>(&state.role);
  return state.committed.has_value() && (follower == nullptr || follower->has_fetched);
}

// Half of the planted bug CompletionOutlivesTruncation; the other half is in log_shape.cc. The
// Fetch does not wait for the disk and names the synced offset. That is safe by itself, but it lets
// a log be cut while writes are in flight, which the other half needs.
void NameDurableEnd(const State& state, FetchRequest& request) {
  const Offset end = state.log.durable_end();
  if (end == state.log.end()) return;
  request.fetch_offset = end;
  request.last_fetched_epoch =
      end > state.log.start() ? state.log.epochs().EpochAt(end + -1) : state.log.epochs().base();
}

FetchRequest MakeFetch(const State& state) {
  FetchRequest request;
  request.replica = state.self;
  request.continues = state.fetch.chain_start != 0;
  request.current_leader_epoch = state.election.epoch;
  request.fetch_offset = state.log.end();
  request.last_fetched_epoch = state.log.epochs().LastEpoch();
  if (Planted(Plant::kCompletionOutlivesTruncation)) NameDurableEnd(state, request);
  request.known_high_watermark =
      KnowsWatermark(state) ? KnownHighWatermark::kKnown : KnownHighWatermark::kUnknown;
  request.high_watermark = state.committed.value_or(Offset(0));
  if (const auto* follower = std::get_if<Follower>(&state.role)) {
    request.loading = follower->loading;
  }
  if (state.election.promised_end.has_value()) request.refill = Refill::kRefilling;
  return request;
}

}  // namespace

// Each truncation makes the log shorter, so the search for the common point ends
// (docs/internals/protocol.md, "Reconciliation").
Offset TruncationPoint(const State& state, const OffsetAndEpoch& diverging) {
  const Offset start = state.log.start();
  const Offset end = state.log.end();
  if (diverging.epoch == Epoch(0)) return std::max(std::min(end, diverging.offset), start);
  const OffsetAndEpoch own = state.log.epochs().EndOf(diverging.epoch, start, end);
  const bool shared = own.epoch == diverging.epoch;
  return std::max(shared ? std::min(own.offset, diverging.offset) : own.offset, start);
}

void OnFetchResponse(State& state, const FetchResponded& event, StepContext& context) {
  const bool in_chain = state.fetch.chain_start != 0;
  const uint64_t chain_start = in_chain ? state.fetch.chain_start : state.fetch.outstanding;
  const uint64_t incarnation = state.incarnation;
  if (!TakeOutstanding(state, event.correlation)) return;
  const FetchResponse& response = event.response;
  switch (HandleHeader(state, event.correlation.peer, response.header, context)) {
    case ResponseAction::kDone:
      return;
    case ResponseAction::kBackOff:
      BackOff(state, context);
      return;
    case ResponseAction::kContinue:
      break;
  }
  const bool from_leader = std::holds_alternative<Follower>(state.role) &&
                           state.election.leader == event.correlation.peer &&
                           response.header.epoch == state.election.epoch;
  if (!from_leader || response.header.error != RaftError::kNone) {
    BackOff(state, context);
    return;
  }
  if (!BeginsAtLogEnd(state, response, in_chain)) return FetchOn(state, context);
  TakePayload(state, response, context);
  if (state.incarnation == incarnation && HasTakenWhole(state, response)) {
    state.fetch.chain_start = chain_start;
  }
}

void OnFetchFailed(State& state, const PeerFailed& event, StepContext& context) {
  const ReplicaKey& peer = event.correlation.peer;
  if (!TakeOutstanding(state, event.correlation)) return;
  if (state.election.leader == peer) {
    if (event.failure == PeerFailure::kConnectionBroke) state.fetch.connection_broke = true;
    if (event.failure == PeerFailure::kRefused && HadConnectionToLeader(state)) {
      TakeTurnAfterLeader(state, context);
      return BackOff(state, context);
    }
  }
  AskAgain(state, peer, context);
}

void OnLeaderSuspected(State& state, const LeaderSuspected& event, const StepContext& context) {
  auto* follower = std::get_if<Follower>(&state.role);
  if (follower == nullptr || follower->leader_resigned) return;
  if (event.begins && follower->has_fetched && state.IsVoter()) {
    const MonoTime deadline = follower->fetch_deadline;
    TakeTurnAfterLeader(state, context);
    follower->deadline_before_suspicion = deadline;
  } else if (!event.begins && follower->deadline_before_suspicion.has_value()) {
    follower->has_fetched = true;
    follower->leader_gone = false;
    follower->fetch_deadline = *std::exchange(follower->deadline_before_suspicion, std::nullopt);
  }
}

void SendDueFetch(State& state, StepContext& context) {
  if (!Fetches(state)) return;
  GiveUpSilentPeer(state, context);
  if (state.fetch.outstanding != 0 || state.fetch.send_at > context.now) return;
  const std::optional<ReplicaKey> destination = Destination(state, context);
  if (!destination.has_value()) {
    state.fetch.send_at = kNever;
    return;
  }
  const bool early =
      Planted(Plant::kFetchLeavesBeforeSync) || Planted(Plant::kCompletionOutlivesTruncation);
  const Gate gate = early ? Gate::kQuorum : Gate::kLog;
  state.fetch.destination = *destination;
  state.fetch.outstanding = SendTo(state, *destination, gate, MakeFetch(state), context);
  const bool follows = std::holds_alternative<Follower>(state.role);
  state.fetch.give_up_at =
      follows && destination != state.election.leader ? context.now + SearchTimeout(state) : kNever;
}

MonoTime NextFetchTime(const State& state) {
  if (!Fetches(state)) return kNever;
  return state.fetch.outstanding != 0 ? state.fetch.give_up_at : state.fetch.send_at;
}

}  // namespace quorum::raft
