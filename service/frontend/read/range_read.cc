#include "service/frontend/read/range_read.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_plan.h"
#include "service/frontend/read/text_records.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/current_catalog.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/start_error.h"
#include "service/frontend/routing/topic_ids.h"

namespace quorum::transport {

namespace {

// Checks the request as that of a Tail, whose fields have the same names and ranges.
std::optional<CallError> CheckRead(const v1::ReadRequest& request, TailStart* start) {
  if (request.start_case() == v1::ReadRequest::START_NOT_SET) {
    return InvalidField("start", "one of offset, earliest and resume_token is required");
  }
  if (request.has_max_records() && request.max_records() < 1) {
    return InvalidField("max_records", "must be at least 1");
  }
  if (request.has_max_bytes() && request.max_bytes() < 1) {
    return InvalidField("max_bytes", "must be at least 1");
  }
  v1::TailRequest tail;
  tail.set_topic(request.topic());
  if (request.has_partition()) tail.set_partition(request.partition());
  if (request.has_offset()) tail.set_offset(request.offset());
  if (request.has_earliest()) tail.set_earliest(request.earliest());
  if (request.has_resume_token()) tail.set_resume_token(request.resume_token());
  if (request.has_end_offset()) tail.set_end_offset(request.end_offset());
  if (request.has_topic_id()) tail.set_topic_id(request.topic_id());
  tail.set_min_offset(request.min_offset());
  tail.set_last_epoch(request.last_epoch());
  tail.set_as_text(request.as_text());
  std::optional<CallError> error;
  *start = CheckTail(tail, &error).value_or(TailStart{});
  if (request.has_max_records()) start->records_max = request.max_records();
  return error;
}

class RangeRead : public RoutedCall {
 public:
  // The parts of the call that live until it is finished.
  struct Call {
    const v1::ReadRequest& request;
    v1::ReadResponse& response;
    UnaryAnswer& answer;
    // Holds the memory of the answer until gRPC has sent it.
    MemoryBudget::Charge& charge;
  };

  // `start` names the id of the topic.
  RangeRead(ClientParts& parts, const CallOptions& options, Call call, const TailStart& start)
      : RoutedCall(parts, options,
                   {/*may_wait=*/options.may_forward, MayRepeat<v1::ReadRequest>(),
                    /*any_replica=*/true}),
        call_(call),
        start_(start) {}

 private:
  std::variant<FoundPartition, CallError> Find() const override {
    const std::string& topic = call_.request.topic();
    return WithTopicId(parts_, options(), topic, start_.topic_id,
                       LookUp(parts_, topic, call_.request.partition()));
  }

  void TryHere() override {
    call_.response.Clear();
    plan_.emplace(start_);
    Describe();
  }

  // Posts a call whose result goes to `handle`, on a worker.
  template <typename ShardCall, typename Result>
  void Ask(ShardCall call, void (RangeRead::*handle)(Result&)) {
    if (options().cancelled()) return Fail(Cancelled(), AttemptResult::kRefused);
    call.done = [this, self = shared_from_this(), handle](Result result) {
      parts_.workers.Post(
          [this, self, handle, shared = Share(std::move(result))] { (this->*handle)(*shared); });
    };
    if (!parts_.shards.ForPartition(partition().id).Post(std::move(call))) FailThrottled();
  }

  void Describe() {
    shard::DescribeCall call;
    call.partition = partition().id;
    Ask(std::move(call), &RangeRead::OnDescribed);
  }

  void OnDescribed(shard::PartitionDescription& own) {
    if (own.quarantine.has_value()) return Fail(ReplicaFailed(), AttemptResult::kElsewhere);
    if (own.error != raft::RaftError::kNone) return Ended(AttemptResult::kElsewhere);
    Note(own.hint);
    if (own.image.IsAwaited() && own.role == raft::RoleKind::kLeader) {
      return Fail(Restoring(), AttemptResult::kRefused);
    }
    if (own.loading) return Fail(ReplicaLoading(), AttemptResult::kElsewhere);
    if (IsOutsider(parts_, own)) return Fail(ReplicaOutside(), AttemptResult::kElsewhere);
    if (plan_->phase() == TailPlan::Phase::kNew && !plan_->Begin(own)) return AwaitMinOffset(own);
    NoteStanding(own);
    if (plan_->phase() == TailPlan::Phase::kLog) return ReadLog();
    if (plan_->phase() == TailPlan::Phase::kImage) return ReadImage();
    if (plan_->StayIn(own.image)) return Fail(ReplicaLoading(), AttemptResult::kElsewhere);
    Reset(own.image, own.image_epoch);
  }

  // `Standing` is a PartitionDescription or a ReadResult.
  template <typename Standing>
  void NoteStanding(const Standing& own) {
    call_.response.set_high_watermark(
        std::max({own.high_watermark.value_or(Offset(0)), own.exposed, own.image.end}).value());
    if (own.as_of.has_value()) EncodeDuration(*own.as_of, call_.response.mutable_as_of());
  }

