// Serves Get: the last record of one key, from any replica.
//
// The call learns the leader's high watermark, waits until this node's replica has reached it, and
// then queues for a scan (scan_queue.h). It waits before it queues, because a scan is shared. If
// that replica cannot serve it, the call is forwarded, with the watermark as its `min_offset`.
//
// Thread: a poller, and then any, one step at a time.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/base/key_hash.h"
#include "service/frontend/read/handlers.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/scan_queue.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/topic_ids.h"

namespace quorum::transport {
namespace {

using GetCall = ClientCall<v1::GetRequest, v1::GetResponse>;

// In the metadata of an error, so that a node that has forwarded the call can charge the quota.
constexpr char kScannedBytesKey[] = "scanned_bytes";

const std::string& KeyOf(const v1::GetRequest& request) {
  return request.has_key() ? request.key() : request.binary_key();
}

grpc::Status WithScannedBytes(const grpc::Status& status, uint64_t bytes) {
  google::rpc::Status error = RpcStatusOf(status);
  for (google::protobuf::Any& detail : *error.mutable_details()) {
    google::rpc::ErrorInfo info;
    if (!detail.UnpackTo(&info)) continue;
    (*info.mutable_metadata())[kScannedBytesKey] = absl::StrCat(bytes);
    CHECK(detail.PackFrom(info));
  }
  return StatusOf(error);
}

// Fills `start` with an empty range, which a replica has read as soon as it has `min_offset`.
std::optional<CallError> CheckGet(const v1::GetRequest& request, TailStart* start) {
  if (request.key_kind_case() == v1::GetRequest::KEY_KIND_NOT_SET) {
    return InvalidField("key", "one of key and binary_key is required");
  }
  if (request.place_case() == v1::GetRequest::PLACE_NOT_SET) {
    return InvalidField("partition", "one of partition and partition_count is required");
  }
  if (request.has_partition_count() && request.partition_count() == 0) {
    return InvalidField("partition_count", "must be at least 1");
  }
  v1::TailRequest tail;
  tail.set_topic(request.topic());
  tail.set_partition(request.has_partition()
                         ? request.partition()
                         : PartitionOfHash(KeyHash(KeyOf(request)), request.partition_count()));
  tail.set_offset(0);
  tail.set_end_offset(0);
  if (request.has_topic_id()) tail.set_topic_id(request.topic_id());
  tail.set_min_offset(request.min_offset());
  tail.set_linearizable(!request.stale_ok());
  return CheckTail(tail, start);
}

std::optional<CallError> CheckTopicOfGet(const GetCall& call, const CallOptions& options) {
  const v1::GetRequest& request = call.request;
  const auto found = LookUp(call.parts, options, request.topic(), 0, TopicIdIn(request));
  if (const auto* error = std::get_if<CallError>(&found)) return *error;
  if (std::get<FoundPartition>(found).policy != CleanupPolicy::Kind::kCompact) {
    return CallError(v1::ERROR_REASON_WRONG_CLEANUP_POLICY,
                     "Get needs a topic with cleanup.policy=compact, because any other log would "
                     "outgrow the limit of a scan: use Tail");
  }
  const auto topic = call.parts.catalog.FindTopic(std::get<FoundPartition>(found).id.topic);
  if (!request.has_partition_count() || topic == nullptr) return std::nullopt;
  const size_t count = topic->partitions.size();
  if (request.partition_count() == count) return std::nullopt;
  if (request.partition_count() > count && !options.catalog_current) {
    return UnknownPartition(request.topic(), request.partition_count() - 1, /*certain=*/false);
  }
  return InvalidField("partition_count",
                      absl::StrCat("the topic has ", count,
                                   " partitions; name the partition of a key that was written "
                                   "before the topic grew"));
}

// Waits for the end of a tail whose range is empty.
class EndSink final : public TailSink {
 public:
  explicit EndSink(std::function<void(const grpc::Status&)> done) : done_(std::move(done)) {}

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
  std::function<void(const grpc::Status&)> done_;
};

class RoutedGet : public RoutedCall {
 public:
  // `start` comes from LocateReader.
  RoutedGet(ReadParts& shared, ScanQueue& scans, const GetCall& call, const TailStart& start)
      : RoutedCall(shared.parts, call.options,
                   {/*may_wait=*/call.options.may_forward, MayRepeat<v1::GetRequest>(),
                    /*any_replica=*/true}),
        shared_(shared),
        scans_(scans),
        call_(call),
        start_(start) {}

 private:
  std::variant<FoundPartition, CallError> Find() const override {
    return LookUp(parts_, options(), call_.request.topic(), start_.partition.index,
                  start_.partition.topic);
  }

  void TryHere() override {
    v1::TailRequest request;
    request.set_topic(call_.request.topic());
    request.set_no_forward(true);
    const auto sink = std::make_shared<EndSink>(Then(&RoutedGet::OnReplicaReady));
    const auto tail = std::make_shared<PartitionTail>(shared_, request, options(), sink);
    sink->tail = tail;
    sink->cancelled = options().cancelled;
    tail->Begin(start_);
  }

  void OnReplicaReady(const grpc::Status& status) {
    if (!status.ok()) return EndAttempt(status, 0);
    scans_.Add(call_.request.topic(), start_.partition,
               {KeyOf(call_.request), options().deadline, options().cancelled,
                Then(&RoutedGet::OnScanned)});
  }

