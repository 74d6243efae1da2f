#include "service/shard/peers/peer_links.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <numeric>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "base/plant.h"
#include "service/raft/on_fetch.h"
#include "service/shard/peers/liveness.h"
#include "service/shard/peers/peer_responses.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {
namespace {

constexpr Duration kFarRoundTrip = std::chrono::milliseconds(5);

bool MayStand(const ShardConfig& config, Duration round_trip) {
  return config.standing_round_trip.has_value() && round_trip >= *config.standing_round_trip &&
         round_trip != Duration::max();
}

// Half of a session's requests last for a round trip, and the others cover a queue. A near link
// may have looked far at first, and must not stay slow for that.
Duration RequestSpacing(const ShardConfig& config, Duration round_trip) {
  if (!MayStand(config, round_trip)) return Duration::zero();
  return std::clamp<Duration>(round_trip / (RequestsOutMax(true) / 2), std::chrono::milliseconds(1),
                              std::chrono::milliseconds(10));
}

// Whether the leader of this replica says that a majority holds another log below a point.
bool IsOutvoted(const HostedReplica& hosted, const FollowerSession::Delivery& delivery) {
  const std::optional<raft::PointDigest>& theirs = delivery.answer->majority_digest;
  const ElectionState& election = hosted.replica.election();
  if (!theirs.has_value() || election.leader != delivery.correlation.peer ||
      election.epoch != delivery.answer->header.epoch) {
    return false;
  }
  const SharedPoint own = hosted.points().Find(theirs->point);
  return own != nullptr && own->summary.digest != theirs->digest;
}

FetchEntry MakeFetchEntry(const HostedReplica& hosted, const raft::FetchRequest& request,
                          bool has_readers) {
  FetchEntry entry;
  entry.partition = hosted.id;
  entry.current_leader_epoch = request.current_leader_epoch;
  entry.fetch_offset = request.fetch_offset;
  entry.last_fetched_epoch = request.last_fetched_epoch;
  entry.known_high_watermark = request.known_high_watermark;
  entry.high_watermark = request.high_watermark;
  entry.watermark_may_wait = !has_readers;
  entry.loading = request.loading;
  entry.refill = request.refill;
  entry.report = hosted.report;
  entry.continues = request.continues;
  return entry;
}

// The distance between lanes that have the same shard here and at the responder, or 0 if no lanes
// can share a session. Absent if the answer does not tell.
std::optional<uint32_t> SharedStride(const ShardConfig& config, const FetchAnswer& answer) {
  if (!answer.session.has_value() || answer.session->error != SessionError::kNone) return {};
  const uint64_t stride = std::lcm(uint64_t{config.shard_count}, answer.session->shard_count);
  return stride < config.lane_count ? static_cast<uint32_t>(stride) : 0;
}

}  // namespace

void PeerLinks::Send(const HostedReplica& hosted, const raft::Send& send, bool has_readers) {
  const raft::Correlation correlation{send.to, send.incarnation, send.number};
  std::visit(
      Overloaded{
          [&](const raft::FetchRequest& request) {
            // Its chain has ended behind the gate, and a plain Fetch may have left already.
            if (request.continues && !raft::IsOutstanding(hosted.replica.state(), correlation) &&
                !Planted(Plant::kAcknowledgementErasesFetch)) {
              return;
            }
            const auto peer = fetch_peers_.find(hosted.id);
            // The replica now follows another peer, so the session with the earlier one must
            // withdraw it.
            if (peer != fetch_peers_.end() && peer->second != send.to) Withdraw(hosted);
            fetch_peers_.insert_or_assign(hosted.id, send.to);
            sessions_.With(LinkKey{send.to, hosted.lane})
                .Name(MakeFetchEntry(hosted, request, has_readers), correlation);
          },
          [&](const auto& request) { outbox_.Add(hosted.id, hosted.lane, correlation, request); },
      },
      send.message);
}

void PeerLinks::Withdraw(const HostedReplica& hosted) {
  const auto peer = fetch_peers_.find(hosted.id);
  if (peer == fetch_peers_.end()) return;
  FollowerSession* session = sessions_.Find(LinkKey{peer->second, hosted.lane});
  fetch_peers_.erase(peer);
  if (session != nullptr) session->Withdraw(hosted.id);
}

void PeerLinks::HurryWatermark(const HostedReplica& hosted) {
  const auto peer = fetch_peers_.find(hosted.id);
  if (peer == fetch_peers_.end()) return;
  FollowerSession* session = sessions_.Find(LinkKey{peer->second, hosted.lane});
  if (session != nullptr) session->HurryWatermark(hosted.id);
}

