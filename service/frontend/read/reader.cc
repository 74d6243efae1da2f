#include "service/frontend/read/reader.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_codec.h"
#include "service/frontend/read/text_records.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/start_error.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {
namespace {

using Action = Reader::Action;
using Phase = TailPlan::Phase;

Action EndWith(const CallError& error) { return {Action::kEnd, nullptr, error.ToGrpc()}; }
Action LeaveWith(const CallError& error) { return {Action::kLeave, nullptr, error.ToGrpc()}; }

CallError TooManyReads() {
  return Throttled(ThrottleCause::kPendingReads, "this node has too many pending reads");
}

CallError Behind(const char* why) {
  return RetrySoon(v1::ERROR_REASON_REPLICA_BEHIND,
                   absl::StrCat("this node's replica ", why, ": retry, or use another node"));
}

// The error for a read whose replica has refused `position`; absent if it has not.
std::optional<CallError> PositionError(const shard::ReadResult& read,
                                       const OffsetAndEpoch& position) {
  if (read.fate == shard::PositionFate::kUndecided) {
    return Behind("cannot tell yet whether the log has the records of `last_epoch`");
  }
  if (read.fate != shard::PositionFate::kLost) return std::nullopt;
  return CallError(
             v1::ERROR_REASON_RECORDS_LOST,
             absl::StrCat("a recovery from a lost majority has discarded records that this reader "
                          "has seen below offset ",
                          position.offset.value(), ": discard its state, and read the log again"))
      .With("offset", position.offset.value())
      .With("last_epoch", position.epoch.value());
}

CallError ReplicaFailed() {
  return CallError(v1::ERROR_REASON_STORAGE_FAILED,
                   "this node cannot serve its replica of the partition");
}

// For a replica that loads a snapshot, or is being rebuilt.
CallError ReplicaLoading() { return Behind("is loading a snapshot"); }

CallError SnapshotLost() {
  return Behind("has lost its snapshot, and is loading a copy if a peer has one")
      .With("snapshot_lost", "true");
}

// Returns null if the records cannot be turned into text.
std::shared_ptr<const TailMessage> RecordsMessage(const grpc::ByteBuffer& records, bool as_text,
                                                  MemoryBudget& memory) {
  if (!as_text) return std::make_shared<TailMessage>(memory, records);
  const std::optional<grpc::ByteBuffer> text = TailMessageAsText(records);
  return text.has_value() ? std::make_shared<TailMessage>(memory, *text) : nullptr;
}

}  // namespace

Action Reader::Step(const Event& event, MonoTime now) {
  now_ = now;
  return std::visit([this](const auto& one) { return this->On(one); }, event);
}

Action Reader::On(const Described& event) {
  const shard::PartitionDescription& replica = event.replica;
  if (replica.error == raft::RaftError::kUnknownTopicOrPartition) return {Action::kNoReplica};
  if (replica.quarantine.has_value()) return LeaveWith(ReplicaFailed());
  if (replica.error == raft::RaftError::kThrottled) return EndWith(TooManyReads());
  if (replica.error != raft::RaftError::kNone) return EndWith(ReplicaFailed());
  replica_ = replica;
  has_read_ = false;
  if (replica.image.IsAwaited()) {
    // A relay would not help here, because the other replicas wait for the same upload.
    if (!is_page()) return Hold(v1::ERROR_REASON_RESTORING, Action::kWait);
    if (replica.role == raft::RoleKind::kLeader) return EndWith(Restoring());
  }
  if (replica.loading) return LeaveOrHold(ReplicaLoading(), Action::kWait);
  if (plan_.phase() == Phase::kNew) {
    if (event.outsider) return LeaveOrHold(Behind("is joining or leaving"), Action::kWait);
    if (start().from == TailStart::From::kTime && !searched_) return {Action::kSearch};
    if (!plan_.Begin(replica)) return AwaitStart();
  }
  if (plan_.phase() == Phase::kLog) return ReadLog();
  if (HasEpochChanged()) return SendProgress();
  if (plan_.phase() != Phase::kResetDue) return ReadImage();
  // The status does not show when a lost image is back, so the stream must try again.
  if (plan_.StayIn(replica.image)) return LeaveOrHold(SnapshotLost(), Action::kRetry);
  return plan_.Seek(index_, replica.image, replica.image_epoch) ? ReadImage() : Reset(replica);
}

