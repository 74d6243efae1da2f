#include "service/shard/peers/follower_session.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/log/record_check.h"
#include "base/plant.h"
#include "service/shard/peers/send_credit.h"

namespace quorum::shard {
namespace {

bool IsWithdrawal(const FetchAnswerEntry& answered) {
  return !answered.has_epoch && answered.header.error == raft::RaftError::kNotLeaderOrFollower;
}

// Gives the entry the batch that has come in pieces. Without it, the replica asks again.
void JoinPieces(absl::string_view pieces, FetchAnswerEntry* answered) {
  if (answered->header.error != raft::RaftError::kNone || !answered->batches.empty() ||
      answered->diverging.has_value() || answered->snapshot.has_value()) {
    return;
  }
  absl::StatusOr<RecordBatch> batch = RecordBatch::Parse(answered->partition, pieces);
  answered->damaged = !batch.ok() || !IsReadable(*batch);
  if (!answered->damaged) answered->batches.push_back(*std::move(batch));
}

}  // namespace

FollowerSession::FollowerSession(uint64_t* next_session_id, uint32_t lane_count, size_t entries_max,
                                 Duration linger)
    : next_session_id_(next_session_id),
      lane_count_(lane_count),
      entries_max_(entries_max),
      linger_(linger) {}

void FollowerSession::Name(const FetchEntry& position, const raft::Correlation& correlation) {
  Entry& entry = entries_[position.partition];
  if (position.continues && entry.correlation.incarnation == correlation.incarnation &&
      entry.correlation.number > correlation.number) {
    QUORUM_BUG("an acknowledgement of " << position.partition << " replaces a newer Fetch");
  }
  if (!position.continues || !entry.standing) entry = Entry();
  entry.correlation = correlation;
  entry.position = position;
  entry.waiting = entry.vouched = true;
  entry.named_in = 0;
  to_name_.insert(position.partition);
}

void FollowerSession::Withdraw(PartitionId partition) {
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return;
  to_name_.erase(partition);
  entries_.erase(found);
  // Even if this entry was never sent, it may have replaced one that was. Only a session that is
  // not open has made no claim.
  if (session_id_ != 0) to_withdraw_.insert(partition);
}

void FollowerSession::HurryWatermark(PartitionId partition) {
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  // If the leader has withdrawn the partition, its answer comes soon anyway.
  if (!entry.waiting || !entry.vouched || !entry.position.watermark_may_wait) return;
  // The leader would begin again with the first piece.
  if (!entry.pieces.empty()) return;
  entry.position.watermark_may_wait = false;
  to_name_.insert(partition);
}

void FollowerSession::Report(PartitionId partition, const raft::ReplicaReport& report) {
  const auto found = entries_.find(partition);
  // Otherwise the replica sends a new Fetch soon, which has the report.
  if (found == entries_.end() || !found->second.waiting || !found->second.vouched) return;
  if (!found->second.pieces.empty()) return;
  found->second.position.report = report;
  to_name_.insert(partition);
}

std::vector<std::pair<FetchEntry, raft::Correlation>> FollowerSession::Pending() const {
  std::vector<std::pair<FetchEntry, raft::Correlation>> pending;
  for (const auto& [partition, entry] : entries_) {
    if (entry.waiting) pending.emplace_back(entry.position, entry.correlation);
  }
  return pending;
}

MonoTime FollowerSession::NextRequestTime() const {
  if (in_flight_ >= RequestsOutMax(has_stood_)) return kNever;
  const MonoTime earliest = has_stood_ ? requested_at_ + spacing_ : MonoTime::min();
  if (!to_name_.empty() || !to_withdraw_.empty() || asks_) return earliest;
  // The leader can answer only an open request. So one is sent while any Fetch still waits.
  const auto waits = [](const auto& entry) { return entry.second.waiting; };
  const bool due = (owes_echo_ && !entries_.empty()) ||
                   (in_flight_ == 0 && std::any_of(entries_.begin(), entries_.end(), waits));
  return due ? std::max(earliest, lingers_until_) : kNever;
}

std::optional<FetchBatch> FollowerSession::NextRequest(MonoTime now) {
  if (now < NextRequestTime()) return std::nullopt;
  if (session_id_ == 0) {
    if (to_name_.empty()) return std::nullopt;
    session_id_ = (*next_session_id_)++;
  }
  FetchBatch batch;
  batch.session = SessionRequestPlace{session_id_, ++last_request_, last_answer_, lane_count_};
  while (!to_name_.empty() && batch.entries.size() < entries_max_) {
    Entry& entry = entries_.at(*to_name_.begin());
    // If the partition is only named again at its old position (HurryWatermark), the answer to the
    // first naming counts too.
    if (entry.named_in == 0) entry.named_in = last_request_;
    entry.position.continues = entry.started_in != 0;
    if (entry.started_in == 0 || Planted(Plant::kOldEntryLooksFresh)) entry.answered_after = now;
    if (entry.started_in == 0) entry.started_in = last_request_;
    batch.entries.push_back(entry.position);
    // The new position replaces the old claim, so no withdrawal is needed.
    to_withdraw_.erase(*to_name_.begin());
    to_name_.erase(to_name_.begin());
  }
  // All withdrawals go into this request, even if it is full: each request that leaves one out
  // repeats a false claim.
  for (const PartitionId& partition : to_withdraw_) {
    FetchEntry withdrawal;
    withdrawal.partition = partition;
    withdrawal.withdraw = true;
    batch.entries.push_back(withdrawal);
  }
  to_withdraw_.clear();
  requested_at_ = now;
  asks_ = false;
  owes_echo_ = false;
  lingers_until_ = MonoTime::min();
  ++in_flight_;
  sent_at_[last_request_] = now;
  return batch;
}

bool FollowerSession::TakesAnswer(const SessionRequestPlace& place, const LaneResponse& response,
                                  FetchAnswer* answer) const {
  const FetchAnswer* body = std::get_if<FetchAnswer>(&response.body);
  if (body == nullptr || !body->session.has_value()) return false;
  const SessionAnswerPlace& answered = *body->session;
  if (answered.error != SessionError::kNone || answered.session_id != session_id_) return false;
  // The request number decides which claims an answer confirms, so a wrong one must not be
  // believed.
  if (answered.request_number != place.request_number) return false;
  if (answered.more && !place.standing) return false;
  if (early_answers_.size() > SendCredit::kUnechoedMax + RequestsOutMax(true)) return false;
  if (answered.answer_number <= last_answer_ || early_answers_.count(answered.answer_number) > 0) {
    return false;
  }
  if (!response.responder.incarnation.has_value()) return false;
  if (leader_incarnation_.has_value() && *leader_incarnation_ != *response.responder.incarnation) {
    return false;
  }
  *answer = *body;
  return true;
}

std::vector<FollowerSession::Delivery> FollowerSession::OnAnswer(
    const SessionRequestPlace& place, const std::optional<LaneResponse>& response, MonoTime now) {
  // The session of this answer has ended.
  if (place.session_id != session_id_) return {};
  CHECK_GT(in_flight_, 0u);
  FetchAnswer answer;
  if (!response.has_value() || !TakesAnswer(place, *response, &answer)) return End();
  if (!answer.session->more) --in_flight_;
  leader_incarnation_ = response->responder.incarnation;
  const uint64_t number = answer.session->answer_number;
  early_answers_.emplace(number, std::move(answer));
  std::vector<Delivery> deliveries;
  while (!early_answers_.empty() && early_answers_.begin()->first == last_answer_ + 1) {
    const FetchAnswer next = std::move(early_answers_.begin()->second);
    early_answers_.erase(early_answers_.begin());
    ++last_answer_;
    Deliver(next, now, &deliveries);
  }
  // If no request is outstanding, the missing answer will never come.
  if (in_flight_ == 0 && !early_answers_.empty()) {
    std::vector<Delivery> failures = End();
    deliveries.insert(deliveries.end(), failures.begin(), failures.end());
  }
  return deliveries;
}

void FollowerSession::Deliver(const FetchAnswer& answer, MonoTime now,
                              std::vector<Delivery>* deliveries) {
  const uint64_t request_number =
      Planted(Plant::kOldResponseServesNewFetch) ? last_request_ : answer.session->request_number;
  answered_request_ = std::max(answered_request_, request_number);
  answered_at_ = now;
  if (answer.piece.has_value()) AddPiece(*answer.piece, request_number);
  for (const FetchAnswerEntry& entry : answer.entries) {
    DeliverEntry(entry, request_number, deliveries);
    // Later records must not delay an echo again, because a read may wait for it.
    if (!entry.batches.empty() && !owes_echo_) lingers_until_ = now + linger_;
  }
  has_stood_ = has_stood_ || answer.session->more;
  if (has_stood_) {
    const size_t cost = CreditCost(answer, CarriedBytes(answer));
    credit_used_ += cost;
    owes_echo_ = owes_echo_ || cost > 0;
  }
  sent_at_.erase(sent_at_.begin(), sent_at_.lower_bound(answered_request_));
  const auto sent = sent_at_.find(request_number);
  if (sent == sent_at_.end() || answer.session->incomplete) return;
  complete_request_ = request_number;
  complete_at_ = sent->second;
}

FollowerSession::Entry* FollowerSession::FindAwaited(PartitionId partition,
                                                     uint64_t request_number) {
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return nullptr;
  Entry& entry = found->second;
  const bool started = entry.started_in != 0 && entry.started_in <= request_number;
  return started && (entry.waiting || entry.standing) ? &entry : nullptr;
}

void FollowerSession::AddPiece(const BatchPiece& piece, uint64_t request_number) {
  Entry* entry = FindAwaited(piece.partition, request_number);
  if (entry == nullptr) return;
  if (piece.position == 0) entry->pieces.clear();
  const bool fits = piece.position == entry->pieces.size() && piece.size <= kPiecedBatchBytesMax &&
                    piece.position + piece.bytes.size() <= piece.size;
  if (fits) entry->pieces += piece.bytes;
  entry->has_all_pieces = fits && entry->pieces.size() == piece.size;
}

void FollowerSession::DeliverEntry(const FetchAnswerEntry& answered, uint64_t request_number,
                                   std::vector<Delivery>* deliveries) {
  Entry* entry = FindAwaited(answered.partition, request_number);
  if (entry == nullptr) return;
  entry->vouched = false;
  const std::string pieces = std::exchange(entry->pieces, {});
  const bool complete = std::exchange(entry->has_all_pieces, false);
  if (IsWithdrawal(answered)) return;
  entry->waiting = false;
  entry->standing = answered.span.has_value();
  // This answer may truncate the log, so a repetition of the Fetch must not leave after it.
  if (!entry->standing) to_name_.erase(answered.partition);
  if (answered.has_epoch) {
    deliveries->push_back(Delivery{answered.partition, entry->correlation, answered,
                                   std::max(entry->answered_after, complete_at_)});
    if (complete) JoinPieces(pieces, &*deliveries->back().answer);
    // The leader parks the Fetch again only after it has sent this answer.
    const auto sent = sent_at_.find(request_number);
    if (sent != sent_at_.end()) entry->answered_after = sent->second;
  } else {
    deliveries->push_back(Delivery{answered.partition, entry->correlation, std::nullopt});
  }
}

std::vector<FollowerSession::Delivery> FollowerSession::End() {
  std::vector<Delivery> failures;
  for (const auto& [partition, entry] : entries_) {
    if (!entry.waiting) continue;
    failures.push_back(Delivery{partition, entry.correlation, std::nullopt});
  }
  entries_.clear();
  to_name_.clear();
  to_withdraw_.clear();
  early_answers_.clear();
  sent_at_.clear();
  complete_request_ = 0;
  session_id_ = 0;
  last_request_ = 0;
  last_answer_ = 0;
  answered_request_ = 0;
  in_flight_ = 0;
  asks_ = false;
  has_stood_ = false;
  owes_echo_ = false;
  leader_incarnation_.reset();
  return failures;
}

std::optional<MonoTime> FollowerSession::LastSeen(PartitionId partition,
                                                  uint64_t incarnation) const {
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return std::nullopt;
  const Entry& entry = found->second;
  if (!entry.waiting || !entry.vouched || entry.correlation.incarnation != incarnation) {
    return std::nullopt;
  }
  if (entry.named_in == 0 || entry.named_in > answered_request_) return std::nullopt;
  return answered_at_;
}

bool FollowerSession::HasFetch(PartitionId partition, uint64_t number) const {
  const auto found = entries_.find(partition);
  return found != entries_.end() && found->second.correlation.number == number;
}

std::optional<MonoTime> FollowerSession::ConfirmedAt(PartitionId partition,
                                                     uint64_t incarnation) const {
  if (!LastSeen(partition, incarnation).has_value()) return std::nullopt;
  const Entry& entry = entries_.at(partition);
  const bool asks = entry.position.known_high_watermark == raft::KnownHighWatermark::kKnown;
  if (!asks || entry.named_in > complete_request_) return std::nullopt;
  return complete_at_;
}

}  // namespace quorum::shard