void PeerLinks::Report(const HostedReplica& hosted) {
  const auto peer = fetch_peers_.find(hosted.id);
  if (peer == fetch_peers_.end()) return;
  FollowerSession* session = sessions_.Find(LinkKey{peer->second, hosted.lane});
  if (session != nullptr) session->Report(hosted.id, hosted.report);
}

void PeerLinks::AskAll() {
  for (auto& [link, session] : sessions_.all()) {
    if (session.open()) session.Ask();
  }
}

// The requests of idle sessions wait for seconds, so their timeouts would show a dead leader too
// late. So each leader that has been silent for fetch_max_wait is asked again. One session asks for
// all lanes, because an answer on one lane shows that the whole process is alive (liveness.h).
std::vector<PeerLinks::SilentLeader> PeerLinks::FindSilentLeaders() {
  if (context_.now < ask_leaders_at_) return {};
  const raft::Config& config = context_.config.raft;
  const Duration patience = config.fetch_max_wait + config.request_timeout;
  MonoTime next = kNever;
  std::optional<ReplicaKey> asked;
  std::vector<SilentLeader> silent;
  for (auto& [link, session] : sessions_.all()) {
    // Before the first answer, the requests have ordinary timeouts, which are enough.
    if (!session.open() || !session.leader_incarnation().has_value()) continue;
    const MonoTime heard = HeardAt(context_, link.peer, session);
    if (heard + patience <= context_.now) {
      silent.push_back(SilentLeader{link, heard});
      continue;
    }
    MonoTime due = heard + config.fetch_max_wait;
    if (due <= context_.now) {
      if (asked != link.peer && session.CanAsk()) {
        session.Ask();
        asked = link.peer;
      }
      due = context_.now + config.fetch_max_wait;
    }
    next = std::min(next, due);
  }
  ask_leaders_at_ = next == kNever ? kNever : RoundUp(next, config.timer_grid);
  return silent;
}

void PeerLinks::GiveUp(const SilentLeader& leader, Steps& steps) {
  FollowerSession* session = sessions_.Find(leader.link);
  if (session == nullptr) return;
  DeliverAll(session->GiveUp(), leader.heard, raft::PeerFailure::kUnknown, steps);
}

void PeerLinks::SendRequests(DiskRoom disk_room, bool may_vote) {
  for (PeerOutbox::Batch& batch : outbox_.Take()) SendBatch(std::move(batch), may_vote);
  FollowerSessions::Sessions& sessions = sessions_.all();
  send_at_ = kNever;
  for (auto link = sessions.begin(); link != sessions.end();) {
    FollowerSession& session = link->second;
    while (std::optional<FetchBatch> batch = session.NextRequest(context_.now)) {
      SendFetch(link->first, session, *std::move(batch), disk_room);
    }
    const MonoTime due = session.NextRequestTime();
    if (due > context_.now) send_at_ = std::min(send_at_, due);
    // The session is removed if this node follows nothing there any longer.
    link = session.idle() ? sessions.erase(link) : std::next(link);
  }
}

Envelope PeerLinks::MakeEnvelope(const ReplicaKey& to, Lane lane,
                                 std::optional<Incarnation> to_incarnation) const {
  // If this node does not know the start of the receiver, the receiver may not know the start of
  // this node either. So the message also names the earlier starts.
  return Envelope{context_.config.cluster_id, OwnIdentity(context_, !to_incarnation.has_value()),
                  PeerIdentity{to, to_incarnation}, lane};
}

// How many bytes of records may still wait for this node's disk. If none, a Fetch still brings one
// batch.
size_t PeerLinks::RoomForFetched() const {
  const size_t max = context_.config.fetched_unsynced_bytes_max;
  return max - std::min(writer_.fetched_unsynced(), max);
}

// Echoes do not wait for an fsync, so only this stops the flow to a hung disk.
bool PeerLinks::GrantsCredit(const ReplicaKey& leader) const {
  if (!MayStand(context_.config, context_.seams.windows.RoundTrip(leader))) return false;
  return (RoomForFetched() > 0 && !writer_.IsBusy()) || Planted(Plant::kCreditIgnoresDisk);
}

