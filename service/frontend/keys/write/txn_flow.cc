#include "service/frontend/keys/write/txn_flow.h"

#include <expected>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/frontend/keys/table/key_topic.h"
#include "service/frontend/keys/write/txn_attempt.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/write/init_producer.h"

namespace quorum::frontend {
namespace {

// In the metadata of COMMIT_UNKNOWN.
constexpr char kFinalKey[] = "final";

bool RefusesProducer(const google::rpc::Status& error) {
  return HasReason(error, v1::ERROR_REASON_PRODUCER_FENCED) ||
         HasReason(error, v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE) ||
         HasReason(error, v1::ERROR_REASON_UNKNOWN_PRODUCER);
}

// For an error that does not prove a refusal.
bool IsRetryable(const grpc::Status& status, const google::rpc::Status& error) {
  if (MetadataText(error, kFinalKey).has_value()) return false;
  return status.error_code() == grpc::StatusCode::UNAVAILABLE ||
         status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED ||
         !ErrorInfoOf(error).has_value();
}

// A version and an owner never return. Any other condition may hold again when a delayed attempt
// arrives.
bool StaysFalse(const v1::TxnRequest::Condition& condition) {
  return condition.has_if_version() || condition.has_if_owner();
}

// The libraries choose the position by the hash of the whole key. Under the prefix partitioner it
// may thus be another partition's, and could wrongly prove that the first attempt is not stored.
OffsetAndEpoch CommittedBefore(const KeyWrite& write, const FoundPartition& partition) {
  const bool is_foreign =
      partition.partitioner == KeyPartitioner::kPrefix && !write.txn.request().has_partition();
  if (is_foreign && !Planted(Plant::kForeignCommittedOffsetCounts)) return {};
  return write.committed_before;
}

class TxnFlow final : public RoutedCall {
 public:
  TxnFlow(TxnParts& shared, const CallOptions& options, PartitionId id,
          std::shared_ptr<const KeyWrite> write, OffsetAndEpoch committed_before)
      : RoutedCall(shared.tables.parts(), options,
                   {/*may_wait=*/!options.forwarded, /*may_repeat=*/true}),
        shared_(shared),
        id_(id),
        write_(std::move(write)),
        committed_before_(committed_before) {}

 private:
  const v1::TxnRequest& request() const { return write_->txn.request(); }
  std::optional<ProducerStamp> stamp() const {
    return slot_.has_value() ? slot_->stamp : write_->stamp;
  }
  // An attempt of this node or of its client may have committed.
  bool IsInDoubt() const { return has_unknown_ || write_->retry; }

  std::expected<FoundPartition, CallError> Find() const override {
    return FindToAppend(parts_, options(), request().topic(), id_.index, id_.topic);
  }

  StampSlots::Kind kind() const {
    if (was_throttled_) return StampSlots::kThrottled;
    const bool acquires = !request().conditions().empty() && request().conditions(0).if_absent();
    if (write_->txn.HasTtl() && !acquires) return StampSlots::kRenewal;
    return request().conditions().empty() ? StampSlots::kPlain : StampSlots::kConditional;
  }

  bool IsRenewal() const { return slot_.has_value() && slot_->kind == StampSlots::kRenewal; }

  // A throttled write that commits after its deadline takes the room of a timely one.
  bool HasTimeToRetry() const {
    const MonoTime now = parts_.clock.Now();
    return options().deadline - now > shared_.slots.AnswerTime(id_, now) * 3 / 2 ||
           Planted(Plant::kThrottledWriteIgnoresDeadline);
  }

  static CallError NoRoomInTime() {
    return Throttled(ThrottleCause::kRetryDeadline,
                     "more writes arrive at this partition than it can commit in time");
  }

