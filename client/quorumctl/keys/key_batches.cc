#include "client/quorumctl/keys/key_batches.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/keys/key_command.h"

namespace quorum::client::quorumctl {
namespace {

// A Txn has at most 128 conditions and writes, and 2 MiB.
constexpr size_t kBatchedOperationsMax = 128;
constexpr size_t kBatchedBytesMax = size_t{512} << 10;
// About what a write takes beyond its put: its condition on the wire, and its fields in memory.
constexpr size_t kWriteOverheadBytes = 100;
// For the batches of all partitions.
constexpr size_t kWaitingBytesMax = size_t{32} << 20;
// More bytes would only queue on a slow link, until their calls time out.
constexpr size_t kFlightsMax = 16;
constexpr size_t kFlyingBytesMax = size_t{512} << 10;
// A Flush after so many writes lets their numbers be forgotten.
constexpr size_t kRecentWritesMax = size_t{1} << 20;

size_t BytesOfWrite(const KeyBatches::Write& write) {
  return write.put.ByteSizeLong() + kWriteOverheadBytes;
}
size_t OperationsOfWrite(const KeyBatches::Write& write) { return write.has_condition() ? 2 : 1; }

bool LeavesOutcomeUnknown(const Error& error) { return !ProvesRefusal(error) && !IsDenial(error); }

// A new call has a new stamp, so it may follow only if no attempt can still commit.
bool WasOnlyThrottled(const Error& error) {
  return error.reason == v1::ERROR_REASON_THROTTLED && ProvesRefusal(error) &&
         !error.earlier_unproven;
}

}  // namespace

void KeyBatches::Batch::Add(Write write) {
  operations += OperationsOfWrite(write);
  bytes += BytesOfWrite(write);
  writes.push_back(std::move(write));
}

void KeyBatches::Add(Write write) {
  while (!flights_.empty() &&
         flights_.front().error.wait_for(Duration::zero()) != std::future_status::timeout) {
    Land();
  }
  if (waiting_bytes_ > kWaitingBytesMax || recent_.size() > kRecentWritesMax ||
      (order_ == Order::kTotal && open_.count(write.partition) == 0)) {
    Flush();
  }
  Batch& batch = open_[write.partition];
  const size_t bytes = BytesOfWrite(write);
  const auto has_its_key = [&write](const Write& earlier) {
    return earlier.put.binary_key() == write.put.binary_key();
  };
  if (batch.operations + OperationsOfWrite(write) > kBatchedOperationsMax ||
      batch.bytes + bytes > kBatchedBytesMax ||
      std::any_of(batch.writes.begin(), batch.writes.end(), has_its_key)) {
    Seal(&batch);
    // A listing is sorted by partition, so only reading ahead finds work for the other ones.
    while (order_ != Order::kByPartition && !ready_.empty()) Land();
  }
  batch.Add(std::move(write));
  waiting_bytes_ += bytes;
}

void KeyBatches::Flush() {
  for (auto& [partition, batch] : std::exchange(open_, {})) Seal(&batch);
  while (!flights_.empty()) Land();
  if (!failure_.has_value()) recent_.clear();
}

void KeyBatches::Seal(Batch* batch) {
  ready_.push_back(std::exchange(*batch, {}));
  SendReady();
}

void KeyBatches::SendReady() {
  const size_t flights_max = one_at_a_time_ ? 1 : kFlightsMax;
  for (auto next = ready_.begin(); next != ready_.end() && flights_.size() < flights_max;) {
    Trim(&next->writes);
    if (!next->writes.empty()) {
      if (IsHeldBack(*next)) {
        ++next;
        continue;
      }
      if (!flights_.empty() && flying_bytes_ + next->bytes > kFlyingBytesMax) return;
      // Session::Call would print its notices from the flight's thread.
      const auto commit = [this, request = Encode(next->writes)]() -> std::optional<Error> {
        const CallOptions call{session_.timeout, nullptr};
        const auto result = calls_.Write(request, KeyCalls::Stamper::kClient, call);
        if (!result.ok()) return result.error();
        ++commits_;
        return std::nullopt;
      };
      flying_bytes_ += next->bytes;
      flights_.push_back({{std::move(next->writes), next->operations, next->bytes},
                          commits_.load(),
                          // If the process may start no more threads, Land runs the call itself.
                          std::async(std::launch::async | std::launch::deferred, commit)});
    }
    waiting_bytes_ -= next->bytes;
    next = ready_.erase(next);
  }
}

void KeyBatches::Trim(std::vector<Write>* writes) {
  if (!failure_.has_value()) return;
  while (!writes->empty() && writes->back().number > failure_->number) writes->pop_back();
  if (!stopped_ || writes->empty()) return;
  failure_->number = writes->front().number;
  writes->clear();
}

bool KeyBatches::IsHeldBack(const Batch& batch) const {
  return std::any_of(flights_.begin(), flights_.end(), [&](const Flight& flight) {
    return order_ == Order::kTotal ||
           (order_ == Order::kByPartition &&
            flight.batch.writes.front().partition == batch.writes.front().partition);
  });
}

void KeyBatches::Land() {
  Flight flight = std::move(flights_.front());
  flights_.pop_front();
  flying_bytes_ -= flight.batch.bytes;
  const std::optional<Error> error = flight.error.get();
  if (!error.has_value()) {
    written_ += flight.batch.writes.size();
    for (const Write& write : flight.batch.writes) recent_.push_back(write.number);
  } else if (WasOnlyThrottled(*error) && commits_.load() > flight.commits_before) {
    one_at_a_time_ = true;
    SendAgain(std::move(flight.batch.writes));
  } else {
    Settle(std::move(flight.batch.writes), *error);
  }
  SendReady();
}

void KeyBatches::Settle(std::vector<Write> writes, const Error& error) {
  const bool is_false = error.reason == v1::ERROR_REASON_CONDITION_FAILED;
  const bool is_invalid = error.code == google::rpc::INVALID_ARGUMENT ||
                          (on_skipped_ && error.metadata.count("tenant") > 0);
  if (writes.size() == 1 && (is_false || (is_invalid && on_skipped_))) {
    Skip(writes.front(), error);
  } else if (is_false && SkipFalseConditions(error, &writes)) {
    SendAgain(std::move(writes));
  } else if (writes.size() > 1 && (is_false || is_invalid)) {
    for (auto write = writes.rbegin(); write != writes.rend(); ++write) {
      SendAgain({std::move(*write)});
    }
  } else {
    stopped_ = stopped_ || !is_invalid;
    if (!unknown_.has_value() && LeavesOutcomeUnknown(error)) unknown_ = error;
    if (!failure_.has_value() || writes.front().number < failure_->number) {
      failure_ = Failure{writes.front().number, error};
    }
  }
}

// The writes go before all others that are ready, which keeps the order of their partition.
void KeyBatches::SendAgain(std::vector<Write> writes) {
  Batch& batch = ready_.emplace_front();
  for (Write& write : writes) batch.Add(std::move(write));
  waiting_bytes_ += batch.bytes;
}

ExitCode KeyBatches::Fail(const std::string& what, const Target& target) const {
  const Error& error = failure_->error;
  const ExitCode code = ExitCodeOfWrite(error);
  const auto later = std::count_if(recent_.begin(), recent_.end(),
                                   [this](int64_t number) { return number > failure_->number; });
  if (later == 0) {
    FailWrite(session_, what, error, target);
  } else {
    session_.Explain(
        absl::StrCat(what, code == ExitCode::kUnknown ? ": outcome unknown" : ": failed", ", but ",
                     later, " of the later keys were written"),
        error, Advice(error, code, Suggest("list", {target.ToString()}), session_.verb));
  }
  if (!unknown_.has_value() || LeavesOutcomeUnknown(error)) return code;
  session_.Warn("other keys may have been written, because their call failed too: " +
                unknown_->ToString());
  return ExitCode::kUnknown;
}

void KeyBatches::Skip(const Write& write, const Error& error) {
  ++skipped_;
  if (on_skipped_) on_skipped_(write, error);
}

bool KeyBatches::SkipFalseConditions(const Error& error, std::vector<Write>* writes) {
  const auto named = error.metadata.find("false_conditions");
  if (named == error.metadata.end()) return false;
  const std::set<std::string> indexes = absl::StrSplit(named->second, ',');
  const size_t before = writes->size();
  size_t index = 0;
  for (Write& write : std::exchange(*writes, {})) {
    const bool is_false = write.has_condition() && indexes.count(absl::StrCat(index++)) > 0;
    if (is_false) {
      Skip(write, error);
    } else {
      writes->push_back(std::move(write));
    }
  }
  return writes->size() < before;
}

v1::TxnRequest KeyBatches::Encode(const std::vector<Write>& writes) const {
  v1::TxnRequest request;
  request.set_topic_id(topic_id_);
  if (writes.front().partition.has_value()) request.set_partition(*writes.front().partition);
  for (const Write& write : writes) {
    if (write.deletes) {
      request.add_deletes()->set_binary_key(write.put.binary_key());
    } else {
      *request.add_puts() = write.put;
    }
    if (!write.has_condition()) continue;
    v1::TxnRequest::Condition& condition = *request.add_conditions();
    condition.set_binary_key(write.put.binary_key());
    if (write.if_absent) {
      condition.set_if_absent(true);
    } else {
      condition.set_if_version(write.if_version);
    }
  }
  return request;
}

}  // namespace quorum::client::quorumctl
