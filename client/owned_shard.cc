#include "client/owned_shard.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "client/deadline.h"

namespace quorum::client {
namespace {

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

OwnedShard::OwnedShard(Grant grant, std::optional<TableState> table, Producer& producer,
                       const std::atomic<MonoTime>& lease_end, const Clock& clock)
    : grant_(std::move(grant)),
      keeps_rows_(table.has_value()),
      producer_(producer),
      lease_end_(lease_end),
      clock_(clock),
      table_(std::move(table).value_or(TableState())) {}

void OwnedShard::End(State state) {
  MutexLock lock(&mutex_);
  state_ = std::max(state_, state);
  changed_.NotifyAll();
}

// After a pause of the process, this thread may run before the client's thread.
Shard::State OwnedShard::state() {
  if (clock_.Now() >= lease_end()) End(State::kLost);
  MutexLock lock(&mutex_);
  return state_;
}

bool OwnedShard::AwaitEnd(Duration time_max) {
  const MonoTime until = DeadlineAfter(clock_.Now(), time_max);
  {
    MutexLock lock(&mutex_);
    while (state_ == State::kOwned && clock_.Now() < until) {
      changed_.WaitFor(&mutex_, until - clock_.Now());
    }
  }
  return state() != State::kOwned;
}

AppendOutcome OwnedShard::Append(std::vector<v1::Record> records) {
  if (state() == State::kLost) {
    Error error = NotSentError(absl::StrCat("this member has lost ", grant_.partition.ToString()));
    error.code = google::rpc::FAILED_PRECONDITION;
    return Refused{std::move(error)};
  }
  AppendOutcome outcome = producer_.AppendAndWait({grant_.partition, records});
  const auto* committed = std::get_if<Committed>(&outcome);
  if (committed != nullptr && keeps_rows_) Apply(committed->base_offset, std::move(records));
  if (EndsProducer(outcome)) End(State::kLost);
  return outcome;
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