  // Returns false if the write waits for a slot instead, or has ended.
  bool BeginAttempt() {
    if (was_throttled_ && !has_unknown_ && !IsRenewal() && !HasTimeToRetry()) {
      Refuse(NoRoomInTime());
      return false;
    }
    attempt_began_ = parts_.clock.Now();
    // No earlier attempt can commit, so none lies below this position.
    if (!IsInDoubt() || Planted(Plant::kRetryTakesNewPosition)) {
      committed_before_ = parts_.hints.FindCommitted(id_);
    }
    // A call that this node may not forward, it does not repeat either.
    if (stamp().has_value() || !options().may_forward) return true;
    if (std::exchange(may_skip_queue_, false)) return true;
    // Once it is queued, the write may go on in another thread, and end.
    Scheduler& scheduler = parts_.scheduler;
    const Duration left = options().deadline - parts_.clock.Now();
    const StampSlots::Kind queue = kind();
    const StampSlots::Offer offer =
        shared_.slots.Take(id_, queue, attempt_began_, Then(&TxnFlow::OnSlot));
    if (!offer.ticket.has_value()) {
      UseSlot(offer.taken);
      has_queued_ = has_queued_ || offer.freed;
      return true;
    }
    scheduler.RunAfter(left, [this, weak = weak_from_this(), queue, ticket = *offer.ticket] {
      if (const std::shared_ptr<RoutedCall> self = weak.lock()) LeaveQueue(queue, ticket);
    });
    return false;
  }

  void UseSlot(const std::optional<StampSlots::Taken>& slot) {
    slot_ = slot;
    if (!slot_.has_value() || slot_->stamp.epoch == 0) StockProducerIds(parts_);
  }

  void OnSlot(const std::optional<StampSlots::Taken>& slot) {
    UseSlot(slot);
    has_queued_ = true;
    may_skip_queue_ = !slot.has_value();
    parts_.workers.Post([this, self = shared_from_this()] { Begin(); });
  }

  void LeaveQueue(StampSlots::Kind queue, uint64_t ticket) {
    if (!shared_.slots.Withdraw(id_, queue, ticket)) return;
    Refuse(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                     "earlier writes to the partition were still under way when the timeout "
                     "expired: nothing was written, so retry"));
  }

  void ReleaseSlot(StampSlots::Outcome outcome) {
    if (!slot_.has_value()) return;
    const MonoTime now = parts_.clock.Now();
    shared_.slots.Release(id_, *std::exchange(slot_, std::nullopt), outcome, now,
                          now - attempt_began_);
  }

  void TryHere() override {
    if (!BeginAttempt()) return;
    StartAttempt(shared_.tables, *shared_.turns,
                 {options(), partition(), write_->txn,
                  Planted(Plant::kLocalAttemptIsUnstamped) ? write_->stamp : stamp(), IsInDoubt(),
                  committed_before_, Then(&TxnFlow::OnLocalAnswer)});
  }

  void OnLocalAnswer(const grpc::Status& status, v1::CommitResponse response) {
    if (status.ok() && write_->txn.HasTtl()) {
      shared_.expiry->NoteLeasedPut(request().topic(), partition());
    }
    OnAnswer(status, std::move(response));
  }

  v1::TxnRequest PlacedRequest() const {
    v1::TxnRequest placed = request();
    placed.set_partition(id_.index);
    placed.set_topic_id(id_.topic.value());
    return placed;
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    if (!BeginAttempt()) return;
    const std::optional<ProducerStamp> sent = stamp();
    if (!sent.has_value()) return ForwardPlain(*channel);
    v1::CommitRequest commit;
    *commit.mutable_txn() = PlacedRequest();
    commit.mutable_producer()->set_producer_id(sent->id);
    commit.mutable_producer()->set_producer_epoch(sent->epoch);
    commit.mutable_producer()->set_base_sequence(0);
    commit.set_retry(IsInDoubt());
    if (IsInDoubt()) {
      commit.set_committed_offset(committed_before_.offset.value());
      commit.set_committed_epoch(committed_before_.epoch.value());
    }
    const Duration timeout = MarkForwarded(parts_, options().deadline, commit.mutable_txn());
    const auto done = [this, self = shared_from_this()](const grpc::Status& status,
                                                        v1::CommitResponse response) {
      OnAnswer(status, std::move(response));
    };
    CallUnary<v1::CommitResponse>(*channel, PrincipalOf(options().caller.get()), commit, timeout,
                                  UntilReplaced(done, LeaderReplaced(), v1::CommitResponse()));
  }

