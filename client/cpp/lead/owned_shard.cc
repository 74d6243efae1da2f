#include "client/cpp/lead/owned_shard.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "client/cpp/calls/channel_pool.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/keys/key_messages.h"

namespace quorum::client {
namespace {

// Events wait for the function up to this size, plus one message. Its tail then rests, so that a
// busy function does not delay the tables of other shards.
constexpr size_t kShardBacklogMax = size_t{1} << 20;
constexpr size_t kShardEventBytes = 256;

Refused LostRefusal(const PartitionName& partition) {
  return {NotSentError(google::rpc::FAILED_PRECONDITION,
                       "this member has lost " + partition.ToString())};
}

// A replaced owner must not take the refusal for a conflict and decide again. So it gets the error
// of a fenced append.
Error AsFenced(Error error) {
  error.code = google::rpc::FAILED_PRECONDITION;
  error.reason = v1::ERROR_REASON_PRODUCER_FENCED;
  error.reason_name = "PRODUCER_FENCED";
  return error;
}

// A named producer appends nothing more after these outcomes (producer.h).
bool EndsProducer(const AppendOutcome& outcome) {
  const auto* refused = std::get_if<Refused>(&outcome);
  if (refused == nullptr) return std::holds_alternative<Unknown>(outcome);
  const Error& error = refused->error;
  return error.reason == v1::ERROR_REASON_PRODUCER_FENCED ||
         error.reason == v1::ERROR_REASON_UNKNOWN_PRODUCER ||
         error.reason == v1::ERROR_REASON_TOPIC_REPLACED ||
         (error.origin == Error::Origin::kNotSent &&
          error.code == google::rpc::FAILED_PRECONDITION);
}

}  // namespace

Duration AppendTimeOf(const LeadOptions& options) {
  const bool is_set = options.timeout != kLeadTimeoutDefault;
  return options.append_timeout.value_or(is_set ? options.timeout : kTimeMax);
}

OwnedShard::OwnedShard(Grant grant, std::optional<TableState> table, Producer& producer,
                       const std::atomic<MonoTime>& lease_end,
                       const std::shared_ptr<ClientCore>& client, MemberWaits& waits)
    : grant_(std::move(grant)),
      keeps_rows_(table.has_value()),
      producer_(producer),
      keys_(client, grant_.partition.topic, grant_.partition.index),
      lease_end_(lease_end),
      clock_(client->clock),
      waits_(waits),
      table_(std::move(table).value_or(TableState())) {}

void OwnedShard::Follow(const LeadOptions& options, OnDemand on_demand) {
  const auto note = [this](const std::string& key, const TableRow*) { changed_keys_.insert(key); };
  fold_.emplace(grant_.partition, TableFold::Options{options.table_bytes_max, note},
                std::move(table_));
  on_demand_ = std::move(on_demand);
  append_time_ = AppendTimeOf(options);
  on_retry_ = [this, on_retry = options.on_retry](const RetryNotice& notice) {
    waits_.NoteAppendRetry(notice.error.ToString(), clock_.Now());
    if (on_retry) on_retry(notice);
  };
}

bool OwnedShard::Offer(TailEvent event, size_t bytes) {
  MutexLock lock(&mutex_);
  events_.push_back(std::move(event));
  event_bytes_ += bytes + kShardEventBytes;
  changed_.NotifyAll();
  return event_bytes_ < kShardBacklogMax;
}

void OwnedShard::End(State state) {
  {
    MutexLock lock(&mutex_);
    state_ = std::max(state_, state);
    ended_at_ = std::min(ended_at_, clock_.Now());
    changed_.NotifyAll();
  }
  if (state == State::kLost) keys_.Abandon();
}

void OwnedShard::Fail(Error error) {
  if (state() == State::kOwned) {
    MutexLock lock(&mutex_);
    if (!failure_.has_value()) failure_ = std::move(error);
  }
  End(State::kLost);
}

void OwnedShard::DropTable() {
  table_ = TableState();
  fold_.reset();
}

MonoTime OwnedShard::ended_at() {
  MutexLock lock(&mutex_);
  return ended_at_;
}

std::optional<Error> OwnedShard::failure() {
  MutexLock lock(&mutex_);
  return failure_;
}

// After a pause of the process, this thread may run before the client's thread.
Shard::State OwnedShard::state() {
  if (clock_.Now() >= lease_end()) End(State::kLost);
  MutexLock lock(&mutex_);
  return state_;
}

bool OwnedShard::AwaitState(State least, Duration time_max) {
  const MonoTime until = DeadlineAfter(clock_.Now(), time_max);
  {
    MutexLock lock(&mutex_);
    while (state_ < least && clock_.Now() < until) {
      changed_.WaitFor(&mutex_, until - clock_.Now());
    }
  }
  return state() >= least;
}

AppendOutcome OwnedShard::Append(std::vector<v1::Record> records) {
  AppendSpec spec{grant_.partition, std::move(records)};
  if (state() == State::kLost) return LostRefusal(grant_.partition);
  const MonoTime until = DeadlineAfter(clock_.Now(), append_time_);
  waits_.Note(MemberWaits::Kind::kAppend, grant_.partition, "an append is not committed",
              clock_.Now());
  AppendOutcome outcome = producer_.AppendAndWait(spec);
  waits_.End(MemberWaits::Kind::kAppend, grant_.partition, clock_.Now());
  const auto* committed = std::get_if<Committed>(&outcome);
  if (committed != nullptr && fold_.has_value()) {
    const Offset end = committed->base_offset + static_cast<int64_t>(spec.records.size());
    // A function that does not see its own decision would make it again, so the shard ends instead.
    if (!AwaitTable(end, committed->leader_epoch, until)) End(State::kLost);
  } else if (committed != nullptr && keeps_rows_) {
    Apply(committed->base_offset, std::move(spec.records));
  }
  if (EndsProducer(outcome)) End(State::kLost);
  return outcome;
}

Result<std::vector<KeyEntry>> OwnedShard::Txn(KeyTxn txn) {
  if (!fold_.has_value()) {
    return NotSentError(google::rpc::INVALID_ARGUMENT,
                        "Shard::Txn and CompareAndSet need LeadOptions::tables and follow");
  }
  if (state() == State::kLost) return LostRefusal(grant_.partition).error;
  v1::TxnRequest request = EncodeTxn(txn);
  const ProducerIdentity& producer = grant_.producer;
  if (producer.topic_id.has_value()) request.set_topic_id(*producer.topic_id);
  v1::TxnRequest::Owner& owner = *request.add_conditions()->mutable_if_owner();
  owner.set_producer_id(producer.producer_id);
  owner.set_producer_epoch(producer.epoch);
  const MonoTime until = DeadlineAfter(clock_.Now(), append_time_);
  waits_.Note(MemberWaits::Kind::kAppend, grant_.partition, "a Txn is not committed", clock_.Now());
  const Result<v1::TxnResponse> result =
      keys_.Write(std::move(request), KeyCalls::Stamper::kClient, {append_time_, on_retry_});
  waits_.End(MemberWaits::Kind::kAppend, grant_.partition, clock_.Now());
  if (!result.ok()) return SettleTxn(result.error(), txn.conditions.size(), until);
  const v1::KeyEntry& last = *result.value().entries().rbegin();
  if (!AwaitTable(Offset(last.offset() + 1), Epoch(last.leader_epoch()), until)) End(State::kLost);
  return DecodeTxnResult(result, std::move(txn));
}

Error OwnedShard::SettleTxn(Error error, size_t fence, MonoTime until) {
  if (IsConflict(error) && error.Detail("condition") == absl::StrCat(fence)) {
    End(State::kLost);
    return AsFenced(std::move(error));
  }
  // The next grant fences an attempt that is still on its way.
  if (!IsRefused(error) || error.reason == v1::ERROR_REASON_TOPIC_REPLACED) End(State::kLost);
  int64_t end = 0;
  if (!IsConflict(error) || !absl::SimpleAtoi(error.Detail("log_end"), &end)) return error;
  if (AwaitTable(Offset(end), std::nullopt, until)) return error;
  // A conflict would send the function back to the same old rows.
  if (state() == State::kLost) return LostRefusal(grant_.partition).error;
  return NotSentError(google::rpc::DEADLINE_EXCEEDED,
                      absl::StrCat("the table of ", grant_.partition.ToString(),
                                   " has not caught up in time: ", error.message));
}

bool OwnedShard::AwaitTable(Offset end, std::optional<Epoch> epoch, MonoTime until) {
  MonoTime late = clock_.Now() + ChannelPool::kProbeAfter;
  while (table().next_offset < end ||
         (table().last_epoch.has_value() && table().last_epoch < epoch)) {
    if (state() == State::kLost || clock_.Now() >= until) return false;
    if (clock_.Now() >= late) {
      on_demand_(epoch.has_value() ? std::nullopt : std::optional(end));
      late = clock_.Now() + ChannelPool::kProbeAfter;
    }
    Pump(std::min(until, late), State::kLost);
  }
  return true;
}

std::set<std::string> OwnedShard::AwaitChanges(Duration time_max) {
  CHECK(fold_.has_value()) << "Shard::AwaitChanges needs LeadOptions::tables and follow";
  const MonoTime until = DeadlineAfter(clock_.Now(), time_max);
  do {
    Pump(changed_keys_.empty() ? until : MonoTime::min(), State::kRevoked);
  } while (changed_keys_.empty() && state() == State::kOwned && clock_.Now() < until);
  return std::exchange(changed_keys_, {});
}

OwnedShard::Events OwnedShard::TakeEvents(MonoTime until, State stop) {
  MutexLock lock(&mutex_);
  while (events_.empty() && state_ < stop && clock_.Now() < until) {
    changed_.WaitFor(&mutex_, until - clock_.Now());
  }
  // After a failure, the next events would leave a gap.
  if (state_ == State::kLost) return {};
  return {std::exchange(events_, {}), std::exchange(event_bytes_, 0) >= kShardBacklogMax};
}

void OwnedShard::Pump(MonoTime until, State stop) {
  Events taken = TakeEvents(until, stop);
  if (taken.was_full) on_demand_(std::nullopt);
  for (TailEvent& event : taken.events) {
    const Result<bool> handled = fold_->Handle(event);
    if (!handled.ok()) return Fail(handled.error());
  }
}

void OwnedShard::Apply(Offset offset, std::vector<v1::Record> records) {
  for (v1::Record& record : records) {
    if (record.has_key() && record.has_value()) {
      table_.rows[record.key()] = {std::move(*record.mutable_value()), offset};
    } else if (record.has_key()) {
      table_.rows.erase(record.key());
    }
    offset = offset + 1;
  }
}

}  // namespace quorum::client