  void OnScanned(const ScanQueue::Result& result) {
    if (!result.status.ok()) return EndAttempt(result.status, result.scanned_bytes);
    // The replica may have been rebuilt since it had the offset.
    if (result.end.offset < start_.min_offset) {
      return EndAttempt(
          RetrySoon(v1::ERROR_REASON_REPLICA_BEHIND, "this node's replica is behind: retry")
              .ToGrpc(),
          result.scanned_bytes);
    }
    v1::GetResponse& response = *call_.response;
    if (result.record != nullptr) {
      if (!Reserve(*result.record))
        return EndAttempt(NoMemoryForReaders().ToGrpc(), result.scanned_bytes);
      *response.mutable_record() = *result.record;
    }
    response.set_partition(start_.partition.index);
    response.set_next_offset(result.end.offset.value());
    if (result.end.epoch > Epoch(0)) response.set_leader_epoch(result.end.epoch.value());
    response.set_topic_id(start_.partition.topic.value());
    response.set_scanned_bytes(result.scanned_bytes);
    EndAttempt(grpc::Status::OK, result.scanned_bytes);
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    v1::GetRequest request = call_.request;
    request.set_partition(start_.partition.index);
    request.set_topic_id(start_.partition.topic.value());
    request.set_stale_ok(true);
    request.set_min_offset(start_.min_offset.value());
    // The first attempt is short, in case the node hangs. Later ones allow for a long scan.
    const MonoTime deadline = std::min(options().deadline, parts_.clock.Now() + attempt_time_);
    ForwardCall<v1::GetResponse>(
        parts_, options().caller.get(), *channel, std::move(request), deadline,
        [this, self = shared_from_this()](const grpc::Status& status, v1::GetResponse response) {
          if (!status.ok()) {
            const int64_t scanned =
                MetadataNumber(RpcStatusOf(status), kScannedBytesKey).value_or(0);
            return EndAttempt(status, static_cast<uint64_t>(std::max<int64_t>(scanned, 0)));
          }
          const uint64_t scanned = response.scanned_bytes();
          if (!Reserve(response.record()))
            return EndAttempt(NoMemoryForReaders().ToGrpc(), scanned);
          *call_.response = std::move(response);
          EndAttempt(status, scanned);
        });
  }

  // The response is in memory twice until gRPC has sent it: as a message, and as its bytes.
  bool Reserve(const v1::TextRecord& record) {
    MemoryBudget::Charge charge =
        parts_.memory.Take(MemoryUse::kRecords, 2 * record.SpaceUsedLong());
    if (!charge) return false;
    call_.context.Keep(Share(std::move(charge)));
    return true;
  }

  void EndAttempt(const grpc::Status& status, uint64_t scanned_bytes) {
    scanned_bytes_ += scanned_bytes;
    const google::rpc::Status error = RpcStatusOf(status);
    // That node has no replica, which says less than the error of another node.
    if (HasReason(error, v1::ERROR_REASON_NOT_LEADER)) return Ended(AttemptResult::kElsewhere);
    status_ = status;
    if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) attempt_time_ *= 2;
    // The attempt has had less time than the client allows.
    if (HasReason(error, v1::ERROR_REASON_REQUEST_TIMED_OUT) &&
        parts_.clock.Now() < options().deadline) {
      return Ended(AttemptResult::kUnknown);
    }
    Ended(status.ok() ? AttemptResult::kDone : ResultOfRepeatable(error));
  }

  void Answer() override {
    if (const auto& caller = call_.context.caller()) caller->NoteScanned(scanned_bytes_);
    const bool tells_bytes = options().forwarded && !status_.ok() && scanned_bytes_ > 0;
    call_.Finish(tells_bytes ? WithScannedBytes(status_, scanned_bytes_) : status_);
  }

  // A scan needs no leader, so the error of a replica says more than one about the leader.
  void Refuse(const CallError& error) override {
    const bool gave_up = error.reason() == v1::ERROR_REASON_NOT_LEADER ||
                         error.reason() == v1::ERROR_REASON_LEADER_NOT_AVAILABLE;
    if (!gave_up || status_.ok()) status_ = error.ToGrpc();
    Answer();
  }

  ReadParts& shared_;
  ScanQueue& scans_;
  const GetCall call_;
  const TailStart start_;
  Duration attempt_time_ = 2 * kPageWaitMax;
  uint64_t scanned_bytes_ = 0;
};

}  // namespace

void ServeGet(ReadParts& shared, ScanQueue& scans, const GetCall& call) {
  const v1::GetRequest& request = call.request;
  TailStart start;
  if (const auto error = CheckGet(request, &start)) return call.Fail(*error);
  start.page = PageLimits{SIZE_MAX, call.options.deadline, call.options.may_forward};
  const auto get = [&shared, &scans, call](const grpc::Status& status, const TailStart& located) {
    if (!status.ok()) return call.Finish(status);
    std::make_shared<RoutedGet>(shared, scans, call, located)->Start();
  };
  // A count above the known one may mean that this node's metadata lag behind the topic's growth.
  const uint32_t highest =
      request.has_partition() ? request.partition() : request.partition_count() - 1;
  ResolveTopic(call.parts, call.options, request.topic(), highest, start.topic_id,
               [call, start, get](const CallOptions& resolved) {
                 if (resolved.cancelled()) return call.Fail(RoutedCall::Cancelled());
                 if (const auto error = CheckTopicOfGet(call, resolved)) return call.Fail(*error);
                 LocateReader(call.parts, resolved, call.request.topic(), start, get);
               });
}

}  // namespace quorum::transport