  GiveUp GiveUpRule() const override {
    return stamp().has_value() ? GiveUp::kIfReplaced : GiveUp::kIfReplacedAndSilent;
  }

  void ForwardPlain(PeerChannel& channel) {
    ForwardAttempt<v1::TxnResponse>(channel, options().caller.get(), PlacedRequest(),
                                    options().deadline, Then(&TxnFlow::OnPlainAnswer));
  }

  void OnPlainAnswer(const grpc::Status& status, v1::TxnResponse response) {
    v1::CommitResponse wrapped;
    *wrapped.mutable_txn() = std::move(response);
    OnAnswer(status, std::move(wrapped));
  }

  void OnAnswer(const grpc::Status& status, v1::CommitResponse response) {
    status_ = status;
    response_ = std::move(response);
    const google::rpc::Status error = RpcStatusOf(status);
    if (slot_.has_value() && !has_unknown_ && (response_.duplicate() || RefusesProducer(error))) {
      // Readers see the ids, and somebody else has used this one.
      ReleaseSlot(StampSlots::Outcome::kSpoiled);
      return Ended(AttemptResult::kElsewhere);
    }
    if (status.ok() && !response_.txn().entries().empty()) {
      const v1::KeyEntry& entry = response_.txn().entries(0);
      parts_.hints.NoteCommitted(id_, {Offset(entry.offset() + 1), Epoch(entry.leader_epoch())});
    }
    if (status.ok()) return Ended(AttemptResult::kDone);
    AttemptResult result = ResultOf(error, IsRefused(error));
    if (result == AttemptResult::kUnknown) {
      if (!stamp().has_value() && options().may_forward) ++shared_.unknown_unstamped_writes;
      if (!stamp().has_value() || !IsRetryable(status, error)) {
        return Ended(AttemptResult::kUnknownAndFinal);
      }
      has_unknown_ = true;
      if (options().may_forward) ++shared_.repeated_writes;
    } else if (has_unknown_ && (HasReason(error, v1::ERROR_REASON_THROTTLED) ||
                                HasReason(error, v1::ERROR_REASON_REQUEST_TIMED_OUT))) {
      result = AttemptResult::kUnknown;
    } else if ((has_queued_ || IsRenewal()) && HasReason(error, v1::ERROR_REASON_THROTTLED) &&
               !Planted(Plant::kFreedWriteFailsIfThrottled)) {
      // Freed writes have filled the leader. This one would have succeeded in the queue or in the
      // reserve, so it returns to the queue, or backs off if it has a slot.
      was_throttled_ = true;
      shared_.slots.NoteThrottled(id_, parts_.clock.Now());
      result = AttemptResult::kElsewhere;
    }
    Ended(result);
  }

  void Answer() override {
    if (!stamp().has_value() && options().may_forward && status_.ok()) ++shared_.unstamped_writes;
    const bool answered =
        status_.ok() || HasReason(RpcStatusOf(status_), v1::ERROR_REASON_CONDITION_FAILED);
    ReleaseSlot(answered ? StampSlots::Outcome::kAnswered : StampSlots::Outcome::kNoAnswer);
    // The duplicate is this node's own, so the client must not take it for another write.
    if (has_unknown_ && !Planted(Plant::kRelayKeepsDuplicateMark)) response_.clear_duplicate();
    const bool is_certain = status_.ok() || !IsInDoubt() || Planted(Plant::kTxnRefusalHidesUnknown);
    write_->done(is_certain ? status_ : ErrorInDoubt(), std::move(response_));
  }

