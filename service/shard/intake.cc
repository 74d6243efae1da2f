// Handles the items of the mailbox: requests of peers, calls of this node's other layers, and
// completions. Each request is checked as a whole once. Then each of its entries is stepped as if
// it had come alone.

#include <map>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/generation.h"
#include "base/overloaded.h"
#include "service/raft/on_hand_over.h"
#include "service/shard/peers/fetch_entries.h"
#include "service/shard/peers/stranded_replicas.h"
#include "service/shard/router.h"
#include "service/shard/state/caller.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {
namespace {

bool IsKnownSender(const PeerIdentity& identity) {
  return identity.key.id >= NodeId(1) && !identity.key.directory.IsZero();
}

std::optional<EnvelopeError> CheckEnvelope(const ShardConfig& config, const LaneRequest& request) {
  const bool anonymous = CallerOf(request) == Caller::kClient;
  const Envelope& envelope = request.envelope;
  // Peers must name the cluster. An anonymous reader may leave it out.
  if (envelope.cluster_id != config.cluster_id && !(anonymous && envelope.cluster_id.empty())) {
    return EnvelopeError::kInconsistentClusterId;
  }
  if (envelope.lane.value() >= config.lane_count) return EnvelopeError::kInvalidRequest;
  if (IsReplica(FetcherOf(request)) && !IsKnownSender(envelope.from)) {
    return EnvelopeError::kInvalidRequest;
  }
  return std::nullopt;
}

raft::Event MakeEvent(const Envelope& envelope, const VoteEntry& entry, raft::Token token) {
  return raft::VoteRequested{token, raft::VoteRequest{envelope.from.key, envelope.to.key,
                                                      entry.epoch, entry.log_end, entry.pre_vote}};
}

raft::Event MakeEvent(const Envelope& envelope, const BeginEntry& entry, raft::Token token) {
  return raft::BeginQuorumEpochRequested{
      token, raft::BeginQuorumEpochRequest{envelope.from.key, envelope.to.key, entry.epoch}};
}

raft::Event MakeEvent(const Envelope& envelope, const EndEntry& entry, raft::Token token) {
  return raft::EndQuorumEpochRequested{
      token, raft::EndQuorumEpochRequest{envelope.from.key, envelope.to.key, entry.epoch,
                                         entry.preferred_successors}};
}

PeerAnswers::Candidacy CandidacyOf(const Envelope& envelope, const VoteEntry& entry) {
  if (entry.pre_vote) return std::nullopt;
  return std::make_pair(envelope.from.key, entry.epoch);
}

PeerAnswers::Candidacy CandidacyOf(const Envelope&, const BeginEntry&) { return std::nullopt; }

PeerAnswers::Candidacy CandidacyOf(const Envelope&, const EndEntry&) { return std::nullopt; }

}  // namespace

bool Router::Post(Caller caller, MailboxItem item) {
  return (caller == Caller::kClient ? clients_ : mailbox_).Post(std::move(item));
}

void Router::OnItem(MailboxItem item) {
  std::visit(
      Overloaded{
          [&](PeerItem& peer) { OnPeerRequest(std::move(peer)); },
          [&](ShardCall& call) { OnCall(std::move(call)); },
          [&](PostedAppend& posted) { appends_.OnCall(std::move(posted.call), posted.at, steps_); },
          [&](Completion& completion) { completion(steps_); },
      },
      item);
  RunSteps();
}

void Router::OnPeerRequest(PeerItem item) {
  if (context_.seams.silence != nullptr) {
    context_.seams.silence->Hear(item.request.envelope.from.key, context_.now);
  }
  const bool behind = writer_.IsBehind(CallerOf(item.request));
  if (behind) context_.seams.observer.OnRefusal(raft::RaftError::kThrottled);
  const std::optional<EnvelopeError> error =
      behind ? EnvelopeError::kThrottled : CheckEnvelope(context_.config, item.request);
  if (error.has_value()) {
    item.reply(Respond(context_, RefusedRequest{*error}));
    return;
  }
  witnesses_.OnHeard(item.request.envelope.from.key);
  if (RefuseStart(item)) return;
  if (std::holds_alternative<VoteBatch>(item.request.body) && !witnesses_.AllowVotes()) {
    item.reply(Respond(context_, RefusedRequest{EnvelopeError::kAwaitsVoters}));
    return;
  }
  const Envelope& envelope = item.request.envelope;
  std::visit(
      Overloaded{
          [&](auto& batch) { OnBatch(envelope, batch, std::move(item.reply)); },
          [&](FetchBatch& batch) { OnFetch(envelope, std::move(batch), std::move(item.reply)); },
          [&](SnapshotBatch& batch) { pieces_.OnRequest(batch, std::move(item.reply)); },
          // Always answered, or nodes that start together would wait for each other.
          [&](StartQuestion&) { answers_.Close(answers_.Open(std::move(item.reply), 0)); },
      },
      item.request.body);
}

