// A stream has no loop. Each action starts one asynchronous operation, whose completion is the next
// event of the reader. Completions with records move to the workers, because the thread of the
// shard has no time to encode them.
//
// The client, the shard, a timer, or another node can end the stream at any moment, each on its own
// thread. So every completion first asks whether it has ended.

#include "service/frontend/read/partition_tail.h"

#include <algorithm>
#include <chrono>
#include <type_traits>
#include <utility>
#include <variant>

#include "service/frontend/read/reading.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/time_search.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

constexpr Duration kFailedReadPause = std::chrono::milliseconds(50);

}  // namespace

PartitionTail::PartitionTail(ReadParts& shared, v1::TailRequest request, CallOptions options,
                             std::shared_ptr<TailSink> sink)
    : shared_(shared),
      parts_(shared.parts),
      response_timer_(std::make_shared<ResponseTimer>(parts_.clock, parts_.scheduler)),
      sink_(std::move(sink)),
      options_(std::move(options)),
      request_(std::move(request)) {
  // Completions of the stream may outlive the call.
  options_.context = nullptr;
  options_.cancelled = [sink = sink_] { return sink->HasEnded(); };
  // The leader is asked for its watermark even with `no_forward`.
  options_.may_forward = true;
}

void PartitionTail::Open() {
  const auto start = CheckTail(request_);
  if (!start) return sink_->End(start.error().ToGrpc());
  if (!parts_.memory.Take(MemoryUse::kRecords, 1)) return sink_->End(NoMemoryForReaders().ToGrpc());
  options_.deadline = LongestWait(parts_, options_);
  LocateReader(parts_, options_, request_.topic(), *start,
               [self = shared_from_this()](const grpc::Status& status, const TailStart& located) {
                 if (status.ok()) {
                   self->Begin(located);
                 } else {
                   self->sink_->End(status);
                 }
               });
}

void PartitionTail::Begin(const TailStart& start) {
  if (sink_->HasEnded()) return;
  {
    // Close reads it.
    MutexLock lock(&mutex_);
    partition_ = start.partition;
  }
  // From here on the stream belongs to this topic, also on other nodes.
  request_.set_topic_id(partition_.topic.value());
  // The id that was just added must not give the field an effect on another node.
  request_.set_restored_offsets(start.restored_offsets);
  reader_.emplace(start, parts_.memory, parts_.clock.Now(), &shared_.restored);
  Describe();
}

void PartitionTail::Do(const Reader::Action& action) {
  using Action = Reader::Action;
  const std::shared_ptr<PartitionTail> self = shared_from_this();
  switch (action.kind) {
    case Action::kDescribe:
      return Describe();
    case Action::kRetry:
      return parts_.scheduler.RunAfter(kFailedReadPause, [self] {
        if (!self->sink_->HasEnded()) self->Describe();
      });
    case Action::kSearch:
      return Search();
    case Action::kReadLog:
      if (reader_->plan().next() < reader_->replica().exposed) {
        return sink_->AwaitReservation([self] { self->ReadLog(); });
      }
      sink_->GiveUpReservation();
      return ReadLog();
    case Action::kWait:
      sink_->GiveUpReservation();
      return Wait();
    case Action::kReadImage:
      return sink_->AwaitReservation([self] { self->ReadImage(); });
    case Action::kSend:
      if (Hold(0)) sink_->Send(action.message);
      return;
    case Action::kLeave:
      return RelayOr(action.status, action.stall);
    case Action::kNoReplica:
      return RelayWithoutReplica();
    case Action::kEnd:
      return sink_->End(action.status);
  }
}

template <typename Call, typename Done>
void PartitionTail::Post(Call call, Done done) {
  const std::optional<PageLimits>& page = reader_->plan().start().page;
  const MonoTime due = parts_.clock.Now() + kShardAnswerMax;
  const MonoTime latest = page.has_value() && page->deadline > due ? page->deadline : kNever;
  const uint64_t ticket = response_timer_->Expect(due, [self = shared_from_this(), latest] {
    if (self->MustEnd(/*checks_topic=*/false)) return;
    if (self->parts_.clock.Now() < latest) return self->Step(Reader::Unanswered{});
    self->sink_->End(
        Throttled(ThrottleCause::kDiskReads, "other reads keep this node's disk busy").ToGrpc());
  });
  if constexpr (!std::is_same_v<Call, shard::DescribeCall>) {
    call.renew = [timer = response_timer_, ticket, latest] {
      return timer->Postpone(ticket, kShardAnswerMax, latest);
    };
  }
  call.done = [watch = response_timer_, ticket, done = std::move(done)](auto result) {
    if (watch->Claim(ticket)) done(std::move(result));
  };
  if (!parts_.shards.ForPartition(partition_).Post(std::move(call))) {
    sink_->End(ShardQueueFull().ToGrpc());
  }
}

