#include "tests/explorer/machine.h"

#include <algorithm>
#include <chrono>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/cluster/voter_set.h"
#include "base/overloaded.h"
#include "service/raft/config.h"
#include "service/raft/on_fetch.h"
#include "service/raft/state.h"

namespace quorum::explorer {
namespace {

// Longer than each back-off of MakeConfig.
constexpr Duration kMoment = std::chrono::nanoseconds(100);
// Longer than each timeout.
constexpr Duration kAge = std::chrono::hours(1);
constexpr raft::Token kToken = 1;

raft::Config MakeConfig() {
  raft::Config config;
  config.retry_backoff = std::chrono::nanoseconds(1);
  config.timer_grid = Duration::zero();
  config.watermark_delay = Duration::zero();
  return config;
}

size_t IndexOf(Offset offset) { return static_cast<size_t>(offset.value()); }
Offset OffsetOf(size_t index) { return Offset(static_cast<int64_t>(index)); }

raft::Event EventOf(const Request& request) {
  return std::visit(
      [](const auto& message) -> raft::Event {
        return raft::Requested<std::decay_t<decltype(message)>>{kToken, message};
      },
      request);
}

bool HasOpenBallot(const raft::Election& election, const raft::Send& send) {
  const auto& ballots = election.ballots();
  return std::any_of(ballots.begin(), ballots.end(), [&](const raft::Election::Ballot& ballot) {
    return ballot.request_number == send.number && ballot.send_at != kNever;
  });
}

}  // namespace

Machine::Machine(const World& world, size_t node)
    : world_(&world), node_(node), founder_(node < world.voters), now_(kAge), prng_(node) {
  Start(ElectionState{});
}

void Machine::Start(const ElectionState& election) {
  raft::RecoveredState stored;
  stored.election = election;
  stored.log_end = OffsetOf(log_.size());
  if (founder_) stored.voters = VoterSetHistory(SetOf(FirstNodes(world_->voters)));
  for (size_t index = 0; index < log_.size(); ++index) {
    const Record record = Decode(log_[index]);
    if (index == 0 || Decode(log_[index - 1]).epoch != record.epoch) {
      stored.leader_epochs.emplace_back(Epoch(record.epoch), OffsetOf(index));
    }
    if (record.voters != 0) stored.voters.Append(OffsetOf(index), SetOf(record.voters));
  }
  calls_ = {};
  pending_.clear();
  replica_.emplace(KeyOf(node_), MakeConfig(), std::move(stored));
  Run(nullptr);
  raft::DiscoveryPeers assigned;
  for (size_t peer = 0; peer < world_->nodes(); ++peer) assigned.peers.push_back(KeyOf(peer));
  Step(assigned);
}

std::vector<raft::Effect> Machine::Run(const raft::Event* event) {
  std::vector<raft::Effect> effects;
  raft::StepContext context{now_, prng_, ++write_, effects};
  if (event == nullptr) {
    replica_->Start(context);
  } else {
    replica_->Step(*event, context);
  }
  for (const raft::Effect& effect : effects) Carry(effect, event);
  CHECK_EQ(replica_->log().end(), OffsetOf(log_.size()));
  DropEndedCalls();
  if (replica_->role() == raft::RoleKind::kLeader) OfferAnnouncements();
  return effects;
}

void Machine::DropEndedCalls() {
  for (size_t peer = 0; peer < world_->nodes(); ++peer) {
    if (calls_[peer].has_value() && !Awaits(*calls_[peer], peer)) calls_[peer].reset();
  }
  for (PendingWrite& write : pending_) {
    std::optional<raft::Send>& fetch = write.fetch;
    if (fetch.has_value() && !Awaits(*fetch, NodeOf(fetch->to))) fetch.reset();
  }
}

// A leader announces itself to each voter that has been silent for a while. The search has no such
// times, so each voter may get the announcement. One that the core has not sent has the number 0.
void Machine::OfferAnnouncements() {
  for (const Voter& voter : replica_->voters().Latest()) {
    const size_t peer = NodeOf(voter.key);
    if (peer == node_ || calls_[peer].has_value()) continue;
    const raft::BeginQuorumEpochRequest begin{KeyOf(node_), voter.key, replica_->election().epoch};
    calls_[peer] = raft::Send{voter.key, replica_->incarnation(), 0, raft::Gate::kQuorum, begin};
  }
}

std::vector<raft::Effect> Machine::Step(const raft::Event& event) {
  std::vector<raft::Effect> effects = Run(&event);
  if (must_sync_) Sync();
  now_ += kMoment;
  if (replica_->state().armed <= now_) {
    // Each step sends the requests that are due. This event does nothing else.
    const raft::Event nothing = raft::FetchCancelled{};
    Run(&nothing);
  }
  return effects;
}

void Machine::Carry(const raft::Effect& effect, const raft::Event* event) {
  if (std::holds_alternative<raft::PersistElection>(effect)) {
    must_sync_ = true;
  } else if (const auto* client = std::get_if<raft::AppendClientBatch>(&effect)) {
    AddBatch(client->epoch, 1, 0);
  } else if (const auto* control = std::get_if<raft::AppendControlBatch>(&effect)) {
    AddBatch(control->epoch, static_cast<int64_t>(control->records.size()),
             control->voters.has_value() ? NodesOf(control->voters->second) : 0);
  } else if (const auto* fetched = std::get_if<raft::AppendFetchedBatches>(&effect)) {
    const raft::FetchResponse& response = std::get<raft::FetchResponded>(*event).response;
    const auto& payload = response.payload;
    for (size_t index = 0; index < fetched->count; ++index) {
      const raft::BatchSummary& batch = std::get<raft::FetchedBatches>(payload).batches[index];
      AddBatch(batch.epoch, batch.next_offset() - batch.base_offset,
               batch.voters.has_value() ? NodesOf(*batch.voters) : 0);
    }
    pending_.push_back(PendingWrite{write_, log_.size(), std::nullopt});
    if (!response.span.has_value()) must_sync_ = true;
  } else if (const auto* cut = std::get_if<raft::TruncateTo>(&effect)) {
    CHECK(pending_.empty()) << "a truncation meets no write in flight";
    log_.resize(IndexOf(cut->end));
    must_sync_ = true;
  } else if (const auto* send = std::get_if<raft::Send>(&effect)) {
    NoteCall(*send);
  }
}

void Machine::AddBatch(Epoch epoch, int64_t records, Nodes voters) {
  for (int64_t left = records; left > 0; --left) {
    const bool last = left == 1;
    log_.push_back(Encode(Record{static_cast<int>(epoch.value()), last ? voters : 0, !last}));
  }
}

void Machine::NoteCall(raft::Send send) {
  auto* fetch = std::get_if<raft::FetchRequest>(&send.message);
  const bool gated = send.gate == raft::Gate::kLog;
  // Where followers can be unsynced, the search finds the harm of an early Fetch.
  if ((fetch != nullptr && !world_->sends_ahead) ||
      std::holds_alternative<raft::VoteRequest>(send.message)) {
    CHECK(gated) << "a request that names the log end waits for the sync";
  }
  if (fetch == nullptr) {
    if (!pending_.empty()) must_sync_ = true;
    calls_[NodeOf(send.to)] = send;
    return;
  }
  // The leader answers at once. A parked Fetch is equal to one whose empty answer is lost, and that
  // arrives again when there are records.
  fetch->may_wait = false;
  fetch->known_high_watermark = raft::KnownHighWatermark::kNotAsked;
  fetch->high_watermark = Offset(0);
  fetch->replica_incarnation = life_;
  if (gated && !pending_.empty()) {
    pending_.back().fetch = std::move(send);
  } else {
    ReleaseFetch(send);
  }
}

void Machine::ReleaseFetch(const raft::Send& send) {
  if (std::get<raft::FetchRequest>(send.message).continues) {
    calls_[NodeOf(send.to)] = send;
    return;
  }
  for (size_t peer = 0; peer < world_->nodes(); ++peer) {
    if (peer != node_) calls_[peer] = send;
  }
}

bool Machine::Awaits(const raft::Send& send, size_t peer) const {
  const raft::State& state = replica_->state();
  if (send.incarnation != state.incarnation) return false;
  return std::visit(
      Overloaded{
          [&](const raft::Unattached&) { return state.fetch.outstanding == send.number; },
          [&](const raft::Follower&) {
            return raft::IsOutstanding(state, {KeyOf(peer), send.incarnation, send.number});
          },
          [&](const raft::Prospective& role) { return HasOpenBallot(role.election, send); },
          [&](const raft::Candidate& role) { return HasOpenBallot(role.election, send); },
          // A leader repeats its announcement, and a former leader its resignation.
          [&](const raft::Leader&) { return state.voters.Latest().Contains(send.to); },
          [](const raft::Resigned&) { return true; },
      },
      state.role);
}

const raft::Send* Machine::CallTo(size_t peer) const {
  return calls_[peer].has_value() ? &*calls_[peer] : nullptr;
}

std::vector<Answer> Machine::Serve(const Request& request) {
  // A replica that knows the leader may repeat an earlier vote. The answer names that leader, so
  // the candidate follows it and counts nothing. A refusal has the same effect.
  const ElectionState& election = replica_->election();
  const auto* ballot = std::get_if<raft::VoteRequest>(&request);
  const bool void_vote = ballot != nullptr && !ballot->pre_vote &&
                         ballot->epoch == election.epoch && election.voted == ballot->candidate &&
                         election.leader.has_value();
  std::vector<Answer> answers;
  for (const raft::Effect& effect : Step(EventOf(request))) {
    if (const auto* vote = std::get_if<raft::ReplyVote>(&effect)) {
      answers.emplace_back(
          raft::VoteResponse{vote->response.header, vote->response.granted && !void_vote});
    } else if (const auto* begin = std::get_if<raft::ReplyBeginQuorumEpoch>(&effect)) {
      answers.emplace_back(begin->response);
    } else if (const auto* end = std::get_if<raft::ReplyEndQuorumEpoch>(&effect)) {
      answers.emplace_back(end->response);
    } else if (const auto* fetch = std::get_if<raft::ReplyFetch>(&effect)) {
      answers = AnswersOf(*fetch);
    }
  }
  CHECK(!answers.empty()) << "each request is answered at once";
  return answers;
}

std::vector<Answer> Machine::AnswersOf(const raft::ReplyFetch& reply) const {
  raft::FetchResponse response;
  response.header = reply.header;
  response.high_watermark = reply.high_watermark;
  response.committed = reply.committed;
  response.leader_end = reply.leader_end;
  CHECK(!std::holds_alternative<raft::FetchedSnapshot>(reply.payload)) << "all logs begin at 0";
  if (const auto* divergence = std::get_if<raft::FetchedDivergence>(&reply.payload)) {
    response.payload = *divergence;
  }
  const auto* records = std::get_if<raft::ServeRecords>(&reply.payload);
  if (records == nullptr) return {response};
  std::vector<Answer> answers;
  auto& batches = response.payload.emplace<raft::FetchedBatches>().batches;
  Offset base = records->from;
  for (Offset last = base; last < records->end; last = last + 1) {
    const Record record = Decode(log_[IndexOf(last)]);
    if (record.continued) continue;
    batches.push_back(raft::BatchSummary{base, last, Epoch(record.epoch), std::nullopt});
    if (record.voters != 0) batches.back().voters = SetOf(record.voters);
    answers.emplace_back(response);
    base = last + 1;
  }
  return answers;
}

std::vector<Answer> Machine::SendAhead(size_t peer, size_t position) {
  const Record last = position == 0 ? Record{} : Decode(log_[position - 1]);
  const OffsetAndEpoch from{OffsetOf(position), Epoch(last.epoch)};
  if (last.continued || from.offset > replica_->state().ServedEnd(KeyOf(peer))) return {};
  raft::FetchRequest fetch;
  fetch.replica = KeyOf(peer);
  fetch.replica_incarnation = Incarnation(1);
  fetch.current_leader_epoch = replica_->election().epoch;
  fetch.fetch_offset = from.offset;
  fetch.last_fetched_epoch = from.epoch;
  fetch.known_high_watermark = raft::KnownHighWatermark::kNotAsked;
  fetch.may_wait = false;
  fetch.parked_again = true;
  CHECK(raft::MayStand(replica_->state(), fetch));
  std::vector<Answer> entries;
  for (Answer& answer : Serve(fetch)) {
    auto& entry = std::get<raft::FetchResponse>(answer);
    auto* fetched = std::get_if<raft::FetchedBatches>(&entry.payload);
    const Offset to = fetched == nullptr ? from.offset : fetched->batches.back().next_offset();
    entry.span = raft::FetchSpan{from, to};
    entries.push_back(answer);
    // The codec drops a damaged batch and those after it, but keeps the span.
    while (fetched != nullptr && !fetched->batches.empty()) {
      fetched->batches.pop_back();
      entries.push_back(answer);
    }
  }
  return entries;
}

void Machine::Acknowledge(const Request& request) {
  Step(raft::FetchAcknowledged{std::get<raft::FetchRequest>(request)});
}

void Machine::Take(size_t peer, const Answer& answer) {
  const raft::Correlation call{KeyOf(peer), calls_[peer]->incarnation, calls_[peer]->number};
  Step(std::visit(
      [&call](const auto& response) -> raft::Event {
        return raft::Responded<std::decay_t<decltype(response)>>{call, response};
      },
      answer));
}

void Machine::Fail(size_t peer) {
  Step(raft::PeerFailed{{KeyOf(peer), calls_[peer]->incarnation, calls_[peer]->number}});
}

void Machine::Wait(Duration time) {
  now_ += time;
  if (replica_->state().armed <= now_) Step(raft::TimerFired{});
}

void Machine::Expire() {
  Wait(kAge);
  if (world_->polls) return;
  for (size_t peer = 0; peer < world_->nodes(); ++peer) {
    if (replica_->role() != raft::RoleKind::kProspective || CallTo(peer) == nullptr) continue;
    const raft::ResponseHeader header{raft::RaftError::kNone, replica_->election().epoch, {}};
    Take(peer, raft::VoteResponse{header, true});
  }
}

void Machine::Append() { Step(raft::AppendRequested{kToken, 1, std::nullopt}); }

void Machine::ChangeVoters(Nodes voters) { Step(raft::VoterChangeRequested{SetOf(voters)}); }

void Machine::Sync() {
  do {
    must_sync_ = false;
    synced_ = log_.size();
    for (const PendingWrite& write : std::exchange(pending_, {})) {
      if (write.fetch.has_value()) ReleaseFetch(*write.fetch);
    }
    const raft::Event durable = raft::WriteDurable{write_};
    Run(&durable);
  } while (must_sync_);
}

void Machine::SyncNext() {
  if (pending_.size() <= 1) return Sync();
  const PendingWrite write = std::move(pending_.front());
  pending_.erase(pending_.begin());
  synced_ = write.log_end;
  if (write.fetch.has_value()) ReleaseFetch(*write.fetch);
  Step(raft::WriteDurable{write.number});
}

void Machine::Crash() {
  log_.resize(synced_);
  if (world_->late > 0) life_ = Incarnation(life_.value() + 1);
  Start(ElectionState(replica_->election()));
}

void Machine::BuryAndReturn() {
  log_.clear();
  synced_ = 0;
  founder_ = false;
  Start(replica_->ElectionWithPromise());
}

}  // namespace quorum::explorer
