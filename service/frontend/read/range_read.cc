// Serves Read: one page of the log or of an image, from any replica.
//
// This node's own replica is asked first, by a PartitionTail that ends after one message with
// records. If that replica cannot answer, the call is forwarded, with the leader's watermark as its
// `min_offset`.
//
// Thread: a poller; an answer with records is made on a worker.

#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "service/frontend/read/handlers.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_plan.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/routed_call.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {

namespace {

// Checks the request as that of a Tail, whose fields have the same names and ranges.
std::expected<TailStart, CallError> CheckRead(const v1::ReadRequest& request) {
  if (request.start_case() == v1::ReadRequest::START_NOT_SET) {
    return std::unexpected(
        InvalidField("start", "one of offset, earliest and resume_token is required"));
  }
  if (request.has_max_records() && request.max_records() < 1) {
    return std::unexpected(InvalidField("max_records", "must be at least 1"));
  }
  if (request.has_max_bytes() && request.max_bytes() < 1) {
    return std::unexpected(InvalidField("max_bytes", "must be at least 1"));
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
  tail.set_restored_offsets(request.restored_offsets());
  tail.set_linearizable(request.linearizable() || !AcceptsStale(request));
  auto start = CheckTail(tail);
  if (!start) return start;
  if (request.has_max_records()) start->records_max = request.max_records();
  start->page.emplace();
  if (request.has_max_bytes()) start->page->bytes_max = static_cast<size_t>(request.max_bytes());
  return start;
}

// Turns the messages of one attempt on this node into a page.
class PageOutlet final : public TailSink {
 public:
  PageOutlet(v1::ReadResponse& page, std::function<bool()> cancelled,
             std::function<void(const grpc::Status&)> done)
      : page_(page), cancelled_(std::move(cancelled)), done_(std::move(done)) {}

  void Send(std::shared_ptr<const TailMessage> message) override {
    grpc::ByteBuffer bytes = message->bytes;
    v1::TailResponse part;
    if (!grpc::SerializationTraits<v1::TailResponse>::Deserialize(&bytes, &part).ok()) {
      const TailPlan& plan = tail->reader().plan();
      return End(
          (plan.has_offset() ? Unreadable(plan.start().offset) : UnreadableImage()).ToGrpc());
    }
    if (part.has_reset()) page_.clear_snapshot_begin();
    if (part.reset().has_snapshot()) *page_.mutable_snapshot_begin() = part.reset();
    if (part.has_records())
      page_.mutable_batches()->Swap(part.mutable_records()->mutable_batches());
    if (part.has_text_records()) {
      page_.mutable_text_records()->Swap(part.mutable_text_records()->mutable_records());
    }
    if (part.has_snapshot_piece()) {
      page_.set_snapshot_data(std::move(*part.mutable_snapshot_piece()->mutable_data()));
    }
    tail->OnSent();
  }

  void End(const grpc::Status& status) override {
    const std::shared_ptr<PartitionTail> ended = std::exchange(tail, nullptr);
    if (ended == nullptr) return;
    ended->Close();
    if (status.ok()) AddPosition(ended->reader());
    std::exchange(done_, nullptr)(status);
  }

  // Nobody announces the cancellation of a unary call, so each step asks for it.
  bool HasEnded() override {
    if (tail != nullptr && cancelled_()) End(RoutedCall::Cancelled().ToGrpc());
    return tail == nullptr;
  }

  // The tail and the outlet own each other until the end.
  std::shared_ptr<PartitionTail> tail;

 private:
  void AddPosition(const Reader& reader) {
    const TailPlan& plan = reader.plan();
    page_.set_high_watermark(CommittedEnd(reader.replica()).value());
    if (const auto& as_of = reader.replica().as_of) EncodeDuration(*as_of, page_.mutable_as_of());
    const std::optional<OffsetAndEpoch> restored = plan.restored_position();
    const OffsetAndEpoch next = restored.value_or(OffsetAndEpoch{plan.next(), plan.last_epoch()});
    if (plan.has_offset() || restored.has_value()) page_.set_next_offset(next.offset.value());
    page_.set_resume_token(plan.ResumeToken());
    if (next.epoch > Epoch(0)) page_.set_last_epoch(next.epoch.value());
    page_.set_topic_id(plan.start().partition.topic.value());
  }

  v1::ReadResponse& page_;
  const std::function<bool()> cancelled_;
  std::function<void(const grpc::Status&)> done_;
};

// The caller keeps all of this alive until `finish` has run.
struct PageCall {
  const v1::ReadRequest& request;
  v1::ReadResponse* response;
  // Holds the memory of the answer.
  MemoryBudget::Charge& charge;
  std::function<void(const grpc::Status&)> finish;
};

class RangeRead : public RoutedCall {
 public:
  // `start` comes from LocateReader.
  RangeRead(ReadParts& shared, const CallOptions& options, const PageCall& call,
            const TailStart& start)
      : RoutedCall(shared.parts, options,
                   {/*may_wait=*/options.may_forward, MayRepeat<v1::ReadRequest>(),
                    /*any_replica=*/true}),
        shared_(shared),
        call_(call),
        start_(start) {}

 private:
  std::expected<FoundPartition, CallError> Find() const override {
    const std::string& topic = call_.request.topic();
    return LookUp(parts_, options(), topic, call_.request.partition(), start_.partition.topic);
  }

  void TryHere() override {
    call_.response->Clear();
    const auto done = [this, self = shared_from_this()](const grpc::Status& status) {
      const google::rpc::Status error = RpcStatusOf(status);
      // This node has no replica, which says less than the error of another node.
      if (HasReason(error, v1::ERROR_REASON_NOT_LEADER)) return Ended(AttemptResult::kElsewhere);
      status_ = status;
      Ended(status.ok() ? AttemptResult::kDone : ResultOfRepeatable(error));
    };
    v1::TailRequest request;
    request.set_topic(call_.request.topic());
    request.set_no_forward(true);
    const auto outlet = std::make_shared<PageOutlet>(*call_.response, options().cancelled, done);
    const auto tail = std::make_shared<PartitionTail>(shared_, request, options(), outlet);
    outlet->tail = tail;
    tail->Begin(start_);
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    v1::ReadRequest request = call_.request;
    request.clear_linearizable();
    request.set_min_offset(start_.min_offset.value());
    request.set_topic_id(partition().id.topic.value());
    request.set_restored_offsets(start_.restored_offsets);
    const size_t bytes = std::clamp<size_t>(MessageBytesMax(parts_), 1, start_.page->bytes_max);
    request.set_max_bytes(static_cast<int64_t>(bytes));
    call_.charge.Resize(bytes);
    // The attempt is short, so that time is left for another one if the node hangs.
    const MonoTime deadline = std::min(options().deadline, parts_.clock.Now() + 2 * kPageWaitMax);
    ForwardAttempt<v1::ReadResponse>(
        *channel, options().caller.get(), std::move(request), deadline,
        [this, self = shared_from_this()](const grpc::Status& status, v1::ReadResponse response) {
          status_ = status;
          *call_.response = std::move(response);
          if (status.ok()) return Ended(AttemptResult::kDone);
          Ended(ResultOfRepeatable(RpcStatusOf(status)));
        });
  }

  // The answer is in memory twice: as a message, and as its bytes.
  void Answer() override {
    call_.charge.Resize(call_.response->SpaceUsedLong() + call_.response->ByteSizeLong());
    std::exchange(call_.finish, nullptr)(status_);
  }

  // Any replica serves the page, so the error of a replica says more than one about the leader.
  void Refuse(const CallError& error) override {
    const bool gave_up = error.reason() == v1::ERROR_REASON_NOT_LEADER ||
                         error.reason() == v1::ERROR_REASON_LEADER_NOT_AVAILABLE;
    std::exchange(call_.finish, nullptr)(gave_up && !status_.ok() ? status_ : error.ToGrpc());
  }

  ReadParts& shared_;
  PageCall call_;
  const TailStart start_;
};

void StartRangeRead(ReadParts& shared, const CallOptions& options, PageCall call) {
  auto start = CheckRead(call.request);
  if (!start) return call.finish(start.error().ToGrpc());
  if (!call.charge) return call.finish(NoMemoryForReaders().ToGrpc());
  start->page->deadline = options.deadline;
  start->page->may_forward = options.may_forward;
  LocateReader(shared.parts, options, call.request.topic(), *start,
               [&shared, options, call](const grpc::Status& status, const TailStart& located) {
                 if (!status.ok()) return call.finish(status);
                 std::make_shared<RangeRead>(shared, options, call, located)->Start();
               });
}

}  // namespace

void ServeRead(ReadParts& shared, const ClientCall<v1::ReadRequest, v1::ReadResponse>& served) {
  const auto charge =
      Share(served.parts.memory.Take(MemoryUse::kRecords, served.request.SpaceUsedLong()));
  served.context.Keep(charge);
  const auto finish = [served](const grpc::Status& status) { served.Finish(status); };
  StartRangeRead(shared, served.options, {served.request, served.response, *charge, finish});
}

void ReadPage(ReadParts& shared, CallOptions options, v1::ReadRequest request,
              std::function<void(const grpc::Status&, const v1::ReadResponse&)> done) {
  struct Page {
    MemoryBudget::Charge charge;
    v1::ReadRequest request;
    v1::ReadResponse response;
  };
  ClientParts& parts = shared.parts;
  const auto page = Share(Page{
      parts.memory.Take(MemoryUse::kRecords, request.SpaceUsedLong()), std::move(request), {}});
  const auto finish = [&parts, page, done = std::move(done)](const grpc::Status& status) {
    if (!status.ok()) {
      // The parts may end with the caller.
      page->charge = {};
      return done(status, {});
    }
    parts.fair_workers.Post(TopicId(page->request.topic_id()), FairWorkers::Load::kStreams,
                            [page, done] {
                              const MemoryBudget::Charge charge = std::move(page->charge);
                              done(grpc::Status::OK, page->response);
                            });
  };
  options.caller = nullptr;
  StartRangeRead(shared, options, {page->request, &page->response, page->charge, finish});
}

}  // namespace quorum::frontend
