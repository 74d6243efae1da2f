// The way of a batch through this file; producer_lane.h explains parking and draining.
//
//   Pump       makes a batch of waiting appends and gives it the next sequence numbers.
//   StartCall  sends it. Only the oldest batch repeats a failed attempt within its call.
//   OnAnswer   decides a committed batch.
//   OnFailed   parks a batch that has an undecided one before it; Conclude judges the others.
//   Advance    runs after each of these. It sends the first parked batch again, and calls OnDrained
//              when only batches are left that are proven not to be in the log.
//   OnDrained  puts their appends back into the queue, and chooses the next sequence number or
//              epoch.

#include "client/cpp/append/producer_lane.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "client/cpp/calls/calls.h"
#include "client/get.h"

namespace quorum::client {
namespace {

using State = ProducerBatch::State;
using InitCall = UnaryCall<v1::InitProducerRequest, v1::InitProducerResponse>;

// The pause before a batch is resent under another stamp for the second time in a row. It doubles
// each time, so that a server whose answers contradict each other does not keep a processor busy.
constexpr Duration kResendWaitFirst = std::chrono::milliseconds(5);
constexpr int kResendDoublingsMax = 7;
// A batch travels alone if an earlier one has been on its way for so long.
constexpr Duration kGatherLagMax = std::chrono::milliseconds(500);
// The pause after a failed request for an identity.
constexpr Duration kInitWait = std::chrono::milliseconds(50);

Error EndedError(const std::string& name) {
  return NotSentError(google::rpc::FAILED_PRECONDITION,
                      absl::StrCat("producer ", name,
                                   " stopped after an append with an unknown outcome; read the "
                                   "log, then create a new producer"));
}

// True if the log refused the batch because an earlier one is missing. "Unknown producer" is such a
// refusal too, because the log learns of a producer from its first batch.
bool CameTooEarly(const Error& error) {
  return ProvesRefusal(error) && (error.reason == v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE ||
                                  error.reason == v1::ERROR_REASON_UNKNOWN_PRODUCER);
}

Error OtherTopicError(const std::string& topic) {
  Error error =
      ClientError(google::rpc::FAILED_PRECONDITION,
                  "the topic " + topic +
                      " was restored or recreated between a read and this producer's appends");
  error.origin = Error::Origin::kServer;
  error.reason = v1::ERROR_REASON_TOPIC_REPLACED;
  error.reason_name = "TOPIC_REPLACED";
  error.metadata["outcome"] = "refused";
  return error;
}

}  // namespace

ProducerLane::ProducerLane(ClientCore& core, PartitionName partition,
                           const ProducerOptions& options, std::shared_ptr<ProducerBudget> budget,
                           std::shared_ptr<Gatherers> gatherers)
    : core_(core),
      partition_(std::move(partition)),
      options_(options),
      budget_(std::move(budget)),
      gatherers_(std::move(gatherers)) {
  const auto topic = options_.topic_ids.find(partition_.topic);
  if (topic != options_.topic_ids.end()) identity_.topic_id = topic->second;
}

void ProducerLane::Add(PendingAppendPointer append) {
  if (phase_ == Phase::kEnded) return Decide(append, Refused{*error_});
  const std::optional<uint64_t>& topic_id = append->spec.topic_id;
  if (topic_id.has_value() && identity_.topic_id.value_or(*topic_id) != *topic_id) {
    return Decide(append, Refused{OtherTopicError(partition_.topic)});
  }
  WatchDeadline(append->deadline);
  queue_.push_back(std::move(append));
  SchedulePump();
}

void ProducerLane::Init(InitDone done) {
  if (phase_ == Phase::kEnded) return done(*error_);
  if (phase_ == Phase::kReady || phase_ == Phase::kDraining) return done(identity_);
  init_waiters_.push_back(std::move(done));
  if (phase_ == Phase::kNew) StartInit();
}

void ProducerLane::Adopt(const ProducerIdentity& identity) {
  if (phase_ != Phase::kNew) return;
  identity_ = identity;
  phase_ = Phase::kReady;
}

void ProducerLane::NoteFailure(int64_t ticket) {
  failed_ticket_ = std::min(failed_ticket_.value_or(ticket), ticket);
  SchedulePump();
}

// Earlier appends stay in the queue. A node may refuse a large batch before it has taken the ones
// in front of it, and those may need another stamp.
void ProducerLane::RefuseBehindFailure() {
  const Error error =
      NotSentError(google::rpc::ABORTED, "an earlier append to the partition was not committed");
  for (const PendingAppendPointer& append : std::exchange(queue_, {})) {
    if (append->ticket < *failed_ticket_) {
      queue_.push_back(append);
    } else {
      Decide(append, Refused{error});
    }
  }
}

void ProducerLane::Close() {
  closed_ = true;
  if (phase_ != Phase::kEnded) End(NotSentError("the producer or its client is closed"));
  // Otherwise a producer that no longer exists could still fence its successor of the same name.
  if (const std::shared_ptr<CallFlow> question = init_call_.lock()) question->Cancel();
  // A copy, because a cancelled call may decide its batch at once and remove it.
  const std::deque<ProducerBatchPointer> batches = outstanding_;
  for (const ProducerBatchPointer& batch : batches) {
    const std::shared_ptr<CallFlow> call = batch->call.lock();
    if (call != nullptr) call->Cancel();
  }
  // Parked batches have no call that could be cancelled, so they are decided here.
  Advance();
}

void ProducerLane::SchedulePump(Duration delay) {
  if (pump_scheduled_) return;
  pump_scheduled_ = true;
  core_.loop.RunAfter(delay, [self = shared_from_this()] {
    self->pump_scheduled_ = false;
    self->Pump();
  });
}

bool ProducerLane::MaySend() const {
  if (phase_ != Phase::kReady) return false;
  if (outstanding_.empty()) return true;
  const bool parked = absl::c_any_of(
      outstanding_, [](const auto& batch) { return batch->state == State::kParked; });
  return !parked && sent_ - outstanding_.front()->number < options_.outstanding_max;
}

void ProducerLane::Pump() {
  if (failed_ticket_.has_value()) RefuseBehindFailure();
  while (!queue_.empty() && queue_.front()->decided) queue_.pop_front();
  if (queue_.empty()) return;
  if (phase_ == Phase::kNew) return StartInit();
  while (MaySend()) {
    // A call can fail before StartCall returns.
    if (failed_ticket_.has_value()) RefuseBehindFailure();
    size_t bytes_max = options_.batch_bytes_max;
    if (outstanding_.empty() && options_.outstanding_max > 1 && !queue_.empty() &&
        !queue_.front()->alone) {
      bytes_max = LoneBatchBytesMax(bytes_max, queue_);
    }
    const ProducerBatchPointer batch = TakeBatch(bytes_max, &queue_);
    if (batch == nullptr) return;
    v1::ProducerStamp* stamp = batch->request.mutable_producer();
    stamp->set_producer_id(identity_.producer_id);
    stamp->set_producer_epoch(identity_.epoch);
    stamp->set_base_sequence(next_sequence_);
    next_sequence_ = batch->next_sequence();
    batch->number = sent_++;
    outstanding_.push_back(batch);
    StartCall(batch);
  }
}

void ProducerLane::StartInit() {
  phase_ = Phase::kInit;
  v1::InitProducerRequest request;
  request.set_name(options_.name);
  if (named()) {
    request.set_topic(partition_.topic);
    request.set_partition(partition_.index);
    if (identity_.topic_id.has_value()) request.set_topic_id(*identity_.topic_id);
  }
  CallOptions call;
  // The call ends with the deadline of the first append. OnInit then starts another one for the
  // appends behind it.
  call.timeout = queue_.empty() ? options_.timeout : queue_.front()->deadline - core_.loop.Now();
  call.on_retry = options_.on_retry;
  auto steps = StepsOf<v1::InitProducerRequest, v1::InitProducerResponse>(
      [self = shared_from_this()](const Result<v1::InitProducerResponse>& result) {
        self->OnInit(result);
      });
  steps.set_timeout = &SetTimeout<v1::InitProducerRequest>;
  CallSettings settings{CallKind::kIdempotent, std::nullopt, std::move(call)};
  if (named()) settings.partition = partition_;
  const auto question =
      std::make_shared<InitCall>(core_, std::move(settings), std::move(request), std::move(steps));
  init_call_ = question;
  question->Start();
}

void ProducerLane::OnInit(const Result<v1::InitProducerResponse>& result) {
  if (phase_ == Phase::kEnded) return;
  std::optional<Error> error;
  if (!result.ok()) {
    error = result.error();
  } else if (!result.value().has_producer_id() || !result.value().has_producer_epoch()) {
    error = ClientError(google::rpc::INTERNAL, "malformed response: no producer id");
  }
  const std::vector<InitDone> waiters = std::exchange(init_waiters_, {});
  if (error.has_value()) {
    phase_ = Phase::kNew;
    error_ = *error;
    // If the error may pass, the appends stay in the queue and the lane asks again. But if the
    // client has a contact time and has never reached a node, the appends fail, as other calls do.
    const bool nobody_there = core_.options.contact_time_max.has_value() && !core_.reached;
    const bool again =
        RetryPolicy::MayRepeat(CallKind::kIdempotent, *error) && !core_.closing && !nobody_there;
    std::deque<PendingAppendPointer> refused;
    if (!again) refused.swap(queue_);
    for (const PendingAppendPointer& append : refused) Decide(append, Refused{*error});
    for (const InitDone& done : waiters) done(*error);
    return SchedulePump(kInitWait);
  }
  const v1::InitProducerResponse& answer = result.value();
  identity_ = {answer.producer_id(), answer.producer_epoch(), std::nullopt, identity_.topic_id};
  if (answer.has_topic_id()) identity_.topic_id = answer.topic_id();
  if (answer.has_expiry()) identity_.expiry = std::chrono::seconds(answer.expiry().seconds());
  next_sequence_ = 0;
  error_.reset();
  phase_ = Phase::kReady;
  for (const InitDone& done : waiters) done(identity_);
  Pump();
}

void ProducerLane::StartCall(const ProducerBatchPointer& batch) {
  batch->state = State::kCalling;
  batch->began_first = batch == outstanding_.front();
  if (identity_.topic_id.has_value() && !batch->request.has_topic_id()) {
    batch->request.set_topic_id(*identity_.topic_id);
  }
  CallSettings settings{CallKind::kIdempotent, partition_, CallOptions()};
  settings.options.timeout = batch->deadline - core_.loop.Now();
  settings.options.on_retry = options_.on_retry;
  settings.transfers = batch->request_bytes() > kTransferBytesMin;
  // The other batches are parked instead. Otherwise a loaded cluster would get all of them again.
  settings.may_repeat = [self = shared_from_this(), batch] {
    return batch == self->outstanding_.front();
  };
  const MonoTime now = core_.loop.Now();
  batch->began = now;
  // A shared request may take a whole attempt, which an append with less time must not wait for.
  const MonoTime slowest = now + core_.options.attempt_timeout;
  const bool gathers = commits_ && now - outstanding_.front()->began < kGatherLagMax &&
                       absl::c_all_of(batch->appends, [slowest](const auto& append) {
                         return append->deadline > slowest;
                       });
  const auto call = std::make_shared<BatchCall>(
      core_, std::move(settings), batch, gathers ? gatherers_ : nullptr,
      [self = shared_from_this(), batch](Result<v1::AppendResponse> result) {
        self->OnAnswer(batch, std::move(result));
      });
  batch->call = call;
  call->Start();
}

void ProducerLane::OnAnswer(const ProducerBatchPointer& batch, Result<v1::AppendResponse> result) {
  commits_ = result.ok();
  if (!result.ok()) return OnFailed(batch, result.error());
  AppendOutcome outcome = OutcomeOf(result.value());
  const Committed* committed = std::get_if<Committed>(&outcome);
  // An answer without an offset proves nothing.
  if (committed == nullptr) return OnFailed(batch, std::get_if<Unknown>(&outcome)->error);
  Learn(partition_, result.value(), &core_.cache);
  RefreshNodes(core_, partition_);
  if (!identity_.topic_id.has_value()) identity_.topic_id = committed->topic_id;
  resent_ = 0;
  DecideAll(batch, [committed](int64_t records_before) {
    Committed own = *committed;
    own.base_offset = own.base_offset + records_before;
    return own;
  });
  Advance();
}

void ProducerLane::OnFailed(const ProducerBatchPointer& batch, Error error) {
  error.earlier_unproven |= batch->unproven;
  batch->unproven = error.earlier_unproven || !ProvesRefusal(error);
  batch->error = std::move(error);
  const Duration left = batch->deadline - core_.loop.Now();
  const bool again = left > core_.options.retry.write_time_min &&
                     RetryPolicy::MayRepeat(CallKind::kIdempotent, batch->error);
  if (IsBehindGap(*batch)) {
    NoteAbsent(batch);
  } else if (!batch->began_first && (again || CameTooEarly(batch->error))) {
    batch->state = State::kParked;
  } else {
    Conclude(batch);
  }
  Advance();
}

void ProducerLane::Conclude(const ProducerBatchPointer& batch) {
  const Error error = batch->error;
  FailedBatch failed{named(), batch->appends.size(), batch->base_sequence()};
  // A condition on keys may be refused spuriously, and then hold for an earlier attempt.
  if (batch->request.has_expected_offset() && !batch->request.same_keys()) {
    failed.expected_offset = Offset(batch->request.expected_offset());
  }
  failed.has_producers_topic_id = identity_.topic_id.has_value() || !batch->request.has_topic_id();
  const ProducerVerdict verdict = JudgeFailure(error, failed);
  if (verdict.resync == Resync::kEnd && phase_ != Phase::kEnded) {
    const bool judged = error.origin == Error::Origin::kServer && ProvesRefusal(error);
    End(judged ? error : EndedError(options_.name));
  }
  switch (verdict.fate) {
    case BatchFate::kResend:
      if (!verdict.apart) ++resent_;
      for (const PendingAppendPointer& append : batch->appends) append->alone |= verdict.apart;
      NoteAbsent(batch);
      break;
    case BatchFate::kRefused:
      NoteGap(*batch);
      DecideAll(batch, [&error](int64_t) { return Refused{error}; });
      break;
    case BatchFate::kUnknown:
      DecideAll(batch, [&error](int64_t) { return Unknown{error}; });
      break;
  }
  Drain(verdict.resync);
}

void ProducerLane::Advance() {
  // True if an earlier batch has no outcome.
  bool open = false;
  const std::deque<ProducerBatchPointer> batches = outstanding_;
  for (const ProducerBatchPointer& batch : batches) {
    if (batch->state == State::kCalling) open = true;
    if (batch->state != State::kParked) continue;
    if (IsBehindGap(*batch)) {
      NoteAbsent(batch);
    } else if (open) {
      continue;
    } else if (phase_ != Phase::kReady && !batch->unproven) {
      // During a drain, a batch that is certainly not in the log keeps its records for another
      // stamp.
      NoteAbsent(batch);
    } else if (closed_) {
      Conclude(batch);
    } else {
      // Also during a drain, because only the log's answer tells whether it holds this batch.
      StartCall(batch);
      open = batch->state != State::kDecided;
    }
  }
  const bool drained = absl::c_all_of(
      outstanding_, [](const auto& batch) { return batch->state == State::kAbsent; });
  if (drained && phase_ != Phase::kReady) OnDrained();
  if (phase_ == Phase::kReady && !queue_.empty()) SchedulePump();
}

bool ProducerLane::IsBehindGap(const ProducerBatch& batch) const {
  return gap_.has_value() && batch.base_sequence() > *gap_;
}

void ProducerLane::NoteAbsent(const ProducerBatchPointer& batch) {
  batch->state = State::kAbsent;
  floating_ |= batch->unproven;
  NoteGap(*batch);
  Drain(Resync::kReuse);
}

void ProducerLane::NoteGap(const ProducerBatch& batch) {
  gap_ = std::min(gap_.value_or(batch.base_sequence()), batch.base_sequence());
}

void ProducerLane::Drain(Resync resync) {
  resync_ = std::max(resync_, resync);
  if (phase_ == Phase::kReady) phase_ = Phase::kDraining;
}

void ProducerLane::OnDrained() {
  PutBack(outstanding_, &queue_);
  outstanding_.clear();
  if (phase_ == Phase::kEnded) return End(*error_);
  if (phase_ != Phase::kDraining) return;
  // An old attempt could still arrive under a number that is used again. The next epoch fences it,
  // but a named producer cannot raise its own epoch.
  if (floating_ && resync_ == Resync::kReuse) resync_ = named() ? Resync::kEnd : Resync::kRaise;
  const bool last_epoch = identity_.epoch == std::numeric_limits<int32_t>::max();
  if (resync_ == Resync::kRaise && last_epoch) resync_ = Resync::kReinit;
  phase_ = Phase::kReady;
  switch (resync_) {
    case Resync::kNone:
      break;
    case Resync::kReuse:
      CHECK(gap_.has_value()) << "nothing is absent";
      next_sequence_ = *gap_;
      break;
    case Resync::kRaise:
      ++identity_.epoch;
      next_sequence_ = 0;
      break;
    case Resync::kReinit:
      phase_ = Phase::kNew;
      break;
    case Resync::kEnd:
      End(EndedError(options_.name));
      break;
  }
  resync_ = Resync::kNone;
  gap_.reset();
  floating_ = false;
  const int doublings = std::min(resent_ - 2, kResendDoublingsMax);
  SchedulePump(doublings < 0 ? Duration(0) : kResendWaitFirst * (1 << doublings));
}

void ProducerLane::End(Error error) {
  phase_ = Phase::kEnded;
  error_ = std::move(error);
  for (const InitDone& done : std::exchange(init_waiters_, {})) done(*error_);
  for (const auto& append : std::exchange(queue_, {})) Decide(append, Refused{*error_});
}

void ProducerLane::DecideAll(const ProducerBatchPointer& batch,
                             const std::function<AppendOutcome(int64_t)>& outcome) {
  batch->state = State::kDecided;
  outstanding_.erase(std::remove(outstanding_.begin(), outstanding_.end(), batch),
                     outstanding_.end());
  // Before the callbacks run, so that there is room if they append again.
  for (const PendingAppendPointer& append : batch->appends) {
    std::string().swap(append->encoded);
    append->share.reset();
  }
  int64_t records_before = 0;
  for (const PendingAppendPointer& append : batch->appends) {
    Decide(append, outcome(records_before));
    records_before += static_cast<int64_t>(append->record_count);
  }
}

void ProducerLane::Decide(const PendingAppendPointer& append, AppendOutcome outcome) {
  if (append->decided) return;
  append->decided = true;
  if (append->stops_at_failure && !std::holds_alternative<Committed>(outcome)) {
    // The caller of a compare-and-set expects conflicts, and decides again.
    const bool is_expected = append->spec.same_keys && IsConflict(outcome);
    if (options_.stop_at_failure || !is_expected) NoteFailure(append->ticket);
  }
  std::exchange(append->done, nullptr)(std::move(outcome));
  // After the callback, because Flush and the producer's destructor wait for it too.
  budget_->End(append->ticket);
}

bool ProducerLane::IsAbsent(const PendingAppendPointer& append) const {
  return absl::c_any_of(outstanding_, [&append](const auto& batch) {
    const auto& appends = batch->appends;
    return batch->state == State::kAbsent && absl::c_linear_search(appends, append);
  });
}

void ProducerLane::WatchDeadline(MonoTime deadline) {
  if (timer_.has_value() && timer_->first <= deadline) return;
  if (timer_.has_value()) core_.loop.CancelTimer(*timer_);
  timer_ = core_.loop.RunAfter(deadline - core_.loop.Now(), [weak = weak_from_this()] {
    if (const std::shared_ptr<ProducerLane> self = weak.lock()) self->OnTimer();
  });
}

void ProducerLane::OnTimer() {
  timer_.reset();
  const MonoTime now = core_.loop.Now();
  MonoTime next = kNever;
  std::vector<PendingAppendPointer> late;
  const auto look = [&](const PendingAppendPointer& append) {
    if (append->decided) return;
    if (append->deadline <= now) return late.push_back(append);
    next = std::min(next, append->deadline);
  };
  for (const ProducerBatchPointer& batch : outstanding_) {
    absl::c_for_each(batch->appends, look);
  }
  absl::c_for_each(queue_, look);
  if (next != kNever) WatchDeadline(next);
  for (const PendingAppendPointer& append : late) OnDeadline(append);
}

void ProducerLane::OnDeadline(const PendingAppendPointer& append) {
  if (append->decided) return;
  // An append in the queue or in an absent batch is certainly not in the log.
  const auto queued = absl::c_find(queue_, append);
  if (queued != queue_.end()) {
    queue_.erase(queued);
  } else if (!IsAbsent(append)) {
    return Decide(append, Unknown{ClientError(google::rpc::DEADLINE_EXCEEDED,
                                              "timed out; the append may be committed")});
  }
  Error error = NotSentError("the append could not be sent before its deadline");
  if (error_.has_value()) error = *error_;
  Decide(append, Refused{std::move(error)});
}

}  // namespace quorum::client