  // A replica that learns nothing for kReadMax may be cut off, so the leader is asked then.
  void AwaitMinOffset(const shard::PartitionDescription& own) {
    const MonoTime now = parts_.clock.Now();
    const bool stuck =
        options().may_forward && std::exchange(waited_at_, own.exposed) == own.exposed;
    if (now < options().deadline && !stuck) {
      return Ask(AwaitNews(partition().id, own, plan_->position(),
                           std::min(options().deadline, now + kReadMax)),
                 &RangeRead::OnNews);
    }
    waited_at_.reset();
    Fail(
        CallError(v1::ERROR_REASON_REPLICA_BEHIND,
                  absl::StrCat("the read needs the records below offset ",
                               start_.min_offset.value(), ", and the replica has only those below ",
                               own.exposed.value(), ": ask again later")),
        AttemptResult::kElsewhere);
  }

  void OnNews(shard::ReadResult& read) {
    if (read.error == raft::RaftError::kThrottled) return FailThrottled();
    if (!FailIfPositionIsRefused(read)) Describe();
  }

  // Returns true if the replica has refused the position of the reader.
  bool FailIfPositionIsRefused(const shard::ReadResult& read) {
    const std::optional<CallError> error = PositionError(read, plan_->position());
    if (!error.has_value()) return false;
    const bool lost = read.fate == shard::PositionFate::kLost;
    Fail(*error, lost ? AttemptResult::kRefused : AttemptResult::kElsewhere);
    return true;
  }

  void Reset(const ImageId& image, Epoch epoch) {
    v1::TailResponse::Reset reset = plan_->Reset(partition().id, image, epoch);
    if (reset.has_snapshot()) {
      *call_.response.mutable_snapshot_begin() = std::move(reset);
      return ReadImage();
    }
    if (start_.from == TailStart::From::kEarliest) {
      call_.response.clear_snapshot_begin();
      return ReadLog();
    }
    Fail(CallError(v1::ERROR_REASON_OFFSET_OUT_OF_RANGE,
                   absl::StrCat("the records below offset ", image.end.value(),
                                " were deleted: read on from there"))
             .With("log_start", image.end.value())
             .With("log_end", call_.response.high_watermark()),
         AttemptResult::kRefused);
  }

  size_t PageBytes() const {
    const size_t limit = MessageBytes(parts_);
    if (!call_.request.has_max_bytes()) return limit;
    return std::min(limit, static_cast<size_t>(call_.request.max_bytes()));
  }

  void ReadLog() {
    if (plan_->ended()) return Succeed();
    shard::ReadCall call;
    call.partition = partition().id;
    call.from = plan_->next();
    call.position = plan_->position();
    call.max_bytes = PageBytes();
    call_.charge.Resize(call.max_bytes);
    Ask(std::move(call), &RangeRead::OnLogRead);
  }

  void OnLogRead(shard::ReadResult& read) {
    if (read.error == raft::RaftError::kThrottled) return FailThrottled();
    if (FailIfPositionIsRefused(read)) return;
    if (read.loading) return Fail(ReplicaLoading(), AttemptResult::kElsewhere);
    if (read.error != raft::RaftError::kNone) {
      return Fail(ReplicaFailed(), AttemptResult::kElsewhere);
    }
    NoteStanding(read);
    if (read.below_log_start) return Reset(read.image, read.last_epoch);
    plan_->NoteEpoch(read);
    const TailRecords records = plan_->Take(read);
    if (records.unreadable.has_value()) {
      return Fail(Unreadable(*records.unreadable), AttemptResult::kRefused);
    }
    // A page of control records alone would look like the end of the log.
    if (records.batches.empty() && !read.batches.empty() && records.next < read.exposed) {
      return ReadLog();
    }
    for (const TailBatch& batch : records.batches) {
      if (AddBatch(batch.whole.has_value() ? batch.whole->bytes() : absl::string_view(batch.cut)))
        continue;
      return Fail(Unreadable(read.batches.front().base_offset()), AttemptResult::kRefused);
    }
    Succeed();
  }

  void ReadImage() {
    const ImageCursor& cursor = plan_->cursor();
    if (cursor.done()) return Succeed();
    shard::ReadImageCall call = cursor.NextRead(PageBytes());
    call_.charge.Resize(cursor.pending_bytes() + call.max_bytes);
    Ask(std::move(call), &RangeRead::OnImageRead);
  }

  void OnImageRead(shard::ReadImageResult& read) {
    if (read.error == shard::SnapshotError::kThrottled) return FailThrottled();
    if (read.error != shard::SnapshotError::kNone) {
      plan_->NeedReset();
      return Describe();
    }
    ImagePage page = plan_->TakeImage(std::move(read.bytes));
    for (const std::string& batch : page.batches) page.malformed |= !AddBatch(batch);
    if (page.malformed) return Fail(UnreadableImage(), AttemptResult::kRefused);
    if (page.empty()) return ReadImage();
    if (page.piece.has_value()) call_.response.set_snapshot_data(*std::move(page.piece));
    Succeed();
  }

  bool AddBatch(absl::string_view bytes) {
    return call_.response.add_batches()->ParseFromArray(bytes.data(),
                                                        static_cast<int>(bytes.size()));
  }

