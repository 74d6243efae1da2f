#include "service/shard/snapshots/snapshot_pieces.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "base/log/snapshot_codec.h"
#include "base/plant.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {

namespace {

constexpr size_t kHeadsMax = 8;

}  // namespace

void SnapshotPieces::OnCall(ReadImageCall call) {
  const Caller caller = CallerOf(call.partition);
  Read(std::move(call), caller);
}

void SnapshotPieces::Read(ReadImageCall call, Caller caller) {
  const HostedReplica* hosted = replicas_.Find(call.partition);
  if (Planted(Plant::kReaderContinuesInAnotherImage) && hosted != nullptr && call.position > 0 &&
      call.partition != kMetadataPartition) {
    const ImageId& adopted = hosted->points().start().image;
    if (adopted.size >= call.image.size) call.image = adopted;
  }
  if (hosted == nullptr) {
    call.done(ReadImageResult{SnapshotError::kUnknownTopicOrPartition});
  } else if (!shelf_.Holds(call.partition, call.image) ||
             (!call.image.IsStored() && call.image.size > 0)) {
    call.done(ReadImageResult{SnapshotError::kSnapshotNotFound});
  } else if (call.position > call.image.size) {
    call.done(ReadImageResult{SnapshotError::kPositionOutOfRange});
  } else if (call.position == call.image.size || call.max_bytes == 0) {
    call.done(ReadImageResult{});
  } else {
    shelf_.NoteReader(call.partition, call.image);
    auto turn = storage::ReadTurn::OfClient(
        std::min<uint64_t>(call.max_bytes, call.image.size - call.position), std::move(call.renew));
    if (caller == Caller::kPeer) turn.rank = storage::ReadTurn::Rank::kOwn;
    shelf_.Read(call.partition, call.image, call.position, call.max_bytes, turn,
                [done = std::move(call.done)](absl::StatusOr<std::string> bytes, Steps&) {
                  if (bytes.ok()) {
                    done(ReadImageResult{SnapshotError::kNone, *std::move(bytes)});
                  } else if (absl::IsResourceExhausted(bytes.status())) {
                    done(ReadImageResult{SnapshotError::kThrottled});
                  } else {
                    done(ReadImageResult{SnapshotError::kSnapshotNotFound});
                  }
                });
  }
}

void SnapshotPieces::OnRequest(const SnapshotBatch& batch, PeerReply reply) {
  const SnapshotConfig& config = context_.config.snapshots;
  const Caller caller = CallerOf(batch.fetcher);
  const auto request = std::make_shared<Request>(Request{std::move(reply), caller});
  const size_t max_bytes =
      std::min({batch.max_bytes, config.piece_bytes_max, config.memory - reading_[caller]});
  for (const SnapshotEntry& entry : batch.entries) {
    AddPiece(entry, max_bytes - request->bytes, request);
  }
  reading_[caller] += request->bytes;
  Close(request.get());
}

void SnapshotPieces::AddPiece(const SnapshotEntry& entry, size_t max_bytes,
                              const std::shared_ptr<Request>& request) {
  SnapshotPiece& piece = request->answer.entries.emplace_back(SnapshotPiece{entry.partition});
  piece.position = entry.position;
  const HostedReplica* hosted = replicas_.Find(entry.partition);
  if (hosted == nullptr || max_bytes == 0) {
    piece.error =
        hosted == nullptr ? SnapshotError::kUnknownTopicOrPartition : SnapshotError::kThrottled;
    return;
  }
  const LogStart& start = hosted->points().start();
  const auto* point = std::get_if<OffsetAndEpoch>(&entry.wanted);
  const ImageId& image = point == nullptr ? std::get<ImageId>(entry.wanted) : start.image;
  piece.digest = image.digest;
  piece.size = image.size;
  uint64_t position = entry.position;
  if (point != nullptr) {
    if (start.state == nullptr || start.point() != *point ||
        hosted->replica.quarantine().has_value() || !shelf_.Holds(entry.partition, image)) {
      piece.error = SnapshotError::kSnapshotNotFound;
      return;
    }
    const Head& head = HeadOf(start);
    piece.digest = head.digest;
    piece.size += head.bytes.size();
    if (position < head.bytes.size()) {
      shelf_.NoteReader(entry.partition, image);
      piece.bytes = head.bytes.substr(position, max_bytes);
      request->bytes += piece.bytes.size();
      return;
    }
    position -= head.bytes.size();
  }
  const size_t bytes = std::min<uint64_t>(max_bytes, image.size - std::min(position, image.size));
  request->bytes += bytes;
  ++request->open;
  Read(ReadImageCall{entry.partition, image, position, bytes,
                     [this, request,
                      index = request->answer.entries.size() - 1](ReadImageResult read) {
                       request->answer.entries[index].error = read.error;
                       request->answer.entries[index].bytes = std::move(read.bytes);
                       Close(request.get());
                     }},
       request->caller);
}

void SnapshotPieces::Close(Request* request) {
  if (--request->open > 0) return;
  reading_[request->caller] -= request->bytes;
  request->reply(Respond(context_, std::move(request->answer)));
}

const SnapshotPieces::Head& SnapshotPieces::HeadOf(const LogStart& start) {
  for (const Head& head : heads_) {
    if (head.start.state == start.state && head.start.image == start.image) return head;
  }
  if (heads_.size() == kHeadsMax) heads_.pop_front();
  std::string bytes = EncodeSnapshotHead(start);
  const Digest digest = DigestOf(bytes);
  return heads_.emplace_back(Head{start, std::move(bytes), digest});
}

}  // namespace quorum::shard
