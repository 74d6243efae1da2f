#include "service/frontend/keys/table/table_read.h"

#include <expected>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace quorum::frontend {
namespace {

// Lets a node that has forwarded the call charge the quota.
constexpr char kScannedBytesTrailer[] = "quorum-scanned-bytes";

// Waits for the end of a tail whose range is empty.
class EndSink final : public TailSink {
 public:
  explicit EndSink(StatusDone done) : done_(std::move(done)) {}

  void Send(std::shared_ptr<const TailMessage> /*message*/) override { tail.lock()->OnSent(); }
  void End(const grpc::Status& status) override {
    if (done_ == nullptr) return;
    tail.lock()->Close();
    std::exchange(done_, nullptr)(status);
  }
  // Nobody announces the cancellation of a unary call, so each step asks for it.
  bool HasEnded() override {
    if (done_ != nullptr && cancelled()) End(RoutedCall::Cancelled().ToGrpc());
    return done_ == nullptr;
  }

  // It owns the sink.
  std::weak_ptr<PartitionTail> tail;
  std::function<bool()> cancelled;

 private:
  StatusDone done_;
};

}  // namespace

// A tail of an empty range ends as soon as its replica has `min_offset`.
void AwaitReplica(ReadParts& shared, const CallOptions& options, const std::string& topic,
                  PartitionId partition, Offset min_offset, StatusDone done) {
  v1::TailRequest request;
  request.set_topic(topic);
  request.set_no_forward(true);
  TailStart start;
  start.partition = partition;
  start.from = TailStart::From::kOffset;
  start.end = Offset(0);
  start.min_offset = min_offset;
  start.page = PageLimits{SIZE_MAX, options.deadline, options.may_forward};
  const auto sink = std::make_shared<EndSink>(std::move(done));
  const auto tail = std::make_shared<PartitionTail>(shared, request, options, sink);
  sink->tail = tail;
  sink->cancelled = options.cancelled;
  tail->Begin(start);
}

TableRead::TableRead(KeyTables& tables, const CallOptions& options, Target target, StatusDone done)
    : RoutedCall(tables.parts(), options,
                 {/*may_wait=*/options.may_forward, /*may_repeat=*/true, /*any_replica=*/true}),
      tables_(tables),
      target_(std::move(target)),
      done_(std::move(done)) {}

std::expected<FoundPartition, CallError> TableRead::Find() const {
  return LookUp(parts_, options(), target_.topic, target_.partition.index, target_.partition.topic);
}

void TableRead::TryHere() {
  has_waited_ = false;
  // A scan or a load of a replica that is behind would be in vain.
  if (tables_.Has(target_.partition)) {
    ReadTable();
  } else {
    Wait();
  }
}

void TableRead::ReadTable() {
  // The leader's table is warm, so it answers while this node loads its own.
  const bool skips_load =
      is_first_attempt_ && options().may_forward && parts_.limits.warm_tables &&
      partition().hashed_partitions > 0 &&
      parts_.hints.Find(target_.partition).leader.value_or(parts_.self.self) != parts_.self.self;
  tables_.Read(target_.topic, partition(),
               {options().deadline, options().cancelled, Then(&TableRead::OnRefreshed),
                /*heavy=*/!target_.scan_key.has_value(), target_.scan_key,
                target_.has_read_index ? target_.min_offset : kOffsetLimit, skips_load});
}

void TableRead::Wait() {
  has_waited_ = true;
  AwaitReplica(tables_.readers(), options(), target_.topic, target_.partition, target_.min_offset,
               Then(&TableRead::OnReplicaReady));
}

void TableRead::OnReplicaReady(const grpc::Status& status) {
  if (status.ok()) {
    ReadTable();
  } else {
    EndAttempt(status);
  }
}

void TableRead::OnRefreshed(const Refreshed& refreshed) {
  if (refreshed.scan != nullptr) scanned_bytes_ += refreshed.scanned_bytes;
  if (!refreshed.status.ok()) return EndAttempt(refreshed.status);
  if (refreshed.end.offset >= target_.min_offset) {
    return EndAttempt(Use(refreshed) ? grpc::Status::OK : NoMemoryForReaders().ToGrpc());
  }
  if (!has_waited_) return Wait();
  // The replica may have been rebuilt since it had the offset.
  EndAttempt(
      RetrySoon(v1::ERROR_REASON_REPLICA_BEHIND, "this node's replica is behind: retry").ToGrpc());
}

// The response is in memory twice until gRPC has sent it: as a message, and as its bytes.
bool TableRead::Reserve(size_t bytes) {
  if (options().context == nullptr) return true;
  MemoryBudget::Charge charge = TakeForResponse(parts_, 2 * bytes);
  if (!charge) return false;
  options().context->Keep(Share(std::move(charge)));
  return true;
}

void TableRead::OnForwarded(const grpc::Status& status) {
  uint64_t bytes = 0;
  if (absl::SimpleAtoi(trailers_[kScannedBytesTrailer], &bytes)) scanned_bytes_ += bytes;
  EndAttempt(status);
}

void TableRead::EndAttempt(const grpc::Status& status) {
  if (status.ok()) {
    status_ = status;
    return Ended(AttemptResult::kDone);
  }
  const google::rpc::Status error = RpcStatusOf(status);
  is_first_attempt_ = false;
  // That node has no replica, which says less than the error of another node.
  if (HasReason(error, v1::ERROR_REASON_NOT_LEADER)) return Ended(AttemptResult::kElsewhere);
  status_ = status;
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) attempt_time_ *= 2;
  // The attempt has had less time than the client allows.
  if (HasReason(error, v1::ERROR_REASON_REQUEST_TIMED_OUT) &&
      parts_.clock.Now() < options().deadline) {
    return Ended(AttemptResult::kUnknown);
  }
  // The leader may have room for the table, and only it can ask for a compaction.
  if (HasReason(error, v1::ERROR_REASON_QUOTA_EXCEEDED) && options().may_forward &&
      !std::exchange(has_met_full_node_, true) &&
      parts_.hints.Find(target_.partition).leader != parts_.self.self) {
    return Ended(AttemptResult::kElsewhere);
  }
  Ended(ResultOfRepeatable(error));
}

void TableRead::Answer() {
  if (scanned_bytes_ > 0 && options().context != nullptr) {
    ServerCall& call = *options().context;
    if (call.caller() != nullptr) call.caller()->NoteScanned(scanned_bytes_);
    if (options().forwarded) call.AddTrailer(kScannedBytesTrailer, absl::StrCat(scanned_bytes_));
  }
  // The deadline of a forwarded call has passed before the other node's answer came.
  if (status_.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED &&
      !ErrorInfoOf(RpcStatusOf(status_)).has_value()) {
    status_ = CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT, "the replica has not answered in time")
                  .ToGrpc();
  }
  done_(status_);
}

// A table needs no leader, so the error of a replica says more than one about the leader.
void TableRead::Refuse(const CallError& error) {
  const bool gave_up = error.reason() == v1::ERROR_REASON_NOT_LEADER ||
                       error.reason() == v1::ERROR_REASON_LEADER_NOT_AVAILABLE;
  if (!gave_up || status_.ok()) status_ = error.ToGrpc();
  Answer();
}

}  // namespace quorum::frontend