// Refuses the request if it comes from a process start that does not count here (incarnations.h).
// Returns false if it counts.
bool Router::RefuseStart(const PeerItem& item) {
  const FetchBatch* fetch = std::get_if<FetchBatch>(&item.request.body);
  if (!IsReplica(FetcherOf(item.request))) return false;
  const bool in_session = fetch != nullptr && fetch->session.has_value();
  // Fetches refuses a session whose follower does not name its start.
  if (in_session && !item.request.envelope.from.incarnation.has_value()) return false;
  switch (JudgeStart(context_, item.request.envelope.from)) {
    case KnownStarts::Verdict::kCounts:
      return false;
    case KnownStarts::Verdict::kNotIntroduced:
      // The follower introduces itself when it opens the next session.
      if (in_session) {
        fetches_.RefuseSession(*fetch->session, item.reply, SessionError::kSessionIdNotFound);
      } else {
        item.reply(Respond(context_, RefusedRequest{EnvelopeError::kInvalidRequest}));
      }
      return true;
    case KnownStarts::Verdict::kFenced:
      // A refused question stops the asker from voting, so it needs proof. Otherwise one outdated
      // node could keep a sound majority from electing, and would never learn better.
      if (std::holds_alternative<StartQuestion>(item.request.body) &&
          IsTooLongAgo(context_, item.request.envelope.from)) {
        item.reply(Respond(context_, RefusedRequest{EnvelopeError::kCannotJudgeStart}));
      } else {
        // The proof may be only in memory. After a crash this node would count the start, and so
        // lift its own refusal.
        const DirectoryId& directory = item.request.envelope.from.key.directory;
        if (context_.seams.starts.IsUnwritten(directory)) writer_.StoreStarts();
        item.reply(Respond(context_, RefusedRequest{EnvelopeError::kFencedStart}));
      }
      return true;
  }
  return false;
}

template <typename Batch>
void Router::OnBatch(const Envelope& envelope, const Batch& batch, PeerReply reply) {
  std::map<PartitionId, int> named;
  for (const auto& entry : batch.entries) ++named[entry.partition];
  const uint64_t request = answers_.Open(std::move(reply), batch.entries.size());
  for (const auto& entry : batch.entries) {
    const PartitionId id = entry.partition;
    // The entries of a partition that is named twice contradict each other, so neither is executed.
    if (named[id] > 1 || LaneOf(id, context_.config.lane_count) != envelope.lane) {
      context_.seams.observer.OnRefusal(raft::RaftError::kInvalidRequest);
      answers_.Refuse(request, id, raft::RaftError::kInvalidRequest);
      continue;
    }
    HostedReplica* hosted = replicas_.Find(id);
    if (hosted == nullptr) {
      answers_.Refuse(request, id, raft::RaftError::kUnknownTopicOrPartition);
      continue;
    }
    // A voter that has missed its removal sends pre-votes instead of Fetches, and may not know the
    // leader. Only the metadata log itself can tell it of that removal.
    if (std::is_same_v<Batch, VoteBatch> && id == kMetadataPartition &&
        envelope.to.key == context_.config.self &&
        !IsLaterGeneration(hosted->replica.election().epoch, entry.epoch)) {
      VouchForSender(context_, *hosted, envelope.from.key, entry.epoch, steps_);
      RunSteps();
    }
    const raft::Token token = answers_.Await(request, id, CandidacyOf(envelope, entry));
    Step(*hosted, MakeEvent(envelope, entry, token));
  }
  answers_.Close(request);
}

void Router::OnFetch(const Envelope& envelope, FetchBatch batch, PeerReply reply) {
  if (!batch.session.has_value()) {
    OnLooseFetch(envelope, batch, std::move(reply));
    return;
  }
  std::optional<Fetches::SessionRequest> request =
      fetches_.Admit(envelope, std::move(batch), std::move(reply), steps_);
  RunSteps();
  while (request.has_value()) {
    fetches_.Begin(&*request);
    for (const FetchEntry& entry : request->batch.entries) {
      const bool stepped = fetches_.ExecuteEntry(*request, entry, steps_);
      RunSteps();
      if (stepped) fetches_.WithdrawUnlessLed(*request, entry);
    }
    // The next request may have come too early, and is waiting for this one.
    request = fetches_.TakeHeld(*request);
  }
}

void Router::OnLooseFetch(const Envelope& envelope, const FetchBatch& batch, PeerReply reply) {
  const std::optional<uint64_t> fetch = fetches_.OpenLoose(batch, std::move(reply));
  if (!fetch.has_value()) return;
  const std::map<PartitionId, int> named = CountNames(batch);
  for (const FetchEntry& entry : batch.entries) {
    fetches_.ExecuteLooseEntry(*fetch, envelope, batch, entry, named, steps_);
    RunSteps();
  }
}