  void Succeed() {
    v1::ReadResponse& response = call_.response;
    if (plan_->phase() == TailPlan::Phase::kImage && plan_->cursor().done()) plan_->LeaveImage();
    if (plan_->phase() == TailPlan::Phase::kLog) response.set_next_offset(plan_->next().value());
    response.set_resume_token(plan_->ResumeToken());
    if (plan_->last_epoch() > Epoch(0)) response.set_last_epoch(plan_->last_epoch().value());
    response.set_topic_id(partition().id.topic.value());
    if (call_.request.as_text()) {
      for (v1::RecordBatch& batch : *response.mutable_batches()) {
        for (v1::Record& record : *batch.mutable_records()) {
          *response.add_text_records() = TextRecordOf(batch, std::move(record));
        }
      }
      response.clear_batches();
    }
    status_ = grpc::Status::OK;
    Ended(AttemptResult::kDone);
  }

  void FailThrottled() { Fail(Throttled("this node has too much to do"), AttemptResult::kUnknown); }

  void TryAt(NodeId /*target*/, const std::shared_ptr<grpc::Channel>& channel) override {
    v1::ReadRequest request = call_.request;
    request.clear_linearizable();
    request.set_min_offset(start_.min_offset.value());
    request.set_topic_id(partition().id.topic.value());
    const size_t bytes = std::max<size_t>(PageBytes(), 1);
    request.set_max_bytes(static_cast<int64_t>(bytes));
    call_.charge.Resize(bytes);
    // The attempt is short, so that time is left for another one if the node hangs.
    const MonoTime deadline = std::min(options().deadline, parts_.clock.Now() + 2 * kReadMax);
    ForwardCall<v1::ReadResponse>(
        parts_, options().caller.get(), channel, std::move(request), deadline,
        [this, self = shared_from_this()](const grpc::Status& status, v1::ReadResponse response) {
          status_ = status;
          call_.response = std::move(response);
          if (status.ok()) return Ended(AttemptResult::kDone);
          Ended(ResultOfRepeatable(RpcStatusOf(status)));
        });
  }

  // The answer is in memory twice: as a message, and as its bytes.
  void Answer() override {
    call_.charge.Resize(call_.response.SpaceUsedLong() + call_.response.ByteSizeLong());
    call_.answer.Finish(status_);
  }

  // A Read needs no leader, so the error of a replica says more than one about the leader.
  void Refuse(const CallError& error) override {
    const bool gave_up = error.reason() == v1::ERROR_REASON_NOT_LEADER ||
                         error.reason() == v1::ERROR_REASON_LEADER_NOT_AVAILABLE;
    call_.answer.Finish(gave_up && !status_.ok() ? status_ : error.ToGrpc());
  }

  const Call call_;
  const TailStart start_;
  // Of the present attempt on this node.
  std::optional<TailPlan> plan_;
  // The offset that the replica had exposed before the last wait.
  std::optional<Offset> waited_at_;
};

// The topic id is fixed here, so that the watermark and the records belong to the same topic.
void Begin(ClientParts& parts, const CallOptions& options, RangeRead::Call call, TailStart start) {
  const std::string& topic = call.request.topic();
  const std::variant<FoundPartition, CallError> found = WithTopicId(
      parts, options, topic, start.topic_id, LookUp(parts, topic, call.request.partition()));
  if (const auto* error = std::get_if<CallError>(&found)) {
    return call.answer.Finish(error->ToGrpc());
  }
  const PartitionId partition = std::get<FoundPartition>(found).id;
  start.topic_id = partition.topic;
  auto read = [&parts, options, call, start](const grpc::Status& status, Offset watermark) mutable {
    if (!status.ok()) return call.answer.Finish(status);
    start.min_offset = std::max(start.min_offset, watermark);
    std::make_shared<RangeRead>(parts, options, call, start)->Start();
  };
  if (!call.request.linearizable()) return read(grpc::Status::OK, Offset(0));
  AskLeaderWatermark(parts, options, topic, partition, std::move(read));
}

}  // namespace

void ServeRead(const ClientCall<v1::ReadRequest, v1::ReadResponse>& served) {
  ClientParts& parts = served.parts;
  const v1::ReadRequest& request = served.request;
  const CallOptions& options = served.options;
  const auto charge = Share(parts.memory.Take(MemoryUse::kRecords, request.SpaceUsedLong()));
  served.context.Keep(charge);
  TailStart start;
  std::optional<CallError> error = CheckRead(request, &start);
  if (!error.has_value() && !*charge) error = NoMemoryForReaders();
  if (error.has_value()) return served.Fail(*error);
  const RangeRead::Call call{request, *served.response, *served.answer, *charge};
  const auto known = [&parts, &request] {
    return parts.catalog.FindTopic(request.topic()) != nullptr;
  };
  AwaitCatalog(parts, options, known, [&parts, options, call, start] {
    SettleTopicIds(
        parts, options, IsAheadOfCatalog(parts, call.request.topic(), start.topic_id),
        [&parts, call, start](const CallOptions& settled) { Begin(parts, settled, call, start); });
  });
}

}  // namespace quorum::transport
