#include "service/shard/snapshots/start_calls.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "service/shard/peers/agreement.h"
#include "service/shard/state/reader_positions.h"

namespace quorum::shard {

namespace {

// For each partition. Further calls are refused.
constexpr size_t kWaitingMax = 100;
// An upload counts as abandoned after this share of SnapshotConfig::linger without progress.
constexpr int kIdleUploadShare = 6;

StartResult Failed(raft::RaftError error) { return StartResult{error}; }

// Only for a leader that has committed in its epoch, whose election state is synced.
StartResult ResultOf(const HostedReplica& hosted, StartRefusal refusal) {
  StartResult result;
  result.refusal = refusal;
  result.hint = HintOf(hosted.replica);
  result.image = hosted.points().start().image;
  result.high_watermark = hosted.replica.committed();
  return result;
}

// Whether an adopted image fulfils a call. A trim is also fulfilled by one that goes further.
bool Fulfils(const ImageId& adopted, const ImageId& wanted) {
  return wanted.kind == ImageKind::kEmpty ? !Replaces(wanted, adopted) : adopted == wanted;
}

ImageId NewestAdopted(const HostedReplica& hosted) {
  const PointState* newest = hosted.points().Newest();
  return newest == nullptr ? ImageId{} : newest->adopted.image;
}

StartRefusal JudgePolicy(const HostedReplica& hosted, const ImageId& image) {
  const ImageId adopted = NewestAdopted(hosted);
  if (image.kind == ImageKind::kRestored) {
    const bool fits = adopted == image || (adopted.IsAwaited() && adopted.end == image.end);
    return fits ? StartRefusal::kNone : StartRefusal::kWrongPolicy;
  }
  const auto needed = image.kind == ImageKind::kEmpty ? CleanupPolicy::Kind::kDelete
                                                      : CleanupPolicy::Kind::kSnapshot;
  if (hosted.policy.kind != needed) return StartRefusal::kWrongPolicy;
  return adopted.IsAwaited() ? StartRefusal::kRestoring : StartRefusal::kNone;
}

std::optional<StartResult> JudgeProducer(const HostedReplica& hosted,
                                         const std::optional<ProducerStamp>& stamp) {
  if (!stamp.has_value()) return ResultOf(hosted, StartRefusal::kUnknownProducer);
  const ProducerStates& producers = hosted.log.derived.producers();
  const ProducerState* known = producers.Find(stamp->id);
  if (known != nullptr && known->epoch == stamp->epoch) return std::nullopt;
  // A truncation could still take the reason back. No batch is empty, so the verdict is no
  // duplicate.
  if (producers.Judge(*stamp, 0).rests_on > hosted.replica.committed()) {
    return Failed(raft::RaftError::kThrottled);
  }
  const bool fenced = known != nullptr && known->epoch > stamp->epoch;
  return ResultOf(hosted, fenced ? StartRefusal::kProducerFenced : StartRefusal::kUnknownProducer);
}

}  // namespace

std::optional<StartResult> StartCalls::Judge(PartitionId partition, const Waiting& call) const {
  const HostedReplica* hosted = replicas_.Find(partition);
  if (hosted == nullptr) return Failed(raft::RaftError::kUnknownTopicOrPartition);
  if (!hosted->replica.is_ready_leader()) return Failed(raft::RaftError::kNotLeaderOrFollower);
  const ImageId& image = call.image;
  StartResult result = ResultOf(*hosted, JudgePolicy(*hosted, image));
  result.adopted = result.refusal == StartRefusal::kNone && Fulfils(result.image, image);
  if (result.adopted || result.refusal != StartRefusal::kNone) return result;
  if (call.deadline <= context_.now) return Failed(raft::RaftError::kRequestTimedOut);
  // The adoption is in the log, so it is too late for a refusal.
  if (Fulfils(NewestAdopted(*hosted), image)) return std::nullopt;
  // This check comes first, because a recovered log may end below the image.
  const PositionFate fate = FateOf(ExposedLogOf(hosted->replica), {image.end, call.last_epoch});
  if (fate == PositionFate::kUndecided) return Failed(raft::RaftError::kThrottled);
  if (fate != PositionFate::kKept && image.end > result.image.end) {
    return ResultOf(*hosted, StartRefusal::kRecordsLost);
  }
  if (image.end > result.high_watermark) return ResultOf(*hosted, StartRefusal::kAboveWatermark);
  if (image.kind != ImageKind::kUpload) return std::nullopt;
  if (image.end <= result.image.end) return ResultOf(*hosted, StartRefusal::kNotNewer);
  if (image.end <= NewestAdopted(*hosted).end) return Failed(raft::RaftError::kThrottled);
  return JudgeProducer(*hosted, call.producer);
}

void StartCalls::Await(PartitionId partition, Waiting call) {
  const std::optional<StartResult> result = Judge(partition, call);
  if (result.has_value() || waiting_[partition].size() >= kWaitingMax) {
    call.done(result.value_or(Failed(raft::RaftError::kThrottled)));
    return;
  }
  waiting_[partition].push_back(std::move(call));
  agenda_.LookNow(partition);
}

void StartCalls::OnCall(TrimCall call) {
  Await(call.partition, Waiting{ImageId{ImageKind::kEmpty, call.before}, std::nullopt,
                                call.deadline, std::move(call.done)});
}

void StartCalls::OnCall(UploadCall call) {
  const ImageId& image = call.image;
  const bool uploadable = image.kind == ImageKind::kUpload || image.kind == ImageKind::kRestored;
  const std::optional<StartResult> result =
      uploadable && image.IsStored()
          ? Judge(call.partition, {image, call.producer, call.deadline, nullptr, call.last_epoch})
          : Failed(raft::RaftError::kInvalidRequest);
  if (result.has_value()) {
    call.done(*result);
    return;
  }
  const HostedReplica& hosted = *replicas_.Find(call.partition);
  const auto newest = uploads_.find(call.partition);
  const bool known = newest != uploads_.end() && newest->second.image == image;
  if (!known && newest != uploads_.end() && call.position > 0) {
    call.done(ResultOf(hosted, StartRefusal::kSuperseded));
    return;
  }
  const std::optional<bool> border = known || image.end <= hosted.replica.log().start()
                                         ? true
                                         : cache_.HasBorder(call.partition, image.end);
  if (!border.has_value()) {
    CheckBorder(std::move(call));
  } else if (*border) {
    Store(std::move(call));
  } else {
    call.done(ResultOf(hosted, StartRefusal::kInsideBatch));
  }
}

void StartCalls::CheckBorder(UploadCall call) {
  const storage::ReadRequest request{call.partition, call.image.end + -1, call.image.end, 0};
  const uint64_t life = replicas_.Find(call.partition)->life;
  ReadLog(
      context_, request,
      [this, request, life, call = std::move(call)](const storage::ReadResult& read, Steps& steps) {
        const HostedReplica* hosted = replicas_.Find(call.partition);
        if (hosted == nullptr || hosted->life != life || !hosted->replica.is_ready_leader()) {
          call.done(Failed(raft::RaftError::kNotLeaderOrFollower));
        } else if (!StatusOfRead(read).ok()) {
          steps.NoteRead(call.partition, request.from, StatusOfRead(read));
          call.done(Failed(raft::RaftError::kThrottled));
        } else if (read->back().next_offset() != request.end) {
          call.done(ResultOf(*hosted, StartRefusal::kInsideBatch));
        } else {
          Store(call);
        }
      });
}

bool StartCalls::HasRival(const HostedReplica& hosted, const UploadCall& call) const {
  const auto found = uploads_.find(hosted.id);
  if (found == uploads_.end() || found->second.image == call.image) return false;
  const Upload& rival = found->second;
  if (!rival.producer || !call.producer || rival.producer->id == call.producer->id) return false;
  const Duration idle_max = context_.config.snapshots.linger / kIdleUploadShare;
  const MonoTime until = waiting_.count(hosted.id) > 0 ? kNever : rival.active_at + idle_max;
  // An upload that is adopted, fenced or timed out has a result.
  return !Judge(hosted.id, Waiting{rival.image, rival.producer, until, nullptr}).has_value();
}

void StartCalls::NoteProgress(PartitionId partition, const ImageId& image, uint64_t position) {
  const auto found = uploads_.find(partition);
  if (found == uploads_.end() || found->second.image != image) return;
  Upload& upload = found->second;
  // Bytes that are sent again, as after a wrong digest, are no progress.
  if (position > upload.position) upload = Upload{image, upload.producer, context_.now, position};
}

void StartCalls::Store(UploadCall call) {
  const PartitionId id = call.partition;
  const HostedReplica& hosted = *replicas_.Find(id);
  if (HasRival(hosted, call)) return call.done(ResultOf(hosted, StartRefusal::kSuperseded));
  Upload& upload = uploads_[id];
  if (upload.image != call.image) upload = Upload{call.image, std::nullopt, context_.now};
  upload.producer = call.producer;
  const Waiting waiting{call.image, call.producer, call.deadline, std::move(call.done),
                        call.last_epoch};
  shelf_.Write(
      id, call.image, call.position, std::move(call.bytes),
      [this, id, waiting](const absl::StatusOr<storage::ImageWriteProgress>& progress, Steps&) {
        if (progress.ok() && progress->held) {
          Await(id, waiting);
          return;
        }
        StartResult result;
        if (progress.ok()) {
          result.position = progress->position;
          NoteProgress(id, waiting.image, result.position);
        } else if (absl::IsDataLoss(progress.status())) {
          result.refusal = StartRefusal::kWrongDigest;
        } else if (absl::IsResourceExhausted(progress.status())) {
          result.refusal = StartRefusal::kStorageFull;
        } else {
          result.error = raft::RaftError::kThrottled;
        }
        waiting.done(result);
      });
}

void StartCalls::Look(const HostedReplica& hosted, Steps& steps) {
  if (!hosted.replica.is_ready_leader()) uploads_.erase(hosted.id);
  auto calls = waiting_.extract(hosted.id);
  if (calls.empty()) return;
  // The client of a call that times out now needs a moment to retry it.
  if (uploads_.count(hosted.id) > 0) uploads_.at(hosted.id).active_at = context_.now;
  std::optional<ImageId> next;
  for (Waiting& call : calls.mapped()) {
    std::optional<StartResult> result = Judge(hosted.id, call);
    const bool open = !result.has_value() && !Fulfils(NewestAdopted(hosted), call.image);
    if (open && call.image.IsStored()) {
      const Upload own{call.image, call.producer, context_.now};
      if (uploads_.try_emplace(hosted.id, own).first->second.image != call.image) {
        result = ResultOf(hosted, StartRefusal::kSuperseded);
      } else if (!shelf_.Holds(hosted.id, call.image)) {
        // The stored copy was damaged, so the client must send it again.
        result = Failed(raft::RaftError::kThrottled);
      }
    }
    if (result.has_value()) {
      call.done(*result);
      continue;
    }
    if (open && !next.has_value()) next = call.image;
    agenda_.LookAt(hosted.id, call.deadline);
    waiting_[hosted.id].push_back(std::move(call));
  }
  if (next.has_value() && points_.MayAppend(hosted)) Advance(hosted, *next, steps);
}

void StartCalls::Advance(const HostedReplica& hosted, const ImageId& image, Steps& steps) const {
  const PointState* newest = hosted.points().Newest();
  if (image.kind == ImageKind::kEmpty) {
    // If all records go, a new point lets the whole log go with them.
    const Offset data_end = hosted.log.derived.producers().data_end();
    if (newest == nullptr || (newest->offset() < data_end && data_end <= image.end)) {
      points_.Append(hosted, steps);
      return;
    }
  } else {
    const ImageOffer offer{image};
    if (newest == nullptr || newest->epoch != hosted.replica.election().epoch ||
        !(newest->offer == offer)) {
      points_.Append(hosted, steps, offer);
      return;
    }
    if (!TallyImages(hosted, image, image).agreed) return;
  }
  (void)points_.Adopt(hosted, image, kOffsetLimit, steps);
}

void StartCalls::Forget(PartitionId partition) {
  uploads_.erase(partition);
  const auto calls = waiting_.extract(partition);
  if (calls.empty()) return;
  for (const Waiting& call : calls.mapped()) {
    call.done(Failed(raft::RaftError::kNotLeaderOrFollower));
  }
}

}  // namespace quorum::shard