void PartitionTail::PostBulk(std::function<void()> work) {
  using Load = FairWorkers::Load;
  const bool is_page = reader_->plan().start().page.has_value();
  parts_.fair_workers.Post(partition_.topic, is_page ? Load::kCalls : Load::kStreams,
                           std::move(work));
}

bool PartitionTail::MustEnd(bool checks_topic) {
  if (sink_->HasEnded()) return true;
  // A page answers a unary call.
  const bool in_grace =
      parts_.in_grace.load() && reader_ && reader_->plan().start().page.has_value();
  std::optional<CallError> error =
      in_grace ? RefuseOtherCluster(parts_, "") : RefuseCall(parts_, "");
  // Looked up by id, because a new topic may have the same name.
  if (!error.has_value() && checks_topic && parts_.catalog.FindTopic(partition_.topic) == nullptr) {
    const auto found =
        LookUp(parts_, options_, request_.topic(), partition_.index, partition_.topic);
    if (!found) error = found.error();
  }
  if (error.has_value()) sink_->End(error->ToGrpc());
  return error.has_value();
}

void PartitionTail::Describe() {
  shard::DescribeCall call;
  call.partition = partition_;
  Post(std::move(call), [self = shared_from_this()](const shard::PartitionDescription& replica) {
    if (self->MustEnd(/*checks_topic=*/true)) return;
    self->Step(Reader::Described{replica, IsOutsider(self->parts_, replica)});
  });
}

void PartitionTail::Search() {
  const shard::ReplicaStatus& replica = reader_->replica();
  SearchTime(parts_.shards.ForPartition(partition_),
             {partition_, reader_->plan().start().timestamp_ms, replica.image.end, replica.exposed})
      .Start([self = shared_from_this()](std::optional<Offset> found) {
        if (!self->sink_->HasEnded()) self->Step(Reader::Searched{found});
      });
}

size_t PartitionTail::MessageBytes() const {
  const auto& page = reader_->plan().start().page;
  return std::min(MessageBytesMax(parts_), page.has_value() ? page->bytes_max : SIZE_MAX);
}

void PartitionTail::ReadLog() {
  shard::ReadCall call = reader_->NextRead();
  // The records of a read with such news are dropped, so it reads only one batch.
  call.max_bytes = reader_->HasEpochChanged() ? 1 : MessageBytes();
  if (reader_->plan().start().page.has_value() && !Hold(call.max_bytes)) return;
  Post(std::move(call), [self = shared_from_this()](shard::ReadResult result) {
    if (self->sink_->HasEnded()) return;
    const auto read = Share(SharedRead{std::move(result)});
    if (read->result.batches.empty()) return self->OnRead(*read);
    self->PostBulk([self, read] { self->OnRead(*read); });
  });
}

void PartitionTail::Wait() {
  uint64_t number = 0;
  {
    MutexLock lock(&mutex_);
    if (closed_) return;
    if (number_ == 0) number_ = shared_.feeds->Join(partition_, sink_->Filters());
    number = number_;
  }
  shard::ReadCall call = reader_->NextWait();
  // Other tails share the call, so the limit of a page does not count.
  call.max_bytes = MessageBytesMax(parts_);
  const std::shared_ptr<PartitionTail> self = shared_from_this();
  const uint64_t ticket = response_timer_->Expect(reader_->WaitDeadline(), [self] {
    if (!self->MustEnd(/*checks_topic=*/false)) self->Step(Reader::WaitEnded{});
  });
  shared_.feeds->Wait(number, ticket, call, [self, ticket](SharedRead& read) {
    if (self->response_timer_->Claim(ticket)) self->OnRead(read);
  });
}