void PeerLinks::SendFetch(const LinkKey& link, FollowerSession& session, FetchBatch batch,
                          DiskRoom disk_room) {
  const raft::Config& config = context_.config.raft;
  const uint32_t stride = sessions_.StrideOf(link.peer);
  const uint32_t lanes = stride == 0 ? 1 : context_.config.lane_count / stride;
  const PeerWindows::Budget grant =
      context_.seams.windows.Ask(context_.config.WindowRules(), link.peer, link.lane,
                                 kPiecedBatchBytesMax, context_.now, lanes);
  // The answer to a request that names partitions proves for the first time that they are followed,
  // so it must not wait for long.
  const bool idle = batch.entries.empty() && !grant.backlogged;
  batch.max_wait = idle ? IdleFetchWait(config) : config.fetch_max_wait;
  ask_leaders_at_ =
      std::min(ask_leaders_at_, RoundUp(context_.now + config.fetch_max_wait, config.timer_grid));
  batch.session->standing = GrantsCredit(link.peer);
  const Duration grace = batch.session->standing ? config.fetch_max_wait : Duration::zero();
  const Duration timeout = batch.max_wait + grace + config.request_timeout;
  batch.max_bytes =
      std::min({grant.plain_bytes, context_.config.fetch_bytes_max, RoomForFetched()});
  batch.accepts_compressed = true;
  batch.session->piece_bytes = grant.bytes;
  batch.session->lane_stride = stride;
  batch.session->disk_room = disk_room;
  batch.session->wall_time_ms = context_.seams.clock.WallTimeMs();
  const auto sent = std::make_shared<SentFetch>(
      SentFetch{link, *batch.session, grant, idle, session.credit_used()});
  LaneRequest request{MakeEnvelope(link.peer, link.lane, session.leader_incarnation()),
                      std::move(batch)};
  context_.seams.transport.Send(
      std::move(request), timeout, [this, &mailbox = context_.mailbox, sent](PeerResult result) {
        PostCompletion(mailbox,
                       Completion([this, sent, result = std::move(result)](Steps& steps) mutable {
                         const PeerResult judged = Judge(sent->link.peer, std::move(result));
                         MeasureLink(sent.get(), judged);
                         OnFetchResult(*sent, judged, steps);
                       }));
      });
}

void PeerLinks::SendBatch(PeerOutbox::Batch batch, bool may_vote) {
  const bool stays = !may_vote && std::holds_alternative<VoteBatch>(batch.body);
  PeerDone done = OnShardThread(
      context_, [this, to = batch.to, kind = KindOf(batch.body),
                 correlations = std::move(batch.correlations)](PeerResult result, Steps& steps) {
        const std::optional<LaneResponse> response = Judge(to, std::move(result)).response;
        if (std::holds_alternative<VoteBatch>(kind) && response.has_value() &&
            response->wall_time_ms.has_value()) {
          vote_clocks_[to.id] = ClockReading{*response->wall_time_ms, context_.now};
        }
        AddResponses(kind, correlations, response, steps);
      });
  if (stays) return done(raft::PeerFailure::kUnknown);
  LaneRequest request{MakeEnvelope(batch.to, batch.lane, std::nullopt), std::move(batch.body)};
  context_.seams.transport.Send(std::move(request), context_.config.raft.request_timeout,
                                std::move(done));
}

// An answer counts only if it comes from the node that was asked, and from a start of that node
// that counts.
PeerResult PeerLinks::Judge(const ReplicaKey& asked, PeerResult result) const {
  result.response = TakeAnswer(context_, FromAsked(context_, asked, std::move(result.response)));
  if (result.response.has_value() && context_.seams.silence != nullptr) {
    context_.seams.silence->Hear(asked, context_.now);
  }
  return result;
}

// The result tells how much the link carries, even if its session has ended.
void PeerLinks::MeasureLink(SentFetch* sent, const PeerResult& result) {
  auto arrival = ArrivalOf(result.response, std::exchange(sent->may_wait, true));
  const FollowerSession* session = sessions_.Find(sent->link);
  if (arrival.has_value() && session != nullptr && session->credit_used() > sent->credit_used) {
    arrival->sent_ahead = session->credit_used() - sent->credit_used;
  }
  context_.seams.windows.End(context_.config.WindowRules(), sent->grant, arrival, context_.now);
}