  void Refuse(const CallError& error) override {
    // The route blames the leader's absence for each deadline that passes between two attempts.
    const bool found_no_room = was_throttled_ && parts_.clock.Now() >= options().deadline;
    const bool is_named = error.reason() == v1::ERROR_REASON_THROTTLED;
    status_ = CallError(found_no_room && !is_named ? NoRoomInTime() : error).Refused().ToGrpc();
    Answer();
  }

  grpc::Status ErrorInDoubt() const {
    const google::rpc::Status error = RpcStatusOf(status_);
    const bool is_false = HasReason(error, v1::ERROR_REASON_CONDITION_FAILED);
    const int64_t index = MetadataNumber(error, "condition").value_or(-1);
    if (is_false && index >= 0 && index < request().conditions_size() &&
        StaysFalse(request().conditions(static_cast<int>(index)))) {
      return status_;
    }
    const bool is_final = is_false || RefusesProducer(error);
    // A client knows of its own earlier attempts.
    if (!is_final && (!has_unknown_ || HasReason(error, v1::ERROR_REASON_COMMIT_UNKNOWN))) {
      return status_;
    }
    CallError unknown(
        v1::ERROR_REASON_COMMIT_UNKNOWN,
        absl::StrCat("an attempt got no answer, so the write may be stored. The last one failed: ",
                     is_false   ? "a condition is false now"
                     : is_final ? "the partition no longer knows its stamp"
                                : status_.error_message()));
    if (parts_.clock.Now() < options().deadline) unknown.WithCode(grpc::StatusCode::UNAVAILABLE);
    if (is_final) unknown.With(kFinalKey, "true");
    return unknown.ToGrpc();
  }

  TxnParts& shared_;
  const PartitionId id_;
  const std::shared_ptr<const KeyWrite> write_;
  std::optional<StampSlots::Taken> slot_;
  // See shard::AppendCall.
  OffsetAndEpoch committed_before_;
  // A stamped attempt of this node has an unknown outcome.
  bool has_unknown_ = false;
  // StampSlots has freed the write for its next attempt.
  bool may_skip_queue_ = false;
  bool has_queued_ = false;
  MonoTime attempt_began_;
  bool was_throttled_ = false;
  v1::CommitResponse response_;
};

}  // namespace

TxnParts::TxnParts(const std::shared_ptr<KeyTables>& key_tables)
    : tables(*key_tables),
      turns(std::make_shared<Turns>(key_tables)),
      expiry(std::make_shared<Expiry>(key_tables, turns)),
      slots(
          tables.parts().limits.stamp_slots,
          [&parts = tables.parts()](int64_t spared) { return parts.producer_ids.Take(spared); },
          [&parts = tables.parts()](TopicId id) {
            return parts.catalog.FindTopic(id) != nullptr;
          }) {}

void StartTxn(TxnParts& shared, const CallOptions& options, KeyWrite write) {
  const std::shared_ptr<const KeyWrite> kept = Share(std::move(write));
  const auto refuse = [kept](CallError error) { kept->done(error.Refused().ToGrpc(), {}); };
  ClientParts& parts = shared.tables.parts();
  if (const auto error = kept->txn.Check(parts.limits)) return refuse(*error);
  const auto start = [&shared, kept, refuse](const KeyTopic& topic) {
    // A key may hash to a partition that another member owns.
    if (kept->txn.Owner().has_value() && !topic.partition.has_value() &&
        topic.view->partitions.size() > 1) {
      return refuse(InvalidField("partition",
                                 "is required with if_owner, because the topic has several: name "
                                 "the partition of the grant"));
    }
    const auto found = topic.PlaceOf(kept->txn.first_key());
    if (!found) return refuse(found.error());
    const auto& partition = *found;
    if (const auto error = kept->txn.Check(partition)) return refuse(*error);
    std::make_shared<TxnFlow>(shared, topic.options, partition.id, kept,
                              CommittedBefore(*kept, partition))
        ->Start();
  };
  FindKeyTopic(parts, options, TopicAskedBy(kept->txn.request()), start, refuse);
}

}  // namespace quorum::frontend
