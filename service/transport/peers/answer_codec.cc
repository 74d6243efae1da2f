#include "service/transport/peers/answer_codec.h"

#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "service/base/digest.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/error_code.h"

namespace quorum::transport {
namespace {

using shard::HeaderAnswer;
using shard::HeaderEntry;
using shard::LaneResponse;
using shard::PeerIdentity;

// Only the answer to a Vote says whether it grants anything.
template <typename Message>
constexpr bool kGrants = std::is_same_v<Message, v1::VoteResponse>;

template <typename Message>
void EncodeHeaders(const PeerIdentity& responder, const HeaderAnswer& answer, Message* message) {
  EncodeIdentity(responder, message->mutable_responder());
  EncodeEntries(answer.entries, message, [](const HeaderEntry& entry, auto* partition) {
    partition->set_error(ToErrorCode(entry.header.error));
    EncodeLeader(entry.header.leader, partition);
    if (entry.has_epoch) partition->set_leader_epoch(entry.header.epoch.value());
    if constexpr (kGrants<Message>) partition->set_vote_granted(entry.granted);
  });
}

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

template <typename Message>
absl::StatusOr<LaneResponse> DecodeHeaders(const Message& message) {
  absl::StatusOr<PeerIdentity> responder = DecodeIdentity(message.responder());
  if (!responder.ok()) return responder.status();
  HeaderAnswer answer;
  absl::Status status = DecodeEntries(
      message, [&answer](PartitionId id, const typename Message::Partition& partition) {
        absl::StatusOr<std::optional<ReplicaKey>> leader = DecodeLeader(partition);
        if (!leader.ok()) return leader.status();
        HeaderEntry entry;
        entry.partition = id;
        entry.header.error = ToRaftError(partition.error());
        entry.header.leader = *leader;
        entry.header.epoch = Epoch(partition.leader_epoch());
        entry.has_epoch = partition.has_leader_epoch();
        if constexpr (kGrants<Message>) entry.granted = partition.vote_granted();
        answer.entries.push_back(std::move(entry));
        return absl::OkStatus();
      });
  if (!status.ok()) return status;
  return LaneResponse{*responder, std::move(answer), DecodeAddresses(message.node_endpoints())};
}

}  // namespace

void Encode(const PeerIdentity& responder, const HeaderAnswer& answer, v1::VoteResponse* message) {
  EncodeHeaders(responder, answer, message);
}

void Encode(const PeerIdentity& responder, const HeaderAnswer& answer,
            v1::BeginQuorumEpochResponse* message) {
  EncodeHeaders(responder, answer, message);
}

void Encode(const PeerIdentity& responder, const HeaderAnswer& answer,
            v1::EndQuorumEpochResponse* message) {
  EncodeHeaders(responder, answer, message);
}

absl::StatusOr<LaneResponse> Decode(const v1::VoteResponse& message) {
  return DecodeHeaders(message);
}

absl::StatusOr<LaneResponse> Decode(const v1::BeginQuorumEpochResponse& message) {
  return DecodeHeaders(message);
}

absl::StatusOr<LaneResponse> Decode(const v1::EndQuorumEpochResponse& message) {
  return DecodeHeaders(message);
}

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
  absl::StatusOr<PeerIdentity> responder = DecodeIdentity(message.responder());
  if (!responder.ok()) return responder.status();
  shard::SnapshotAnswer answer;
  const absl::Status status =
      DecodeEntries(message, [&answer](PartitionId id, const auto& partition) {
        answer.entries.push_back({id});
        return DecodePiece(partition, &answer.entries.back());
      });
  if (!status.ok()) return status;
  return LaneResponse{*responder, std::move(answer)};
}

}  // namespace quorum::transport