Action Reader::On(const Searched& event) {
  if (!event.found.has_value()) return {Action::kRetry};
  searched_ = true;
  plan_.NoteSearch(*event.found);
  return {Action::kDescribe};
}

Action Reader::AwaitStart() {
  awaits_replica_ = true;
  if (!is_page()) {
    told_hold_.reset();
    if (std::optional<Action> action = HandleStall()) return *std::move(action);
    return IsProgressDue() ? SendProgress() : Action{Action::kWait};
  }
  if (std::exchange(advanced_to_, replica_.exposed) != replica_.exposed) advanced_at_ = now_;
  // A replica that learns nothing for so long may be cut off, so the leader is asked then. One that
  // knows that it is stalled does not wait.
  const bool stuck = start().page->may_forward && (now_ >= advanced_at_ + kPageWaitMax ||
                                                   replica_.freshness.stall != shard::Stall::kNone);
  if (now_ < start().page->deadline && !stuck) return {Action::kWait};
  return LeaveWith(
      CallError(v1::ERROR_REASON_REPLICA_BEHIND,
                absl::StrCat("the read needs the records below offset ", start().min_offset.value(),
                             ", and the replica has only those below ", replica_.exposed.value(),
                             ": retry later")));
}

Action Reader::Reset(const shard::PartitionDescription& replica) {
  v1::TailResponse message;
  *message.mutable_reset() = plan_.Reset(replica.image, replica.image_epoch);
  told_caught_up_ = false;
  if (is_page() && !message.reset().has_snapshot() && start().from != TailStart::From::kEarliest) {
    return EndWith(CallError(v1::ERROR_REASON_OFFSET_OUT_OF_RANGE,
                             absl::StrCat("the records below offset ", replica.image.end.value(),
                                          " were deleted: resume from there"))
                       .With("log_start", replica.image.end.value())
                       .With("log_end", CommittedEnd(replica).value()));
  }
  if (Planted(Plant::kResetIsDropped)) return On(Sent{});
  return SendWithPosition(std::move(message));
}

Action Reader::On(Sent) {
  if (is_one_message() && has_sent_records_) return EndPage();
  if (plan_.phase() == Phase::kNew || plan_.phase() == Phase::kResetDue) return {Action::kDescribe};
  if (plan_.ended()) return {Action::kEnd};
  if (plan_.phase() != Phase::kLog) return ReadImage();
  return has_read_ && HasCaughtUp() ? SendProgress() : ReadLog();
}

Action Reader::EndPage() {
  if (plan_.phase() == Phase::kImage && plan_.cursor().done()) plan_.LeaveImage();
  return {Action::kEnd};
}

Action Reader::ReadImage() {
  if (plan_.phase() == Phase::kSeek || !plan_.cursor().done()) return {Action::kReadImage};
  // A reader that has entered the image at an offset sees no border between it and the log.
  if (plan_.has_offset()) {
    plan_.LeaveImage();
    return plan_.ended() ? Action{Action::kEnd} : ReadLog();
  }
  if (is_one_message()) return EndPage();
  plan_.LeaveImage();
  v1::TailResponse message;
  message.mutable_snapshot_end()->set_next_offset(plan_.next().value());
  return SendWithPosition(std::move(message));
}

Action Reader::On(const ImageRead& event) {
  if (event.read.error == shard::SnapshotError::kThrottled) {
    return is_page() ? EndWith(TooManyReads()) : Action{Action::kRetry};
  }
  if (event.read.error != shard::SnapshotError::kNone) {
    plan_.NeedReset();
    return {Action::kDescribe};
  }
  if (plan_.phase() == Phase::kSeek) return TakeSought(event.read.bytes);
  ImagePage page = plan_.TakeImage(std::move(event.read.bytes));
  if (page.malformed) return EndWith(UnreadableImage());
  if (page.empty()) return page.reaches_end ? Action{Action::kEnd} : ReadImage();
  const grpc::ByteBuffer message = EncodeImagePage(
      std::move(page), plan_.ResumeToken(), plan_.restored_position(), replica_.high_watermark);
  return SendRecords(RecordsMessage(message, start().as_text, memory_));
}