void PartitionTail::OnRead(SharedRead& read) {
  const bool has_batches = !read.result.batches.empty();
  if (MustEnd(/*checks_topic=*/!has_batches)) return;
  Step(Reader::LogRead{read, !has_batches || sink_->TakesRecords()});
}

void PartitionTail::ReadImage() {
  shard::ReadImageCall call = reader_->plan().NextImageRead(MessageBytes());
  if (!Hold(reader_->plan().pending_image_bytes() + call.max_bytes)) return;
  Post(std::move(call), [self = shared_from_this()](shard::ReadImageResult result) {
    if (self->sink_->HasEnded()) return;
    self->PostBulk([self, read = Share(std::move(result))] {
      if (self->MustEnd(/*checks_topic=*/false)) return;
      if (self->Hold(self->reader_->plan().pending_image_bytes())) {
        self->Step(Reader::ImageRead{*read});
      }
    });
  });
}

// Close may release the charge as soon as the stream has ended, so the lock covers the change.
bool PartitionTail::Hold(size_t bytes) {
  MutexLock lock(&mutex_);
  if (closed_) return false;
  charge_ = parts_.memory.Hold(MemoryUse::kRecords, bytes);
  return true;
}

void PartitionTail::RelayWithoutReplica() {
  const shard::LeaderHint hint = parts_.hints.Find(partition_);
  // Without a known leader, NotLeader would say that none appeared in time, but nobody has waited.
  const CallError error =
      hint.leader.has_value()
          ? NotLeader(parts_, hint)
          : CallError(v1::ERROR_REASON_NOT_LEADER, "this node has no replica of the partition");
  // Before the first message, the node that relays the stream still knows the position itself.
  if (!request_.has_forwarded_by() || !reader_->has_sent()) {
    return RelayOr(error.ToGrpc(), shard::Stall::kNone);
  }
  reader_->plan().Resume(&request_);
  sink_->End(WithResumeRequest(error, request_));
}

void PartitionTail::RelayOr(const grpc::Status& status, shard::Stall stall) {
  if (request_.has_forwarded_by() || request_.no_forward()) return sink_->End(status);
  reader_->plan().Resume(&request_);
  const auto relay = std::make_shared<TailRelay>(
      parts_, shared_.links, options_.caller, request_, sink_,
      [self = shared_from_this()](const grpc::Status& end) { self->OnRelayEnded(end); });
  {
    MutexLock lock(&mutex_);
    if (closed_) return;
    charge_.Release();
    relay_ = relay;
  }
  relay->Start(stall);
}

// The relay ends only after the client has taken its last message, so no other step is running.
void PartitionTail::OnRelayEnded(const grpc::Status& status) {
  std::optional<v1::TailRequest> rest = ResumeRequestIn(status);
  if (!rest.has_value()) return sink_->End(status);
  // The relay has asked for its own interval.
  EncodeDuration(reader_->plan().start().progress_interval, rest->mutable_progress_interval());
  const auto checked = CheckTail(*rest);
  if (!checked) return sink_->End(status);
  TailStart start = *checked;
  {
    MutexLock lock(&mutex_);
    relay_.reset();
  }
  request_ = *std::move(rest);
  start.partition = partition_;
  Begin(start);
}

void PartitionTail::OnSent() {
  std::shared_ptr<TailRelay> relay;
  {
    MutexLock lock(&mutex_);
    relay = relay_;
  }
  if (relay != nullptr) {
    relay->OnSent();
  } else {
    Step(Reader::Sent{});
  }
}

bool PartitionTail::IsRelayed() {
  MutexLock lock(&mutex_);
  return relay_ != nullptr;
}

void PartitionTail::Close() {
  response_timer_->Stop();
  // The relay holds a reference to this tail, so it must be released here.
  std::shared_ptr<TailRelay> relay;
  MemoryBudget::Charge charge;
  {
    MutexLock lock(&mutex_);
    closed_ = true;
    relay.swap(relay_);
    charge = std::move(charge_);
    if (number_ != 0) shared_.feeds->Leave(partition_, std::exchange(number_, 0));
  }
  if (relay != nullptr) relay->Cancel();
}

}  // namespace quorum::frontend
