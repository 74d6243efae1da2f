#include "service/shard/peers/leader_session.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/plant.h"

namespace quorum::shard {
namespace {

FetchAnswer EndingAnswer(uint64_t session_id, uint64_t request_number, SessionError error) {
  FetchAnswer answer;
  answer.session = SessionAnswerPlace{session_id, 0, request_number, error};
  return answer;
}

}  // namespace

FetchAnswerEntry ErrorEntry(PartitionId partition, raft::RaftError error) {
  FetchAnswerEntry entry;
  entry.partition = partition;
  entry.header.error = error;
  entry.has_epoch = false;
  return entry;
}

LeaderSession::LeaderSession(PeerIdentity follower, uint64_t session_id, std::set<Lane> lanes,
                             size_t read_bytes_max, std::function<size_t()> other_read_slots)
    : follower_(follower),
      session_id_(session_id),
      lanes_(std::move(lanes)),
      read_bytes_max_(read_bytes_max),
      other_read_slots_(std::move(other_read_slots)) {}

LeaderSession::Admission LeaderSession::Admit(const SessionRequestPlace& place) const {
  // Nobody can have received an answer that was not sent.
  if (place.newest_answer_seen > last_answer_) return Admission::kRefuse;
  if (place.request_number == executed_request_ + 1) return Admission::kExecute;
  const uint64_t ahead_max = RequestsOutMax(credit_.last_more() > 0);
  const bool early = place.request_number > executed_request_ &&
                     place.request_number - executed_request_ <= ahead_max;
  return early && held_.count(place.request_number) == 0 ? Admission::kHold : Admission::kRefuse;
}

void LeaderSession::Hold(FetchBatch batch, PeerReply reply, MonoTime deadline) {
  const SessionRequestPlace place = *batch.session;
  if (Planted(Plant::kPollOvertakesWithdrawal)) {
    newest_answer_seen_ = std::max(newest_answer_seen_, place.newest_answer_seen);
  }
  CHECK_EQ(held_.count(place.request_number), 0u);
  held_.emplace(place.request_number, Held{std::move(batch), std::move(reply), deadline});
}

bool LeaderSession::HasGap(MonoTime now) const {
  return std::any_of(held_.begin(), held_.end(),
                     [now](const auto& held) { return now >= held.second.deadline; });
}

MonoTime LeaderSession::deadline() const {
  MonoTime first = parked_.has_value() ? parked_->deadline : kNever;
  for (const auto& [number, held] : held_) first = std::min(first, held.deadline);
  return first;
}

std::optional<std::pair<FetchBatch, PeerReply>> LeaderSession::TakeHeld() {
  auto next = held_.extract(executed_request_ + 1);
  if (next.empty()) return std::nullopt;
  return std::make_pair(std::move(next.mapped().batch), std::move(next.mapped().reply));
}

std::optional<LeaderSession::Released> LeaderSession::Execute(const FetchBatch& batch,
                                                              PeerReply reply, MonoTime now,
                                                              MonoTime deadline,
                                                              const ReadCache& read_cache,
                                                              Duration grace) {
  CHECK_EQ(batch.session->request_number, executed_request_ + 1);
  std::optional<Released> released;
  if (parked_.has_value()) released = AnswerParked(GatherReady(read_cache), /*more=*/false);
  if (executed_request_ == 0) {
    opened_at_ = now;
    accepts_compressed_ = batch.accepts_compressed;
  }
  executed_request_ = batch.session->request_number;
  executed_at_ = now;
  newest_answer_seen_ = std::max(newest_answer_seen_, batch.session->newest_answer_seen);
  disk_room_ = batch.session->disk_room;
  wall_time_ms_ = batch.session->wall_time_ms;
  if (disk_room_ < DiskRoom::kNone) bytes_without_room_ = 0;
  max_bytes_ = batch.max_bytes;
  piece_bytes_ = batch.session->piece_bytes;
  credit_.OnRequest(newest_answer_seen_,
                    batch.session->standing ? std::min(max_bytes_, LinkBytesMax()) : 0);
  parked_ = Parked{executed_request_, deadline, std::move(reply), grace};
  return released;
}

std::optional<raft::Token> LeaderSession::Await(PartitionId partition, Epoch epoch,
                                                raft::Token token) {
  std::optional<raft::Token> before = Remove(partition);
  entries_.insert_or_assign(partition, Entry{epoch, token, true, false});
  return before;
}

void LeaderSession::LetStand(const FetchEntry& fetch) {
  entries_.at(fetch.partition).position = Position{{fetch.fetch_offset, fetch.last_fetched_epoch},
                                                   fetch.high_watermark,
                                                   fetch.known_high_watermark,
                                                   fetch.watermark_may_wait};
}

bool LeaderSession::Continue(const FetchEntry& fetch) {
  if (FindClaim(fetch.partition, fetch.current_leader_epoch) == nullptr) return false;
  Entry& entry = entries_.at(fetch.partition);
  if (!entry.position.has_value() || !entry.position->sent_ahead) return false;
  const bool changed = entry.position->watermark_may_wait != fetch.watermark_may_wait;
  entry.position->watermark_may_wait = fetch.watermark_may_wait;
  const bool served = ready_.count(fetch.partition) > 0 || from_disk_.count(fetch.partition) > 0;
  if (!served && (changed || !entry.waiting)) to_park_.insert(fetch.partition);
  return true;
}

std::vector<FetchEntry> LeaderSession::TakeStanding() {
  std::vector<FetchEntry> standing;
  for (const PartitionId& partition : std::exchange(to_park_, {})) {
    const Entry& entry = entries_.at(partition);
    const Position& sent = entry.position.value();
    standing.push_back(FetchEntry{partition, /*withdraw=*/false, entry.epoch, sent.end.offset,
                                  sent.end.epoch, sent.known_high_watermark, sent.high_watermark,
                                  sent.watermark_may_wait});
  }
  return standing;
}

std::optional<raft::Token> LeaderSession::AwaitAgain(PartitionId partition, raft::Token token) {
  Entry& entry = entries_.at(partition);
  const raft::Token before = std::exchange(entry.token, token);
  unsynced_.erase(partition);
  if (!std::exchange(entry.waiting, true)) return std::nullopt;
  return before;
}

void LeaderSession::NoteSent(FetchAnswerEntry* sent, const std::optional<OffsetAndEpoch>& end) {
  std::optional<Position>& position = entries_.at(sent->partition).position;
  if (!position.has_value()) return;
  const bool follows = sent->header.error == raft::RaftError::kNone &&
                       !sent->diverging.has_value() && !sent->snapshot.has_value();
  if (!follows || (!credit_.granted() && !position->sent_ahead)) return position.reset();
  const OffsetAndEpoch from = std::exchange(position->end, end.value_or(position->end));
  sent->span = raft::FetchSpan{from, position->end.offset};
  position->sent_ahead = true;
  if (sent->high_watermark.has_value() &&
      position->known_high_watermark != raft::KnownHighWatermark::kNotAsked) {
    position->known_high_watermark = raft::KnownHighWatermark::kKnown;
    position->high_watermark = *sent->high_watermark;
  }
  if (credit_.granted()) to_park_.insert(sent->partition);
}

std::optional<raft::Token> LeaderSession::Remove(PartitionId partition) {
  to_park_.erase(partition);
  ready_.erase(partition);
  from_disk_.erase(partition);
  unsynced_.erase(partition);
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return std::nullopt;
  const Entry entry = found->second;
  entries_.erase(found);
  if (!entry.waiting) return std::nullopt;
  return entry.token;
}

bool LeaderSession::Awaits(PartitionId partition, raft::Token token) const {
  const auto found = entries_.find(partition);
  return found != entries_.end() && found->second.waiting && found->second.token == token;
}

void LeaderSession::NoteUnsynced(PartitionId partition, raft::Token token) {
  if (Awaits(partition, token)) unsynced_.insert(partition);
}

void LeaderSession::Answer(PartitionId partition, raft::Token token, Ready ready) {
  if (!Awaits(partition, token)) return;
  unsynced_.erase(partition);
  to_park_.erase(partition);
  Entry& entry = entries_.at(partition);
  entry.waiting = false;
  // An error ends the claim. The follower names the partition again when it retries.
  if (ready.entry.header.error != raft::RaftError::kNone) entry.withdrawn = true;
  if (const auto read = from_disk_.find(partition); read != from_disk_.end()) {
    read->second = 0;
    for (const RecordBatch& batch : ready.entry.batches) read->second += batch.size();
  }
  ready_.insert_or_assign(partition, std::move(ready));
}

void LeaderSession::Withdraw(PartitionId partition) {
  const auto found = entries_.find(partition);
  if (found == entries_.end() || found->second.withdrawn) return;
  Entry& entry = found->second;
  entry.withdrawn = true;
  entry.position.reset();
  const bool unparked = to_park_.erase(partition) > 0 && !entry.waiting;
  if (unparked || ready_.count(partition) > 0) {
    // The ready answer belongs to the earlier role, and no other answer will follow it. So this
    // error must be a final one: the follower then asks again.
    ready_[partition] =
        Ready{ErrorEntry(partition, raft::RaftError::kBrokerNotAvailable), std::nullopt};
    return;
  }
  if (!entry.waiting) return;
  ready_.insert_or_assign(
      partition, Ready{ErrorEntry(partition, raft::RaftError::kNotLeaderOrFollower), std::nullopt});
}

void LeaderSession::NoteTrim(PartitionId partition, Offset start) {
  const auto ready = ready_.find(partition);
  if (ready == ready_.end() || !ready->second.range.has_value()) return;
  if (ready->second.range->from < start) Withdraw(partition);
}

std::optional<LeaderSession::Released> LeaderSession::Flush(MonoTime now,
                                                            const ReadCache& read_cache) {
  if (!parked_.has_value()) return std::nullopt;
  Gathering gathered = GatherReady(read_cache);
  // A link that needs chunks has no room for the envelope of a second response to each request.
  bool more = credit_.Unused() > 0 && !gathered.piece.has_value();
  if (now >= parked_->deadline) {
    // The request stays open until its successor can be here, or records would wait a round trip.
    more = more && parked_->grace > Duration::zero();
    parked_->deadline += std::exchange(parked_->grace, {});
  } else if (!hurried_ && gathered.entries.empty() && !gathered.piece.has_value()) {
    return std::nullopt;
  }
  return AnswerParked(std::move(gathered), more);
}

void LeaderSession::Hurry() {
  hurried_ = true;
  credit_.Revoke();
}

void LeaderSession::SolicitEcho(uint64_t answer) {
  if (newest_answer_seen_ <= answer && credit_.last_more() <= answer) hurried_ = true;
}

LeaderSession::Released LeaderSession::AnswerParked(Gathering gathered, bool more) {
  Released released;
  released.reply = more ? parked_->reply : std::move(parked_->reply);
  released.answer.entries = std::move(gathered.entries);
  released.answer.piece = std::move(gathered.piece);
  SessionAnswerPlace& place = released.answer.session.emplace(
      SessionAnswerPlace{session_id_, ++last_answer_, parked_->request_number});
  // A Fetch that is not parked yet may have news.
  place.incomplete =
      !ready_.empty() || !from_disk_.empty() || !unsynced_.empty() || gathered.unparked;
  place.more = more;
  credit_.OnResponse(released.answer, gathered.ahead_bytes);
  if (!more) parked_.reset();
  hurried_ = false;
  return released;
}

const LeaderSession::Entry* LeaderSession::FindClaim(PartitionId partition, Epoch epoch) const {
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return nullptr;
  const Entry& entry = found->second;
  return entry.withdrawn || entry.epoch != epoch ? nullptr : &entry;
}

std::optional<MonoTime> LeaderSession::LastSeen(PartitionId partition, Epoch epoch) const {
  if (FindClaim(partition, epoch) == nullptr) return std::nullopt;
  return executed_at_;
}

bool LeaderSession::HasFollowedSince(PartitionId partition, Epoch epoch, uint64_t answer) const {
  if (FindClaim(partition, epoch) == nullptr) return false;
  return newest_answer_seen_ > answer ||
         (Planted(Plant::kOpenRequestProvesARead) && credit_.last_more() > answer);
}

LeaderSession::Ending LeaderSession::End(SessionError error) {
  Ending ending;
  if (std::optional<Parked> parked = std::exchange(parked_, {})) {
    ending.answers.push_back(Released{std::move(parked->reply),
                                      EndingAnswer(session_id_, parked->request_number, error)});
  }
  for (auto& [number, held] : std::exchange(held_, {})) {
    ending.answers.push_back(
        Released{std::move(held.reply), EndingAnswer(session_id_, number, error)});
  }
  for (const auto& [partition, entry] : entries_) {
    if (entry.waiting) ending.cancelled.emplace_back(partition, entry.token);
  }
  entries_.clear();
  to_park_.clear();
  ready_.clear();
  uncached_.clear();
  from_disk_.clear();
  unsynced_.clear();
  return ending;
}

}  // namespace quorum::shard