Action Reader::TakeSought(const std::string& bytes) {
  switch (plan_.TakeSought(bytes)) {
    case RestoredSeek::Result::kNeedsMore:
      // The first scan of a large image takes longer than a client waits for a heartbeat.
      return !is_page() && IsProgressDue() ? SendProgress() : ReadImage();
    case RestoredSeek::Result::kFound:
      return ReadImage();
    case RestoredSeek::Result::kNeedsReset:
      return {Action::kDescribe};
    case RestoredSeek::Result::kLost:
      return EndWith(LostByRestore(plan_.position(), replica_.image.end));
    case RestoredSeek::Result::kMalformed:
      break;
  }
  return EndWith(UnreadableImage());
}

Action Reader::ReadLog() {
  awaits_replica_ = false;
  if (is_page() && plan_.ended()) return EndPage();
  if (!has_read_ || plan_.next() < replica_.exposed) return {Action::kReadLog};
  if (is_page()) return EndPage();
  return HandleStall().value_or(Action{Action::kWait});
}

shard::ReadCall Reader::NextRead() const {
  shard::ReadCall call;
  call.partition = start().partition;
  call.from = plan_.next();
  call.continues = plan_.continues();
  call.position = plan_.position();
  return call;
}

// A wait for the replica returns no records. It counts as a reader, so the leader sends its
// watermark without delay. A wait for `min_offset` checks the position, because the log may never
// reach the offset that a reader of lost records waits for.
shard::ReadCall Reader::NextWait() const {
  shard::ReadCall call = NextRead();
  call.deadline = kNever;
  call.seen = replica_;
  if (!awaits_replica_) return call;
  call.from = Offset(kOffsetLimit.value() - 1);
  if (told_hold_.has_value() || replica_.exposed >= start().min_offset) call.position = {};
  return call;
}

MonoTime Reader::WaitDeadline() const {
  if (is_page()) {
    return std::min(start().page->deadline,
                    (start().page->may_forward ? advanced_at_ : now_) + kPageWaitMax);
  }
  const Duration interval = start().progress_interval;
  return interval >= kNoHeartbeat ? kNever : last_message_ + interval;
}

Action Reader::On(const LogRead& event) {
  const shard::ReadResult& read = event.read.result;
  if (read.error == raft::RaftError::kRequestTimedOut) return On(Unanswered{});
  if (const auto error = PositionError(read, plan_.position())) return EndWith(*error);
  if (read.error == raft::RaftError::kThrottled) {
    return awaits_replica_ && !is_page() ? Action{Action::kRetry} : EndWith(TooManyReads());
  }
  if (awaits_replica_ || read.loading) return {Action::kDescribe};
  // The replica was deleted, closed or quarantined meanwhile. The replica of another node continues
  // at the same offset.
  if (read.error == raft::RaftError::kUnknownTopicOrPartition) return {Action::kNoReplica};
  if (read.error != raft::RaftError::kNone) return LeaveWith(ReplicaFailed());
  if (read.below_log_start && !plan_.ended()) {
    plan_.NeedReset();
    return {Action::kDescribe};
  }
  if (!read.below_log_start) plan_.NoteEpoch(read);
  replica_ = read;
  has_read_ = true;
  const bool may_leave = read.freshness.stall != shard::Stall::kNone && !start().stale_ok;
  if (may_leave && MayRefuse() && plan_.MustWaitAfter(read)) {
    return LeaveStalled(read.freshness.stall);
  }
  // The client must learn of a new epoch before it gets records behind the change. The records of
  // this read are dropped here, and read again after the progress message.
  return HasEpochChanged() ? SendProgress() : TakeRecords(event);
}

Action Reader::TakeRecords(const LogRead& event) {
  const bool has_batches = !event.read.result.batches.empty();
  if (has_batches && !event.takes_records) return ReadLog();
  const Offset before = plan_.next();
  SharedRead::Taken taken = Take(event.read);
  if (taken.records.unreadable.has_value()) return EndWith(Unreadable(*taken.records.unreadable));
  if (taken.records.count > 0) {
    told_caught_up_ = told_caught_up_ && plan_.IsCaughtUp(replica_);
    return SendRecords(std::move(taken.message));
  }
  // A page of control records alone would look like the end of the log.
  if (is_page()) return has_batches ? ReadLog() : EndPage();
  // Control records have moved the position. A client that waits for a barrier needs it at once.
  if (plan_.next() != before) told_caught_up_ = false;
  if (IsProgressDue() || HasCaughtUp()) return SendProgress();
  return plan_.ended() ? Action{Action::kEnd} : ReadLog();
}

