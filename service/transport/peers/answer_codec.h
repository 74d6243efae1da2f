// Converts the answers to Vote, BeginQuorumEpoch and EndQuorumEpoch between shard::HeaderAnswer and
// quorum.v1 messages. The answer to FetchSnapshot is here too. fetch_answer_codec.h does the same
// for Fetch.
//
// Decoding fails with INVALID_ARGUMENT if any part of the answer is malformed. No part of it may be
// used then.
//
// Thread: any.

#pragma once

#include <optional>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"
#include "service/shard/api/peer_messages.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/error_code.h"

namespace quorum::transport {

// Only the answer to a Vote says whether it grants anything, and names a clock.
template <typename Message>
constexpr bool kGrants = std::is_same_v<Message, v1::VoteResponse>;

// `Message` is the response of Vote, BeginQuorumEpoch or EndQuorumEpoch.
template <typename Message>
void Encode(const shard::PeerIdentity& responder, const shard::HeaderAnswer& answer,
            Message* message) {
  EncodeIdentity(responder, message->mutable_responder());
  EncodeEntries(answer.entries, message, [](const shard::HeaderEntry& entry, auto* partition) {
    partition->set_error(ToErrorCode(entry.header.error));
    EncodeLeader(entry.header.leader, partition);
    if (entry.has_epoch) partition->set_leader_epoch(entry.header.epoch.value());
    if constexpr (kGrants<Message>) partition->set_vote_granted(entry.granted);
  });
}

template <typename Message>
absl::StatusOr<shard::LaneResponse> Decode(const Message& message) {
  absl::StatusOr<shard::PeerIdentity> responder = DecodeIdentity(message.responder());
  if (!responder.ok()) return responder.status();
  shard::HeaderAnswer answer;
  absl::Status status = DecodeEntries(
      message, [&answer](PartitionId id, const typename Message::Partition& partition) {
        absl::StatusOr<std::optional<ReplicaKey>> leader = DecodeLeader(partition);
        if (!leader.ok()) return leader.status();
        shard::HeaderEntry& entry = answer.entries.emplace_back();
        entry.partition = id;
        entry.header = {ToRaftError(partition.error()), Epoch(partition.leader_epoch()), *leader};
        entry.has_epoch = partition.has_leader_epoch();
        if constexpr (kGrants<Message>) entry.granted = partition.vote_granted();
        return absl::OkStatus();
      });
  if (!status.ok()) return status;
  shard::LaneResponse response{*responder, std::move(answer),
                               DecodeAddresses(message.node_endpoints())};
  if constexpr (kGrants<Message>) {
    if (message.has_wall_time_ms()) response.wall_time_ms = message.wall_time_ms();
  }
  return response;
}

// `answer` has one piece for each entry of `request`.
void Encode(const shard::PeerIdentity& responder, const shard::SnapshotAnswer& answer,
            const v1::FetchSnapshotRequest& request, v1::FetchSnapshotResponse* message);
// A decoded piece lies within its size. The caller must check that it is the piece that was asked
// for.
absl::StatusOr<shard::LaneResponse> Decode(const v1::FetchSnapshotResponse& message);

}  // namespace quorum::transport
