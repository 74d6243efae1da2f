// The part of Fetches that serves the requests of fetch sessions.

#include <algorithm>
#include <chrono>
#include <utility>

#include "service/raft/on_fetch.h"
#include "service/shard/peers/fetch_entries.h"
#include "service/shard/peers/fetches.h"
#include "service/shard/peers/liveness.h"
#include "service/shard/peers/stranded_replicas.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {
namespace {

// A follower that uses its session is never silent for so long, because its requests wait for
// IdleFetchWait at most.
constexpr Duration kSessionSilenceMax = std::chrono::minutes(5);

// Whether the request is meant for this replica key and this start of its process. Before the first
// answer, a follower does not know the start and cannot name it. That is safe, because the sessions
// of an earlier start are unknown here.
bool IsForThisStart(const ShardConfig& config, const Envelope& envelope) {
  if (envelope.to.key != config.self) return false;
  return envelope.to.incarnation.value_or(config.incarnation) == config.incarnation;
}

// The lanes of a new session. The stride may date from before a restart with another shard count.
// The session then carries one lane, and its first answer corrects the follower.
std::set<Lane> SessionLanes(const ShardConfig& config, Lane first, uint32_t stride) {
  if (stride == 0 || config.shard_count == 0 || stride % config.shard_count != 0) return {first};
  std::set<Lane> lanes;
  for (uint64_t lane = first.value(); lane < config.lane_count; lane += stride) {
    lanes.insert(Lane(static_cast<uint32_t>(lane)));
  }
  return lanes;
}

}  // namespace

std::optional<Fetches::SessionRequest> Fetches::Admit(const Envelope& envelope, FetchBatch batch,
                                                      PeerReply reply, Steps& steps) {
  const SessionRequestPlace place = *batch.session;
  batch.max_bytes = std::min(batch.max_bytes, context_.config.fetch_bytes_max);
  LeaderSession* session = FindSession(envelope, place, reply, steps);
  if (session == nullptr) return std::nullopt;
  switch (session->Admit(place)) {
    case LeaderSession::Admission::kHold:
      session->Hold(std::move(batch), std::move(reply),
                    context_.now + context_.config.raft.fetch_max_wait);
      return std::nullopt;
    case LeaderSession::Admission::kRefuse:
      EndSession(SessionKey{envelope.from.key, envelope.lane}, SessionError::kInvalidSessionEpoch,
                 steps);
      RefuseSession(place, reply, SessionError::kInvalidSessionEpoch);
      return std::nullopt;
    case LeaderSession::Admission::kExecute:
      break;
  }
  return SessionRequest{envelope, std::move(batch), std::move(reply), session};
}

void Fetches::Begin(SessionRequest* request) {
  FetchBatch& batch = request->batch;
  if (context_.shutting_down || !context_.config.standing_round_trip.has_value()) {
    batch.session->standing = false;
  }
  const PeerIdentity& follower = request->envelope.from;
  const raft::Config& config = context_.config.raft;
  sessions_.CountRequest();
  context_.seams.pulse.Hear(follower.key, *follower.incarnation, context_.now);
  // While the process stops, no answer waits for long.
  const bool idle = batch.entries.empty() && !context_.shutting_down;
  const Duration wait_max = idle ? IdleFetchWait(config) : config.fetch_max_wait;
  const Duration wait = std::min(batch.max_wait, wait_max);
  const SessionKey key{follower.key, request->envelope.lane};
  EndTiming(key, batch);
  std::optional<LeaderSession::Released> released =
      request->session->Execute(batch, std::move(request->reply), context_.now,
                                RoundUp(context_.now + wait, config.timer_grid),
                                CacheReader(*request->session), config.fetch_max_wait);
  if (released.has_value()) {
    BeginTiming(key, released->answer);
    Send(*std::move(released));
  }
  request->named = CountNames(batch);
}

// The time of a Fetch says little, because it waits here until there are records. So the meter gets
// the time from an answer with records to their acknowledgement, for one partition at a time.
void Fetches::BeginTiming(const SessionKey& key, const FetchAnswer& answer) {
  if (context_.meter == nullptr) return;
  std::optional<TimedRecords>& timed = newest_sessions_.at(key).timed;
  if (timed.has_value()) return;
  for (const FetchAnswerEntry& entry : answer.entries) {
    if (entry.batches.empty()) continue;
    timed = TimedRecords{entry.partition, entry.header.epoch, entry.batches.back().next_offset(),
                         context_.now};
    return;
  }
}

void Fetches::EndTiming(const SessionKey& key, const FetchBatch& request) {
  if (context_.meter == nullptr) return;
  std::optional<TimedRecords>& timed = newest_sessions_.at(key).timed;
  if (!timed.has_value()) return;
  for (const FetchEntry& entry : request.entries) {
    if (entry.partition != timed->partition) continue;
    if (!entry.withdraw && entry.current_leader_epoch == timed->epoch) {
      // The request may have crossed the answer.
      if (entry.fetch_offset < timed->end) return;
      context_.meter->OnFetched(key.follower.id, context_.now - timed->sent_at, context_.now);
    }
    timed.reset();
    return;
  }
}