SharedRead::Taken Reader::Take(SharedRead& read) {
  const bool shares = plan_.WantsAllOf(read.result);
  std::optional<SharedRead::Taken>& whole = read.whole[start().as_text ? 1 : 0];
  if (shares && whole.has_value()) {
    plan_.Follow(whole->records);
    return *whole;
  }
  SharedRead::Taken taken{plan_.Take(read.result), nullptr};
  if (!taken.records.batches.empty()) {
    taken.message = RecordsMessage(EncodeTailRecords(taken.records, read.result.high_watermark),
                                   start().as_text, memory_);
    taken.records.batches.clear();
  }
  if (shares) whole = taken;
  return taken;
}

Action Reader::LeaveOrHold(const CallError& error, Action::Kind then) {
  const bool leaves = is_page() || (start().forwarded ? !has_sent_ : !start().no_forward);
  return leaves ? LeaveWith(error) : Hold(v1::ERROR_REASON_REPLICA_BEHIND, then);
}

Action Reader::Hold(v1::ErrorReason reason, Action::Kind then) {
  if (std::optional<Action> action = HandleStall()) return *std::move(action);
  if (told_hold_ != reason || IsProgressDue()) return SendProgress(reason);
  awaits_replica_ = true;
  return {then};
}

std::optional<Action> Reader::HandleStall() {
  const shard::Stall stall = replica_.freshness.stall;
  const bool leaves = stall != shard::Stall::kNone && !start().stale_ok;
  if (stall != told_stall_ && !(leaves && MayRefuse())) return SendProgress();
  if (leaves) return LeaveStalled(stall);
  return std::nullopt;
}

// A node that hears no leader is probably cut off. The search for a relay would only keep its
// client from a node that is not.
Action Reader::LeaveStalled(shard::Stall stall) const {
  const bool ends = stall == shard::Stall::kNoLeader || start().stale_ok;
  return {ends ? Action::kEnd : Action::kLeave, nullptr, StallError(stall).ToGrpc(), stall};
}

Action Reader::SendProgress(std::optional<v1::ErrorReason> hold) {
  v1::TailResponse message;
  v1::TailResponse::Progress& progress = *message.mutable_progress();
  told_epoch_ = replica_.hint.epoch;
  told_caught_up_ = plan_.IsCaughtUp(replica_);
  told_stall_ = replica_.freshness.stall;
  told_hold_ = hold;
  progress.set_topic_id(start().partition.topic.value());
  progress.set_caught_up(told_caught_up_);
  if (const auto& watermark = replica_.high_watermark) {
    progress.set_high_watermark(watermark->value());
  }
  if (replica_.hint.epoch > Epoch(0)) progress.set_leader_epoch(replica_.hint.epoch.value());
  if (plan_.has_offset()) progress.set_next_offset(plan_.next().value());
  if (replica_.as_of.has_value()) EncodeDuration(*replica_.as_of, progress.mutable_as_of());
  if (told_stall_ != shard::Stall::kNone) {
    *progress.mutable_stalled() = StallInfo(told_stall_);
  } else if (!hold.has_value() && !replica_.hint.leader.has_value()) {
    hold = v1::ERROR_REASON_LEADER_NOT_AVAILABLE;
  }
  if (hold.has_value()) {
    progress.mutable_stalled()->set_domain(kErrorDomain);
    progress.mutable_stalled()->set_reason(ReasonName(*hold));
  }
  return SendWithPosition(std::move(message));
}

Action Reader::SendWithPosition(v1::TailResponse message) {
  message.set_resume_token(plan_.ResumeToken());
  if (plan_.last_epoch() > Epoch(0)) message.set_last_epoch(plan_.last_epoch().value());
  return Send(std::make_shared<TailMessage>(memory_, Serialized(message)));
}

Action Reader::SendRecords(std::shared_ptr<const TailMessage> message) {
  has_sent_records_ = true;
  if (message != nullptr) return Send(std::move(message));
  return EndWith(CallError(v1::ERROR_REASON_INTERNAL, "the records cannot be read as text"));
}

Action Reader::Send(std::shared_ptr<const TailMessage> message) {
  has_sent_ = true;
  last_message_ = now_;
  return {Action::kSend, std::move(message)};
}

}  // namespace quorum::frontend
