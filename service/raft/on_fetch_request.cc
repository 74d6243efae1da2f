// The leader's side of Fetch.
//
// In a pull protocol a leader sends no records on its own. Followers ask, and each Fetch also tells
// how far the follower has got: a Fetch at offset 20 acknowledges everything below 20. So the
// leader learns from Fetches what a majority holds, and which voters are alive.
//
// It must not believe an offset too early. A follower may hold 20 records of an earlier leader that
// differ from the records here. If the leader counted that Fetch as an acknowledgement, it would
// commit records that only it has. So a Fetch also names the epoch of the follower's last record.
// The leader first compares the logs at that point (FindDivergence), and counts the Fetch only if
// they agree. Otherwise it answers where the follower must cut its log.
//
// A Fetch that finds nothing new is *parked*: the leader holds it until there are new records or a
// new watermark, so that followers need not ask again and again.

#include <algorithm>
#include <optional>
#include <variant>
#include <vector>

#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/raft/on_fetch.h"
#include "service/raft/on_refill.h"
#include "service/raft/on_snapshot.h"
#include "service/raft/transitions.h"
#include "service/raft/watermark.h"

namespace quorum::raft {
namespace {

void ReplyEmpty(const State& state, Token token, RaftError error, StepContext& context) {
  const std::optional<Offset> high_watermark =
      error == RaftError::kNone ? state.HighWatermark() : std::nullopt;
  context.Emit(
      ReplyFetch{token, state.Header(error), high_watermark, state.log.start(), FetchedNothing{}});
}

std::optional<OffsetAndEpoch> EndFor(const State& state, const ParkedFetch& fetch) {
  if (!fetch.refilling) return std::nullopt;
  return state.log.EndPoint();
}

void OfferSnapshot(const State& state, const ParkedFetch& fetch, StepContext& context) {
  context.Emit(ReplyFetch{fetch.token, state.Header(RaftError::kNone), state.HighWatermark(),
                          state.log.start(), FetchedSnapshot{state.log.StartPoint()}, std::nullopt,
                          EndFor(state, fetch)});
}

bool IsWellFormed(const State& state, const FetchRequest& request) {
  if (request.replica.has_value()) {
    if (request.replica->id < NodeId(1) || request.replica->directory.IsZero()) return false;
    if (*request.replica == state.self) return false;
  } else if (request.refill != Refill::kNone) {
    return false;
  }
  if (request.fetch_offset < Offset(0) || request.fetch_offset >= kOffsetLimit) return false;
  if (request.last_fetched_epoch < Epoch(0)) return false;
  if (request.last_fetched_epoch > request.current_leader_epoch) return false;
  if (!IsAdoptable(state, request.current_leader_epoch)) return false;
  return request.known_high_watermark != KnownHighWatermark::kKnown ||
         (request.high_watermark >= Offset(0) && request.high_watermark < kOffsetLimit);
}

// The checks of a request that only a leader serves, in the order of docs/internals/protocol.md,
// "Checks of a request".
RaftError JudgeFetch(const State& state, const FetchRequest& request) {
  if (!IsWellFormed(state, request)) return RaftError::kInvalidRequest;
  if (request.current_leader_epoch < state.election.epoch) return RaftError::kFencedLeaderEpoch;
  if (request.current_leader_epoch > state.election.epoch) return RaftError::kUnknownLeaderEpoch;
  if (!std::holds_alternative<Leader>(state.role)) return RaftError::kNotLeaderOrFollower;
  return RaftError::kNone;
}

// A replica outside the voter set may be in a higher epoch than the leader: it has campaigned, or
// voted, before it read its removal. It cannot go back, so the leader could never serve it. A voter
// in that position answers BeginQuorumEpoch with its epoch, but this replica gets no such message.
// So its Fetch ends the leadership, and the next leader has a higher epoch.
void CatchUpWithObserver(State& state, const FetchRequest& request, StepContext& context) {
  if (!std::holds_alternative<Leader>(state.role) || !request.replica.has_value()) return;
  if (JudgeFetch(state, request) != RaftError::kUnknownLeaderEpoch) return;
  if (state.voters.Latest().Contains(*request.replica) || !IsKnown(state, *request.replica)) return;
  BecomeUnattached(state, request.current_leader_epoch, "an observer is in a higher epoch",
                   context);
}

// Returns where the fetcher must cut its log; empty if its log agrees with this one up to
// fetch_offset. An offset and an epoch together name one record. So the logs agree if this log has
// the fetcher's last epoch and the epoch reaches at least as far here.
std::optional<OffsetAndEpoch> FindDivergence(const State& state, const FetchRequest& request) {
  if (request.fetch_offset == Offset(0) && state.log.start() == Offset(0)) return std::nullopt;
  const OffsetAndEpoch end =
      state.log.epochs().EndOf(request.last_fetched_epoch, state.log.start(), state.log.end());
  if (end.epoch == request.last_fetched_epoch && end.offset >= request.fetch_offset) {
    return std::nullopt;
  }
  return end;
}

// Forgets the observers that have been silent for long. Returns whether the leader can keep
// progress for one more.
bool HasRoomForObserver(const State& state, Leader& leader, MonoTime now) {
  size_t observers = 0;
  for (auto entry = leader.progress.begin(); entry != leader.progress.end();) {
    const bool observer = !state.voters.Latest().Contains(entry->first);
    if (observer && entry->second.HasVanished(now)) {
      entry = leader.progress.erase(entry);
      continue;
    }
    if (observer) ++observers;
    ++entry;
  }
  return observers < state.config.observers_max;
}

// Notes the acknowledgement in the Fetch. Anonymous readers, and observers above the limit, are
// served without it.
void NoteProgress(State& state, const FetchRequest& request, StepContext& context) {
  if (!request.replica.has_value()) return;
  Leader& leader = std::get<Leader>(state.role);
  auto found = leader.progress.find(*request.replica);
  if (request.parked_again && !Planted(Plant::kSentCountsAsDurable)) {
    if (Planted(Plant::kSentCountsAsHeartbeat) && found != leader.progress.end()) {
      found->second.last_fetch = context.now;
    }
    return;
  }
  if (found == leader.progress.end()) {
    const bool voter = state.voters.Latest().Contains(*request.replica);
    if (!voter && !HasRoomForObserver(state, leader, context.now)) return;
    found = leader.progress.emplace(*request.replica, ReplicaProgress{}).first;
  }
  ReplicaProgress& progress = found->second;
  if (request.replica_incarnation < progress.incarnation) return;
  progress.refilling = request.refill != Refill::kNone;
  if (NeedsSnapshot(state, request)) {
    // A voter that loads for long must still count for check-quorum.
    progress.loading = request.loading;
    progress.last_fetch = context.now;
    return;
  }
  if (!progress.OnFetch(request.fetch_offset, request.replica_incarnation,
                        state.ServedEnd(request.replica), context.now, request.continues)) {
    return;
  }
  progress.report = request.report;
  if (request.known_high_watermark == KnownHighWatermark::kKnown) {
    progress.known_high_watermark = request.high_watermark;
  }
  UpdateWatermark(state, context);
}

bool WantsWatermark(const State& state, const ParkedFetch& fetch) {
  const std::optional<Offset> own = state.HighWatermark();
  if (!own.has_value()) return false;
  switch (fetch.known_high_watermark) {
    case KnownHighWatermark::kNotAsked:
      return false;
    case KnownHighWatermark::kUnknown:
      return true;
    case KnownHighWatermark::kKnown:
      return fetch.high_watermark < *own;
  }
  return false;
}

// Whether the fetcher learns the new watermark later: nobody reads at its node, and the watermark
// has risen only a moment ago.
bool KeepsWatermarkBack(const Leader& leader, const ParkedFetch& fetch, MonoTime now) {
  return fetch.watermark_may_wait && fetch.known_high_watermark == KnownHighWatermark::kKnown &&
         now < leader.watermark_due;
}

// Answers the Fetch if there is news for it. Returns false if it must wait.
bool Serve(const State& state, Leader& leader, const ParkedFetch& fetch, StepContext& context) {
  if (fetch.loading.has_value()) {
    if (fetch.loading == state.log.StartPoint()) return false;
    OfferSnapshot(state, fetch, context);
    return true;
  }
  const Offset end = state.ServedEnd(fetch.replica);
  if (fetch.fetch_offset < end) {
    const std::optional<Offset> high_watermark = state.HighWatermark();
    context.Emit(ReplyFetch{fetch.token, state.Header(RaftError::kNone), high_watermark,
                            state.log.start(), ServeRecords{fetch.fetch_offset, end},
                            high_watermark.has_value() ? std::nullopt : state.committed,
                            EndFor(state, fetch)});
    return true;
  }
  if (!WantsWatermark(state, fetch)) return false;
  if (KeepsWatermarkBack(leader, fetch, context.now)) {
    leader.keeps_watermark_back = true;
    return false;
  }
  ReplyEmpty(state, fetch.token, RaftError::kNone, context);
  return true;
}

// A replica has one Fetch at a time. If it sends another one, it no longer waits for the parked
// one, which is answered without records.
void ReplaceParked(const State& state, Leader& leader, const ReplicaKey& replica,
                   StepContext& context) {
  for (auto parked = leader.parked.begin(); parked != leader.parked.end(); ++parked) {
    if (parked->replica != replica) continue;
    ReplyEmpty(state, parked->token, RaftError::kNone, context);
    leader.parked.erase(parked);
    return;
  }
}

// A voter always has room, because its new Fetch replaces the one before. Observers and anonymous
// readers can be many, so each of these two groups has a limit of its own.
bool HasRoomToPark(const State& state, const Leader& leader, const ParkedFetch& fetch) {
  const VoterSet& voters = state.voters.Latest();
  if (fetch.replica.has_value() && voters.Contains(*fetch.replica)) return true;
  const auto crowd =
      std::count_if(leader.parked.begin(), leader.parked.end(), [&](const ParkedFetch& parked) {
        if (parked.replica.has_value() != fetch.replica.has_value()) return false;
        return !parked.replica.has_value() || !voters.Contains(*parked.replica);
      });
  return static_cast<size_t>(crowd) < state.config.parked_fetches_max;
}

void Park(const State& state, Leader& leader, ParkedFetch fetch, StepContext& context) {
  if (!HasRoomToPark(state, leader, fetch)) {
    ReplyEmpty(state, fetch.token, RaftError::kThrottled, context);
    return;
  }
  context.Emit(ParkFetch{fetch.token});
  leader.parked.push_back(fetch);
}

}  // namespace

void OnFetchRequest(State& state, const FetchRequested& event, StepContext& context) {
  const FetchRequest& request = event.request;
  const bool asks = request.refill == Refill::kAsking || request.refill == Refill::kDemanding;
  if (asks && IsWellFormed(state, request)) {
    OnRefillRequest(state, event, context);
    return;
  }
  CatchUpWithObserver(state, request, context);
  const RaftError error = JudgeFetch(state, request);
  if (error != RaftError::kNone) {
    ReplyEmpty(state, event.token, error, context);
    return;
  }
  Leader& leader = std::get<Leader>(state.role);
  ParkedFetch fetch{event.token,
                    request.replica,
                    request.fetch_offset,
                    request.known_high_watermark,
                    request.high_watermark,
                    request.watermark_may_wait};
  fetch.refilling = request.refill == Refill::kRefilling;
  if (fetch.refilling) ForgetProgress(leader, request);
  if (NeedsSnapshot(state, request)) {
    if (request.loading != state.log.StartPoint()) {
      OfferSnapshot(state, fetch, context);
      return;
    }
    fetch.loading = request.loading;
  }

  if (Planted(Plant::kDivergingFetchMovesProgress)) NoteProgress(state, request, context);
  const std::optional<OffsetAndEpoch> divergence =
      fetch.loading.has_value() ? std::nullopt : FindDivergence(state, request);
  if (divergence.has_value()) {
    // This Fetch counts neither as progress nor as a sign of life, because the fetcher has not
    // shown that it follows this log.
    context.Emit(ReplyFetch{event.token, state.Header(RaftError::kNone), state.HighWatermark(),
                            state.log.start(), FetchedDivergence{*divergence}});
    return;
  }
  if (request.replica.has_value()) ReplaceParked(state, leader, *request.replica, context);
  NoteProgress(state, request, context);

  if (Serve(state, leader, fetch, context)) return;
  if (!request.may_wait) {
    ReplyEmpty(state, event.token, RaftError::kNone, context);
    return;
  }
  Park(state, leader, fetch, context);
}

bool MayStand(const State& state, const FetchRequest& request) {
  return !state.quarantine.has_value() && JudgeFetch(state, request) == RaftError::kNone &&
         request.refill == Refill::kNone && !request.loading.has_value() &&
         !NeedsSnapshot(state, request) && !FindDivergence(state, request).has_value();
}

void OnFetchAcknowledged(State& state, const FetchAcknowledged& event, StepContext& context) {
  if (MayStand(state, event.request)) NoteProgress(state, event.request, context);
}

void OnFetchWaitOver(State& state, Token token, StepContext& context) {
  Leader* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr) return;
  for (auto parked = leader->parked.begin(); parked != leader->parked.end(); ++parked) {
    if (parked->token != token) continue;
    leader->parked.erase(parked);
    ReplyEmpty(state, token, RaftError::kNone, context);
    return;
  }
}

void OnFetchCancelled(State& state, Token token) {
  Leader* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr) return;
  leader->parked.erase(
      std::remove_if(leader->parked.begin(), leader->parked.end(),
                     [token](const ParkedFetch& parked) { return parked.token == token; }),
      leader->parked.end());
}

void WakeFetches(const State& state, Leader& leader, StepContext& context) {
  leader.keeps_watermark_back = false;
  std::vector<ParkedFetch> waiting;
  for (const ParkedFetch& parked : leader.parked) {
    if (!Serve(state, leader, parked, context)) waiting.push_back(parked);
  }
  leader.parked = std::move(waiting);
}

}  // namespace quorum::raft