bool Fetches::ExecuteEntry(const SessionRequest& request, const FetchEntry& entry, Steps& steps) {
  LeaderSession& session = *request.session;
  const PartitionId id = entry.partition;
  const raft::RaftError error = JudgeEntry(session.lanes(), entry, request.named);
  // The replica may rest and rely on this session. It must wake before the session forgets what it
  // has said about the partition (replica_timers.h).
  if (error == raft::RaftError::kNone) timers_.Wake(id);
  if (entry.withdraw && request.named.at(id) == 1) {
    const std::optional<raft::Token> withdrawn = session.Remove(id);
    if (withdrawn.has_value()) Cancel(id, *withdrawn, steps);
    return false;
  }
  raft::FetchRequest fetch = MakeFetchRequest(request.envelope.from, entry, false, true);
  const HostedReplica* hosted = replicas_.Find(id);
  const bool stands =
      error == raft::RaftError::kNone && raft::MayStand(hosted->replica.state(), fetch);
  if (stands && entry.continues && session.Continue(entry)) {
    steps.Add({id, raft::FetchAcknowledged{std::move(fetch)}});
    return true;
  }
  const raft::Token token = context_.tokens.Next();
  const std::optional<raft::Token> replaced = session.Await(id, entry.current_leader_epoch, token);
  if (replaced.has_value()) Cancel(id, *replaced, steps);
  if (error != raft::RaftError::kNone) {
    context_.seams.observer.OnRefusal(error);
    session.Answer(id, token, Ready{ErrorEntry(id, error), std::nullopt});
    return false;
  }
  const SessionKey key{request.envelope.from.key, request.envelope.lane};
  waiting_.emplace(token, Waiting{id, InSession{key, session.session_id()}});
  if (stands) session.LetStand(entry);
  if (Leads(hosted->replica)) {
    VouchForSender(context_, *hosted, key.follower, entry.current_leader_epoch, steps);
  }
  steps.Add({id, raft::FetchRequested{token, std::move(fetch)}});
  return true;
}

void Fetches::WithdrawUnlessLed(const SessionRequest& request, const FetchEntry& entry) {
  const raft::Replica& replica = replicas_.Find(entry.partition)->replica;
  const bool led = Leads(replica) && replica.election().epoch == entry.current_leader_epoch;
  if (!led) request.session->Withdraw(entry.partition);
}

std::optional<Fetches::SessionRequest> Fetches::TakeHeld(const SessionRequest& request) {
  auto held = request.session->TakeHeld();
  if (!held.has_value()) return std::nullopt;
  return SessionRequest{request.envelope, std::move(held->first), std::move(held->second),
                        request.session};
}

void Fetches::RefuseSession(const SessionRequestPlace& place, const PeerReply& reply,
                            SessionError error) const {
  FetchAnswer answer;
  answer.session = SessionAnswerPlace{place.session_id, 0, place.request_number, error};
  reply(Respond(context_, std::move(answer)));
}

// The session that the request belongs to; a first request opens it. Null if the request was
// refused.
LeaderSession* Fetches::FindSession(const Envelope& envelope, const SessionRequestPlace& place,
                                    const PeerReply& reply, Steps& steps) {
  const PeerIdentity& follower = envelope.from;
  const SessionKey key{follower.key, envelope.lane};
  if (!follower.incarnation.has_value() || place.session_id == 0 ||
      !IsForThisStart(context_.config, envelope)) {
    RefuseSession(place, reply, SessionError::kInvalidRequest);
    return nullptr;
  }
  if (place.request_number == 1) {
    const std::set<Lane> lanes = SessionLanes(context_.config, envelope.lane, place.lane_stride);
    for (const Lane lane : lanes) {
      const SessionError error = JudgeOpening(envelope, place, SessionKey{follower.key, lane});
      if (error == SessionError::kNone) continue;
      RefuseSession(place, reply, error);
      return nullptr;
    }
    for (const Lane lane : lanes) {
      if (const LeaderSession* old = sessions_.FindFollower(follower.key, lane)) {
        EndSession({follower.key, *old->lanes().begin()}, SessionError::kSessionIdNotFound, steps);
      }
      newest_sessions_[{follower.key, lane}] = {follower, place.session_id, context_.now};
    }
    return &sessions_.Open(follower, lanes, place.session_id);
  }
  LeaderSession* session = sessions_.Find(key);
  if (session == nullptr || session->session_id() != place.session_id ||
      session->follower().incarnation != follower.incarnation) {
    RefuseSession(place, reply, SessionError::kSessionIdNotFound);
    return nullptr;
  }
  for (const Lane lane : session->lanes()) {
    newest_sessions_.at({follower.key, lane}).heard_at = context_.now;
  }
  return session;
}

