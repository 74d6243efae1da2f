#include "service/frontend/write/upload_piece.h"

#include <algorithm>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <utility>

#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/start_error.h"
#include "service/frontend/routing/topic_ids.h"

namespace quorum::frontend {

namespace {

class PieceUpload : public RoutedCall {
 public:
  PieceUpload(ClientParts& parts, RestoreChecks& checks, const CallOptions& options,
              v1::UploadSnapshotRequest piece, PieceDone done)
      : RoutedCall(parts, options,
                   {/*may_wait=*/!options.forwarded, MayRepeat<v1::UploadSnapshotRequest>()}),
        checks_(checks),
        piece_(std::move(piece)),
        done_(std::move(done)) {}

 private:
  const v1::UploadSnapshotRequest::Header& header() const { return piece_.header(); }

  std::expected<FoundPartition, CallError> Find() const override {
    return FindToAppend(parts_, options(), header().topic(), header().partition(),
                        TopicIdIn(header()));
  }

  void TryHere() override {
    shard::UploadCall call;
    call.partition = partition().id;
    call.image = {header().restore() ? ImageKind::kRestored : ImageKind::kUpload,
                  Offset(header().end_offset()), header().size_bytes(),
                  *Digest::FromBytes(header().sha256())};
    if (header().restore()) {
      const std::expected<uint64_t, CallError> checked =
          checks_.Add(partition(), call.image, header().position(), piece_.data());
      if (!checked) return Refuse(checked.error());
      checked_ = *checked;
    } else {
      call.producer =
          ProducerStamp{header().producer().producer_id(), header().producer().producer_epoch(), 0};
      call.last_epoch = Epoch(header().last_epoch());
    }
    // Unchecked bytes stay here. The call then only asks for the position.
    if (header().position() <= checked_) {
      call.position = header().position();
      call.bytes = piece_.data();
    }
    call.deadline = options().deadline;
    call.done = Then(&PieceUpload::OnStored);
    Post(std::move(call));
  }

  void Post(shard::ShardCall call) {
    if (parts_.shards.ForPartition(partition().id).Post(std::move(call))) return;
    Fail(ShardQueueFull(), AttemptResult::kUnknown);
  }

  void OnStored(const shard::StartResult& result) {
    Note(result.hint);
    if (result.refusal == shard::StartRefusal::kAboveWatermark) return ConfirmWatermark(result);
    if (result.error == raft::RaftError::kThrottled) {
      return Fail(Throttled(ThrottleCause::kSnapshotCalls, "the leader is overloaded"),
                  AttemptResult::kUnknown);
    }
    if (result.error == raft::RaftError::kRequestTimedOut) {
      return Fail(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                            "the snapshot was not adopted in time, but may still be: repeat the "
                            "upload, which resumes where it stopped"),
                  AttemptResult::kUnknown);
    }
    const std::optional<CallError> refusal = StartRefusalError(result);
    const bool elsewhere = result.error != raft::RaftError::kNone;
    if (header().restore() && (refusal.has_value() || elsewhere || result.adopted)) {
      checks_.Forget(partition().id);
    }
    if (refusal.has_value()) return Fail(*refusal, AttemptResult::kRefused);
    if (elsewhere) return Ended(AttemptResult::kElsewhere);
    status_ = grpc::Status::OK;
    response_.set_adopted(result.adopted);
    response_.set_position(result.adopted ? header().size_bytes()
                                          : std::min(result.position, checked_));
    response_.set_topic_id(partition().id.topic.value());
    if (header().last_epoch() > 0) response_.set_last_epoch(header().last_epoch());
    Ended(AttemptResult::kDone);
  }

  // A leader that was replaced has an old watermark, and must not refuse a committed offset.
  void ConfirmWatermark(shard::StartResult refused) {
    const auto done = [this, self = shared_from_this(),
                       refused](const shard::PartitionDescription& own) mutable {
      Note(own.hint);
      if (own.error != raft::RaftError::kNone || !own.high_watermark.has_value() ||
          *own.high_watermark >= Offset(header().end_offset())) {
        return Ended(AttemptResult::kElsewhere);
      }
      refused.high_watermark = *own.high_watermark;
      Fail(*StartRefusalError(refused), AttemptResult::kRefused);
    };
    Post(shard::DescribeCall{partition().id, done, /*linearizable=*/true, options().deadline});
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    v1::UploadSnapshotRequest request = piece_;
    request.mutable_header()->set_topic_id(partition().id.topic.value());
    const Duration timeout = MarkForwarded(parts_, options().deadline, request.mutable_header());
    CallUnary<v1::UploadSnapshotResponse>(
        *channel, PrincipalOf(options().caller.get()), request, timeout,
        [this, self = shared_from_this()](const grpc::Status& status,
                                          v1::UploadSnapshotResponse response) {
          status_ = status;
          response_ = std::move(response);
          if (status.ok()) return Ended(AttemptResult::kDone);
          Ended(ResultOfRepeatable(RpcStatusOf(status)));
        });
  }

  void Answer() override { done_(status_, response_); }
  void Refuse(const CallError& error) override { done_(error.ToGrpc(), {}); }

  RestoreChecks& checks_;
  const v1::UploadSnapshotRequest piece_;
  const PieceDone done_;
  // The bytes below this position need no further check.
  uint64_t checked_ = UINT64_MAX;
  v1::UploadSnapshotResponse response_;
};

}  // namespace

void UploadPiece(ClientParts& parts, RestoreChecks& checks, const CallOptions& options,
                 v1::UploadSnapshotRequest piece, PieceDone done) {
  std::make_shared<PieceUpload>(parts, checks, options, std::move(piece), std::move(done))->Start();
}

}  // namespace quorum::frontend
