#include "service/transport/peers/answer_codec.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status_macros.h"
#include "base/digest.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/error_code.h"

namespace quorum::transport {
namespace {

using shard::LaneResponse;
using shard::PeerIdentity;

absl::Status DecodePiece(const v1::FetchSnapshotResponse::Partition& message,
                         shard::SnapshotPiece* piece) {
  piece->error = ToSnapshotError(message.error());
  if (piece->error != shard::SnapshotError::kNone) return absl::OkStatus();
  const std::optional<Digest> digest = Digest::FromBytes(message.digest());
  if (!digest.has_value() || !message.has_size() || !message.has_position()) {
    return absl::InvalidArgumentError("a piece lacks its digest, size or position");
  }
  const auto length = static_cast<int64_t>(message.unaligned_records().size());
  if (message.position() < 0 || message.size() < message.position() ||
      message.size() - message.position() < length) {
    return absl::InvalidArgumentError("a piece lies outside of its snapshot");
  }
  piece->digest = *digest;
  piece->size = static_cast<uint64_t>(message.size());
  piece->position = static_cast<uint64_t>(message.position());
  piece->bytes = message.unaligned_records();
  return absl::OkStatus();
}

}  // namespace

void Encode(const PeerIdentity& responder, const shard::SnapshotAnswer& answer,
            const v1::FetchSnapshotRequest& request, v1::FetchSnapshotResponse* message) {
  std::vector<const v1::FetchSnapshotRequest::Partition*> asked;
  for (const auto& topic : request.topics()) {
    for (const auto& partition : topic.partitions()) asked.push_back(&partition);
  }
  EncodeIdentity(responder, message->mutable_responder());
  size_t next = 0;
  EncodeEntries(answer.entries, message, [&](const shard::SnapshotPiece& piece, auto* partition) {
    const size_t index = next++;
    if (index < asked.size() && asked[index]->has_snapshot_id()) {
      *partition->mutable_snapshot_id() = asked[index]->snapshot_id();
    }
    partition->set_error(ToErrorCode(piece.error));
    if (piece.error != shard::SnapshotError::kNone) return;
    partition->set_digest(std::string(piece.digest.bytes()));
    partition->set_size(static_cast<int64_t>(piece.size));
    partition->set_position(static_cast<int64_t>(piece.position));
    partition->set_unaligned_records(piece.bytes);
  });
}

absl::StatusOr<LaneResponse> Decode(const v1::FetchSnapshotResponse& message) {
  ABSL_ASSIGN_OR_RETURN(PeerIdentity responder, DecodeIdentity(message.responder()));
  shard::SnapshotAnswer answer;
  const absl::Status status =
      DecodeEntries(message, [&answer](PartitionId id, const auto& partition) {
        answer.entries.push_back({id});
        return DecodePiece(partition, &answer.entries.back());
      });
  if (!status.ok()) return status;
  return LaneResponse{responder, std::move(answer)};
}

}  // namespace quorum::transport