void PeerLinks::OnFetchResult(const SentFetch& sent, const PeerResult& result, Steps& steps) {
  FollowerSession* session = sessions_.Find(sent.link);
  if (session == nullptr) return;
  const MonoTime heard = HeardAt(context_, sent.link.peer, *session);
  const ShardConfig& config = context_.config;
  const Duration round_trip = context_.seams.windows.RoundTrip(sent.link.peer);
  session->SetSpacing(RequestSpacing(config, round_trip));
  std::optional<uint32_t> stride;
  if (result.response.has_value()) {
    const PeerIdentity& responder = result.response->responder;
    if (responder.incarnation.has_value()) {
      context_.seams.pulse.Hear(responder.key, *responder.incarnation, context_.now);
    }
    if (const auto* answer = std::get_if<FetchAnswer>(&result.response->body)) {
      for (const FetchAnswerEntry& entry : answer->entries) timers_.Wake(entry.partition, heard);
      stride = SharedStride(config, *answer);
    }
  }
  DeliverAll(session->OnAnswer(sent.place, result.response, context_.now), heard, result.failure,
             steps);
  const ReplicaKey& peer = sent.link.peer;
  if (!stride.has_value() || *stride == sessions_.StrideOf(peer)) return;
  // After a large response, all partitions of a session wait one round trip for its echo. So on a
  // far link each lane keeps its own session.
  if (round_trip >= kFarRoundTrip) *stride = 0;
  if (*stride == sessions_.StrideOf(peer)) return;
  // Pending Fetches move instead of failing, because their backoff would delay a failover.
  for (const PartitionId& moved : sessions_.Regroup(peer, *stride)) timers_.Wake(moved, heard);
}

void PeerLinks::DeliverAll(const std::vector<FollowerSession::Delivery>& deliveries, MonoTime heard,
                           raft::PeerFailure failure, Steps& steps) {
  for (const FollowerSession::Delivery& delivery : deliveries) {
    const HostedReplica* hosted = replicas_.Find(delivery.partition);
    if (hosted == nullptr) continue;
    // The session may have ended. Then it can no longer tell when the leader was heard.
    timers_.Wake(delivery.partition, heard);
    Deliver(*hosted, delivery, failure, steps);
  }
}

// `failure` says why there is no answer if there is none.
void PeerLinks::Deliver(const HostedReplica& hosted, const FollowerSession::Delivery& delivery,
                        raft::PeerFailure failure, Steps& steps) {
  if (!delivery.answer.has_value()) {
    steps.Add({hosted.id, raft::PeerFailed{delivery.correlation, failure}});
    return;
  }
  if (IsOutvoted(hosted, delivery)) {
    const Offset point = delivery.answer->majority_digest->point;
    steps.NoteDamage(
        hosted.id, "a majority holds another log",
        absl::DataLossError(absl::StrCat("the digests differ at offset ", point.value())));
    return;
  }
  std::optional<Offset> border;
  if (delivery.answer->diverging.has_value()) {
    const raft::LogShape& log = hosted.replica.log();
    const Offset cut = raft::TruncationPoint(hosted.replica.state(), *delivery.answer->diverging);
    const bool inner = cut > log.start() && cut < log.end();
    const std::optional<bool> cached = cache_.HasBorder(hosted.id, cut);
    if (inner && !cached.has_value()) {
      AskForBorder(hosted, cut, delivery);
      return;
    }
    // The cache may have forgotten this when the replica is stepped, because the records of other
    // partitions in the same answer come before.
    if (cached == true) border = cut;
  }
  StepAnswer(delivery, border, steps);
}

void PeerLinks::StepAnswer(const FollowerSession::Delivery& delivery, std::optional<Offset> border,
                           Steps& steps) {
  if (delivery.answer->damaged) {
    context_.seams.observer.OnDamagedFetch(delivery.partition, delivery.correlation.peer);
  }
  steps.Add({delivery.partition,
             raft::FetchResponded{delivery.correlation, MakeFetchResponse(*delivery.answer)},
             {},
             delivery.answer->batches,
             border,
             delivery.answered_after});
}

// A log is truncated only between batches. The disk stores whole batches, so a batch that was cut
// in the middle would be complete again after a restart. If the cache cannot tell whether a batch
// ends at `cut`, the disk is asked before the replica gets the answer. Meanwhile the replica waits
// for its Fetch, so its log does not change.
void PeerLinks::AskForBorder(const HostedReplica& hosted, Offset cut,
                             const FollowerSession::Delivery& delivery) {
  const storage::ReadRequest request{hosted.id, cut + -1, cut, 0};
  ReadLog(context_, request,
          [this, delivery, cut, life = hosted.life](const storage::ReadResult& read, Steps& steps) {
            const HostedReplica* asked = replicas_.Find(delivery.partition);
            if (asked == nullptr || asked->life != life) return;
            steps.NoteRead(delivery.partition, cut + -1, read.status());
            if (!read.ok()) {
              steps.Add({delivery.partition, raft::PeerFailed{delivery.correlation}});
              return;
            }
            const bool border = !read->empty() && read->back().next_offset() == cut;
            StepAnswer(delivery, border ? std::optional<Offset>(cut) : std::nullopt, steps);
          });
}

}  // namespace quorum::shard