void Router::OnCall(ShardCall call) {
  std::visit(
      Overloaded{
          [&](AppendCall& c) { appends_.OnCall(std::move(c), context_.now, steps_); },
          [&](BindProducerCall& c) { appends_.OnCall(std::move(c), steps_); },
          [&](BindIfCall& c) { appends_.OnCall(std::move(c), steps_); },
          [&](WhoIsBoundCall& c) { appends_.OnCall(std::move(c)); },
          [&](ReadCall& c) { OnRead(std::move(c)); },
          [&](SubscribeCall& c) { reads_.OnCall(c); },
          [&](DescribeCall& c) { OnDescribe(std::move(c)); },
          [&](ResignCall& c) { OnResign(c); },
          [&](BirthCall& c) { OnBirth(std::move(c)); },
          [&](BuryCall& c) { OnBury(std::move(c)); },
          [&](CatalogPositionCall& c) { writer_.Add(storage::PutCatalogPosition{c.position}); },
          [&](DiscoveryCall& c) { OnDiscovery(std::move(c)); },
          [&](ShutdownCall& c) { OnShutdown(std::move(c)); },
          [&](ResignAllCall&) { OnResignAll(); },
          [&](DiskRoomCall& c) { OnDiskRoom(c); },
          [&](CutsCall& c) { soundness_.SetCuts(std::move(c.cuts)); },
          [&](ReadImageCall& c) { pieces_.OnCall(std::move(c)); },
          [&](TrimCall& c) { start_calls_.OnCall(std::move(c)); },
          [&](UploadCall& c) { start_calls_.OnCall(std::move(c)); },
          [&](ForgetCall& c) {
            if (replicas_.Find(c.partition) != nullptr) return;
            writer_.Add(storage::ForgetReplica{c.partition});
          },
          [&](PolicyCall& c) { OnPolicy(c); },
          [&](CompactCall& c) { OnCompact(c); },
          [&](PlanCall& c) { OnPlan(std::move(c)); },
          [&](CatalogViewCall& c) { OnCatalogView(c); },
          [&](RefillCall& c) { refills_.OnCall(c); },
          [&](RecoveryCall& c) {
            steps_.Add({c.partition, raft::RecoveryKnown{c.epoch}});
          },
      },
      call);
}

void Router::OnRead(ReadCall call) {
  const PartitionId id = call.partition;
  if (reads_.OnCall(std::move(call))) links_.HurryWatermark(*replicas_.Find(id));
}

void Router::OnResign(const ResignCall& call) {
  HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr) {
    call.done(raft::RaftError::kUnknownTopicOrPartition, LeaderHint{});
    return;
  }
  if (writer_.IsBehind(CallerOf(call.partition))) {
    context_.seams.observer.OnRefusal(raft::RaftError::kThrottled);
    call.done(raft::RaftError::kThrottled, LeaderHint{});
    return;
  }
  // A leader must learn first which peers the sessions have heard, because it may have no timer.
  if (Leads(hosted->replica)) Step(*hosted, timers_.Fired(*hosted));
  const LeaderHint hint = HintOf(hosted->replica);
  raft::RaftError error = raft::RaftError::kNone;
  // A leader that is handing over already is as good as gone, so the caller must ask the next one.
  if (!Leads(hosted->replica) || hosted->replica.hands_over()) {
    error = raft::RaftError::kNotLeaderOrFollower;
  } else if (call.preferred.has_value() &&
             (!raft::CanTransferTo(hosted->replica.state(), *call.preferred, context_.now) ||
              rooms_.IsFull(*hosted, *call.preferred))) {
    error = raft::RaftError::kBrokerNotAvailable;
  } else {
    Step(*hosted, raft::HandOverRequested{call.preferred});
  }
  writer_.AfterWrite(hosted->election_write,
                     [done = call.done, error, hint] { done(error, hint); });
}

void Router::OnResignAll() {
  for (auto& [id, hosted] : replicas_) {
    if (hosted.replica.role() != raft::RoleKind::kLeader) continue;
    // Nobody could succeed a sole voter, and its appends would end as unknown for nothing.
    if (hosted.replica.voters().Latest().size() == 1) continue;
    Step(hosted, raft::ResignRequested{hosted.replica.election().epoch, std::nullopt});
  }
}

void Router::OnDiskRoom(const DiskRoomCall& call) {
  const DiskRoom before = rooms_.own();
  rooms_.SetOwn(call.room, call.compact_early);
  if (before == DiskRoom::kPlenty && call.room == DiskRoom::kPlenty) return;
  links_.AskAll();
  reads_.CheckAll();
  if (call.room == DiskRoom::kPlenty) return;
  for (auto& [id, hosted] : replicas_) {
    if (!hosted.replica.is_ready_leader()) continue;
    const std::optional<ReplicaKey> successor = rooms_.FindSuccessor(hosted);
    if (!successor.has_value()) continue;
    Step(hosted, raft::HandOverRequested{successor, /*must_leave=*/true});
  }
}

}  // namespace quorum::shard
