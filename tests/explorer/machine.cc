#include "tests/explorer/machine.h"

#include <algorithm>
#include <chrono>
#include <type_traits>
#include <utility>

#include "service/base/check.h"
#include "service/base/cluster/voter_set.h"
#include "service/base/overloaded.h"
#include "service/raft/config.h"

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
  for (std::optional<raft::Send>& call : calls_) {
    if (call.has_value() && !Awaits(*call)) call.reset();
  }
  if (replica_->role() == raft::RoleKind::kLeader) OfferAnnouncements();
  return effects;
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
    const auto& payload = std::get<raft::FetchResponded>(*event).response.payload;
    for (size_t index = 0; index < fetched->count; ++index) {
      const raft::BatchSummary& batch = std::get<raft::FetchedBatches>(payload).batches[index];
      AddBatch(batch.epoch, batch.next_offset() - batch.base_offset,
               batch.voters.has_value() ? NodesOf(*batch.voters) : 0);
    }
    must_sync_ = true;
  } else if (const auto* cut = std::get_if<raft::TruncateTo>(&effect)) {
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
  if (fetch != nullptr || std::holds_alternative<raft::VoteRequest>(send.message)) {
    CHECK(send.gate == raft::Gate::kLog) << "a request that names the log end waits for the sync";
  }
  if (fetch == nullptr) {
    calls_[NodeOf(send.to)] = send;
    return;
  }
  // The leader answers at once. A parked Fetch is equal to one whose empty answer is lost, and that
  // arrives again when there are records.
  fetch->may_wait = false;
  fetch->known_high_watermark = raft::KnownHighWatermark::kNotAsked;
  fetch->high_watermark = Offset(0);
  fetch->replica_incarnation = life_;
  for (size_t peer = 0; peer < world_->nodes(); ++peer) {
    if (peer != node_) calls_[peer] = send;
  }
}

bool Machine::Awaits(const raft::Send& send) const {
  const raft::State& state = replica_->state();
  if (send.incarnation != state.incarnation) return false;
  return std::visit(
      Overloaded{
          [&](const raft::Unattached&) { return state.fetch.outstanding == send.number; },
          [&](const raft::Follower&) { return state.fetch.outstanding == send.number; },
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
    const raft::Event durable = raft::WriteDurable{write_};
    Run(&durable);
  } while (must_sync_);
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