// Why a request that opens a session is refused; kNone if it is not.
SessionError Fetches::JudgeOpening(const Envelope& envelope, const SessionRequestPlace& place,
                                   const SessionKey& key) const {
  if (place.lane_count != context_.config.lane_count) return SessionError::kInconsistentLaneCount;
  const auto newest = newest_sessions_.find(key);
  if (newest == newest_sessions_.end()) {
    return HasRoomFor(key) ? SessionError::kNone : SessionError::kSessionIdNotFound;
  }
  const PeerIdentity& known = newest->second.follower;
  // A request that was delayed on its way must not replace a newer session.
  if (*envelope.from.incarnation < *known.incarnation) return SessionError::kSessionIdNotFound;
  if (*envelope.from.incarnation == *known.incarnation &&
      place.session_id <= newest->second.session_id) {
    return SessionError::kSessionIdNotFound;
  }
  return SessionError::kNone;
}

// Anybody who connects can name any node id, so the number of unknown followers has a bound. Known
// ones keep their place.
bool Fetches::HasRoomFor(const SessionKey& stranger) const {
  const auto known =
      std::count_if(newest_sessions_.begin(), newest_sessions_.end(),
                    [&](const auto& entry) { return entry.first.lane == stranger.lane; });
  return static_cast<size_t>(known) < context_.config.followers_max;
}

void Fetches::EndSession(const SessionKey& key, SessionError error, Steps& steps) {
  LeaderSession* session = sessions_.Find(key);
  if (session == nullptr) return;
  timers_.WakeLanes(session->lanes());
  LeaderSession::Ending ending = session->End(error);
  sessions_.Erase(key);
  for (const auto& [partition, token] : ending.cancelled) Cancel(partition, token, steps);
  for (LeaderSession::Released& answer : ending.answers) Send(std::move(answer));
}

void Fetches::Cancel(PartitionId partition, raft::Token token, Steps& steps) {
  waiting_.erase(token);
  steps.Add({partition, raft::FetchCancelled{token}});
}

LeaderSession::ReadCache Fetches::CacheReader(const LeaderSession& session) const {
  return [this, &session](PartitionId partition, const raft::ServeRecords& range,
                          size_t max_bytes) -> std::optional<std::vector<RecordBatch>> {
    const HostedReplica* hosted = replicas_.Find(partition);
    if (hosted != nullptr && rooms_.DoesWithoutRecords(session, *hosted)) {
      return std::vector<RecordBatch>();
    }
    return cache_.Read(partition, range.from, range.end, max_bytes);
  };
}

void Fetches::Send(LeaderSession::Released released) const {
  SessionAnswerPlace& place = *released.answer.session;
  if (place.error == SessionError::kNone) place.shard_count = context_.config.shard_count;
  released.reply(Respond(context_, std::move(released.answer)));
}

void Fetches::EndBrokenSessions(Steps& steps) {
  // Followers that have been silent for minutes. One that comes back opens a new session.
  std::vector<SessionKey> silent;
  for (const auto& [key, newest] : newest_sessions_) {
    if (context_.now - newest.heard_at > kSessionSilenceMax) silent.push_back(key);
  }
  for (const SessionKey& key : silent) {
    EndSession(key, SessionError::kSessionIdNotFound, steps);
    newest_sessions_.erase(key);
  }
  // A follower that is cut off never sends the missing request. The held one would stay open as
  // long as the session, and the process could not stop before.
  std::vector<SessionKey> broken;
  for (const auto& [key, session] : sessions_.all()) {
    if (session.HasGap(context_.now)) broken.push_back(key);
  }
  for (const SessionKey& key : broken) EndSession(key, SessionError::kInvalidSessionEpoch, steps);
}

bool Fetches::ParkAgain(Steps& steps) {
  bool any = false;
  for (auto& [key, session] : sessions_.all()) {
    for (const FetchEntry& sent : session.TakeStanding()) {
      const PartitionId id = sent.partition;
      const raft::Token token = context_.tokens.Next();
      if (const auto replaced = session.AwaitAgain(id, token)) Cancel(id, *replaced, steps);
      waiting_.emplace(token, Waiting{id, InSession{key, session.session_id()}});
      raft::FetchRequest fetch = MakeFetchRequest(session.follower(), sent, false, true);
      fetch.parked_again = true;
      steps.Add({id, raft::FetchRequested{token, std::move(fetch)}});
      any = true;
    }
  }
  return any;
}

void Fetches::FlushSessions() {
  for (auto& [key, session] : sessions_.all()) {
    while (std::optional<LeaderSession::Released> released =
               session.Flush(context_.now, CacheReader(session))) {
      BeginTiming(key, released->answer);
      Send(*std::move(released));
    }
    for (LeaderSession::Uncached& uncached : session.TakeUncached()) {
      const Waiting waiting{uncached.partition, InSession{key, session.session_id()}};
      ReadFromDisk(waiting, uncached.token, std::move(uncached.ready), uncached.max_bytes);
    }
  }
}

}  // namespace quorum::shard
