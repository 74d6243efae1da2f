#include "client/cpp/consume/consume_lanes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/text/shown.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/duration_message.h"
#include "client/cpp/lead/member_basics.h"
#include "client/cpp/read/tail_cursor.h"

namespace quorum::client {
namespace {

// A node keeps only 1 KiB of a handler's error, and a request must stay small.
constexpr size_t kSentFailureBytesMax = 2 << 10;

std::vector<TailRecord> TakeBatchRecords(v1::ConsumeResponse::Batch& batch) {
  std::vector<TailRecord> records;
  for (v1::RecordBatch& part : *batch.mutable_record_batches()) {
    std::vector<TailRecord> taken = TakeRecords(&part);
    if (records.empty()) {
      records = std::move(taken);
    } else {
      records.insert(records.end(), std::make_move_iterator(taken.begin()),
                     std::make_move_iterator(taken.end()));
    }
  }
  return records;
}

std::string DescribeHandlerFailure(const std::vector<TailRecord>& records, const Error& error) {
  const int64_t first = records.front().offset.value();
  const std::string offsets =
      records.size() == 1 ? absl::StrCat("offset ", first)
                          : absl::StrCat("offsets ", first, " to ", records.back().offset.value());
  return absl::StrCat("the handler failed on ", offsets, ": ", error.message);
}

v1::ConsumeRequest::Failure EncodeFailure(const std::string& ack, const Error& error) {
  const std::string message = text::AsUtf8(error.message);
  size_t size = std::min(message.size(), kSentFailureBytesMax);
  while (size < message.size() && (message[size] & 0xC0) == 0x80) --size;
  v1::ConsumeRequest::Failure failure;
  failure.set_ack(ack);
  failure.set_message(message.substr(0, size));
  failure.set_blameless(error.metadata.count(kNoSkipAdviceDetail) > 0);
  return failure;
}

}  // namespace

ConsumeLanes::ConsumeLanes(const Clock& clock, MemberWaits& waits, Setup setup)
    : clock_(clock), waits_(waits), setup_(std::move(setup)) {}

std::optional<Error> ConsumeLanes::Accept(v1::ConsumeResponse& response,
                                          std::optional<MonoTime> lease_end) {
  MutexLock lock(&mutex_);
  CHECK(!is_closed_);
  CheckLease();
  for (const v1::ConsumeResponse::Grant& grant : response.lost()) {
    if (Lane* lane = Find(grant)) Lose(*lane);
  }
  for (const v1::ConsumeResponse::Grant& grant : response.revoked()) {
    if (Lane* lane = Find(grant)) Revoke(*lane);
  }
  if (lease_end.has_value()) lease_end_ = std::max(lease_end_, *lease_end);
  if (!has_lease_ && clock_.Now() < lease_end_) {
    has_lease_ = true;
    for (auto& [partition, lane] : lanes_) lane.changed.NotifyAll();
  }
  std::optional<Error> failure;
  for (Arrived& batch : *response.mutable_batches()) {
    if (std::optional<Error> error = Add(std::move(batch))) failure = std::move(error);
  }
  return failure;
}

std::optional<Error> ConsumeLanes::Add(Arrived batch) {
  const uint32_t partition = batch.partition();
  Lane& lane = lanes_[partition];
  if (!lane.owned.has_value() || lane.owned->grant.token != Offset(batch.token()) ||
      lane.owned->grant.leader_epoch != Epoch(batch.leader_epoch())) {
    Lose(lane);
    const ProducerIdentity producer{batch.producer_id(), batch.producer_epoch(), std::nullopt,
                                    batch.group_id()};
    lane.owned = Owned{Grant{{setup_.group, partition},
                             Offset(batch.token()),
                             Epoch(batch.leader_epoch()),
                             Offset(0),
                             producer,
                             setup_.member}};
  }
  if (!lane.owned->given_up.empty()) return std::nullopt;
  lane.owned->waiting.push_back(std::move(batch));
  if (is_stopping_ || lane.owned->is_revoked) {
    Revoke(lane);
    return std::nullopt;
  }
  lane.changed.NotifyAll();
  if (lane.is_working) return std::nullopt;
  // The earlier thread has released the lock for the last time.
  if (lane.thread.has_value()) CHECK_EQ(pthread_join(*lane.thread, nullptr), 0);
  lane.thread.emplace();
  std::optional<Error> error = StartPartitionThread(
      {setup_.topic, partition}, [this, partition] { Work(partition); }, &*lane.thread);
  if (error.has_value()) {
    lane.thread.reset();
    return error;
  }
  lane.is_working = true;
  ++working_;
  return std::nullopt;
}

ConsumeLanes::Lane* ConsumeLanes::Find(const v1::ConsumeResponse::Grant& grant) {
  const auto found = lanes_.find(grant.partition());
  if (found == lanes_.end() || !found->second.owned.has_value()) return nullptr;
  return found->second.owned->grant.token == Offset(grant.token()) ? &found->second : nullptr;
}

void ConsumeLanes::Lose(Lane& lane) {
  EndRunning(lane, Shard::State::kLost);
  lane.owned.reset();
}

void ConsumeLanes::Revoke(Lane& lane) {
  if (!lane.owned.has_value()) return;
  lane.owned->is_revoked = true;
  EndRunning(lane, Shard::State::kRevoked);
  ReturnWaiting(*lane.owned);
}

void ConsumeLanes::EndRunning(Lane& lane, Shard::State state) {
  if (lane.running.has_value()) {
    lane.running->state = std::max(lane.running->state, state);
    lane.running->ended_at = std::min(lane.running->ended_at, clock_.Now());
  }
  lane.changed.NotifyAll();
}

void ConsumeLanes::ReturnWaiting(Owned& owned) {
  if (!owned.runs && !owned.waiting.empty()) GiveUp(owned, owned.waiting.front().ack());
}

void ConsumeLanes::GiveUp(Owned& owned, std::string ack) {
  owned.given_up = std::move(ack);
  owned.waiting.clear();
  NoteAnswer(owned);
}

void ConsumeLanes::NoteAnswer(const Owned& owned) {
  if (answered_.empty()) setup_.on_answers();
  answered_.insert(owned.grant.partition.index);
}

void ConsumeLanes::CheckLease() {
  if (!has_lease_ || clock_.Now() < lease_end_) return;
  has_lease_ = false;
  for (auto& [partition, lane] : lanes_) {
    EndRunning(lane, Shard::State::kLost);
    if (lane.owned.has_value()) ReturnWaiting(*lane.owned);
  }
}

void ConsumeLanes::Work(uint32_t partition) {
  Grant grant;
  while (std::optional<Arrived> arrived = Begin(partition, &grant)) {
    const Batch batch(*this, grant, TakeBatchRecords(*arrived));
    RestartClock(partition);
    const std::optional<Error> error =
        batch.records().empty() ? std::nullopt : setup_.handler(batch);
    const Duration time =
        waits_.End(MemberWaits::Kind::kBatch, {setup_.topic, partition}, clock_.Now());
    const std::string what =
        error.has_value() ? DescribeHandlerFailure(batch.records(), *error) : "";
    if (Finish(partition, time, error, what)) {
      setup_.on_error(partition, Prefixed(partition, *error, what));
    }
  }
}

std::optional<ConsumeLanes::Arrived> ConsumeLanes::Begin(uint32_t partition, Grant* grant) {
  MutexLock lock(&mutex_);
  Lane& lane = lanes_.at(partition);
  for (CheckLease(); lane.owned.has_value(); CheckLease()) {
    Owned& owned = *lane.owned;
    if (!has_lease_ || owned.waiting.empty()) {
      lane.changed.Wait(&mutex_);
      continue;
    }
    std::optional<Arrived> batch = std::move(owned.waiting.front());
    owned.waiting.pop_front();
    owned.runs = true;
    lane.running = Running{batch->ack()};
    *grant = owned.grant;
    return batch;
  }
  lane.is_working = false;
  if (--working_ == 0) ended_.NotifyAll();
  return std::nullopt;
}

bool ConsumeLanes::Finish(uint32_t partition, Duration time, const std::optional<Error>& error,
                          const std::string& what) {
  MutexLock lock(&mutex_);
  CheckLease();
  Lane& lane = lanes_.at(partition);
  Running ran = *std::exchange(lane.running, std::nullopt);
  if (!lane.owned.has_value() || !std::exchange(lane.owned->runs, false)) return false;
  Owned& owned = *lane.owned;
  if (!error.has_value() && ran.state != Shard::State::kLost) {
    owned.last_ack = std::move(ran.ack);
    owned.last_time = time;
    owned.has_sent_ack = false;
    NoteAnswer(owned);
    if (owned.is_revoked) ReturnWaiting(owned);
    return false;
  }
  GiveUp(owned, std::move(ran.ack));
  // A revoke or a stop may have caused the failure, so it blames no record and ends no call.
  if (ran.state != Shard::State::kOwned) return ran.state == Shard::State::kRevoked;
  owned.failure = EncodeFailure(owned.given_up, *error);
  lane.failure = Prefixed(partition, *error, what);
  lane.is_failure_reported = false;
  return false;
}

void ConsumeLanes::TakeAnswers(bool is_first, v1::ConsumeRequest* request) {
  MutexLock lock(&mutex_);
  CheckLease();
  std::set<uint32_t> partitions = std::exchange(answered_, {});
  if (is_first) {
    for (const auto& [partition, lane] : lanes_) partitions.insert(partition);
  }
  for (const uint32_t partition : partitions) {
    Lane& lane = lanes_.at(partition);
    if (!lane.owned.has_value()) continue;
    Owned& owned = *lane.owned;
    if (!owned.last_ack.empty() && (!std::exchange(owned.has_sent_ack, true) || is_first)) {
      request->add_acks(owned.last_ack);
      *request->add_handler_times() = EncodeDuration(owned.last_time);
    }
    if (!owned.given_up.empty() && (!std::exchange(owned.has_sent_given_up, true) || is_first)) {
      if (owned.failure.has_value()) {
        *request->add_failed() = *owned.failure;
      } else {
        request->add_returned(owned.given_up);
      }
    }
    if (!is_first) continue;
    if (owned.runs) request->add_running(lane.running->ack);
    for (const Arrived& batch : owned.waiting) request->add_running(batch.ack());
  }
}

Error ConsumeLanes::ErrorOf(const v1::ConsumeResponse::Problem& problem) {
  Error error = ErrorFromStatus(problem.status());
  MutexLock lock(&mutex_);
  const auto found = lanes_.find(problem.partition());
  if (error.code == google::rpc::ABORTED && error.reason_name.empty() && found != lanes_.end() &&
      found->second.failure.has_value()) {
    found->second.is_failure_reported = true;
    error = *found->second.failure;
  }
  return Prefixed(problem.partition(), std::move(error), problem.status().message());
}

Error ConsumeLanes::Prefixed(uint32_t partition, Error error, const std::string& what) const {
  error.message = absl::StrCat("consume ", setup_.topic, ":", partition, " in group ", setup_.group,
                               ": ", what);
  return error;
}

void ConsumeLanes::ReportHangs(Duration timeout) {
  std::vector<uint32_t> hanging;
  {
    MutexLock lock(&mutex_);
    CheckLease();
    for (auto& [partition, lane] : lanes_) {
      if (!lane.running.has_value() || lane.running->ended_at > clock_.Now() - timeout) continue;
      if (!std::exchange(lane.running->hangs, true)) hanging.push_back(partition);
    }
  }
  for (const uint32_t partition : hanging) {
    setup_.on_error(partition, Prefixed(partition, ClientError(google::rpc::DEADLINE_EXCEEDED, ""),
                                        "the handler hangs: it has not returned within "
                                        "lead.timeout.ms after its grant ended"));
  }
}

void ConsumeLanes::Stop() {
  MutexLock lock(&mutex_);
  is_stopping_ = true;
  for (auto& [partition, lane] : lanes_) Revoke(lane);
}

void ConsumeLanes::Close() {
  MutexLock lock(&mutex_);
  is_closed_ = true;
  for (auto& [partition, lane] : lanes_) Lose(lane);
  ended_.NotifyAll();
}

bool ConsumeLanes::AwaitEnd(Duration time_max) {
  MutexLock lock(&mutex_);
  if (!is_closed_ || working_ > 0) ended_.WaitFor(&mutex_, time_max);
  return is_closed_ && working_ == 0;
}

std::map<uint32_t, Error> ConsumeLanes::Join() {
  MutexLock lock(&mutex_);
  CHECK(is_closed_ && working_ == 0);
  std::map<uint32_t, Error> unreported;
  for (const auto& [partition, lane] : lanes_) {
    if (lane.thread.has_value()) CHECK_EQ(pthread_join(*lane.thread, nullptr), 0);
    if (lane.failure.has_value() && !lane.is_failure_reported) {
      unreported.emplace(partition, *lane.failure);
    }
  }
  return unreported;
}

bool ConsumeLanes::HasGrant() {
  MutexLock lock(&mutex_);
  return std::any_of(lanes_.begin(), lanes_.end(),
                     [](const auto& entry) { return entry.second.owned.has_value(); });
}

bool ConsumeLanes::HasRunningHandler() {
  MutexLock lock(&mutex_);
  return std::any_of(lanes_.begin(), lanes_.end(),
                     [](const auto& entry) { return entry.second.running.has_value(); });
}

MonoTime ConsumeLanes::lease_end() {
  MutexLock lock(&mutex_);
  return lease_end_;
}

Shard::State ConsumeLanes::AwaitLoss(uint32_t partition, Duration time_max) {
  const MonoTime until = DeadlineAfter(clock_.Now(), std::max(time_max, Duration(0)));
  MutexLock lock(&mutex_);
  Lane& lane = lanes_.at(partition);
  for (CheckLease(); lane.running->state != Shard::State::kLost && clock_.Now() < until;
       CheckLease()) {
    lane.changed.WaitFor(&mutex_, std::min(until, lease_end_) - clock_.Now());
  }
  return lane.running->state;
}

void ConsumeLanes::RestartClock(uint32_t partition) {
  const PartitionName input{setup_.topic, partition};
  waits_.End(MemberWaits::Kind::kBatch, input, clock_.Now());
  waits_.Note(MemberWaits::Kind::kBatch, input, "", clock_.Now());
}

}  // namespace quorum::client
