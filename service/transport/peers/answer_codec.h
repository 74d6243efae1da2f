// Converts the answers to Vote, BeginQuorumEpoch and EndQuorumEpoch between shard::HeaderAnswer and
// quorum.v1 messages. The answer to FetchSnapshot is here too. fetch_answer_codec.h does the same
// for Fetch.
//
// Decoding fails with INVALID_ARGUMENT if any part of the answer is malformed. No part of it may be
// used then.
//
// Thread: any.

#pragma once

#include "absl/status/statusor.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::transport {

void Encode(const shard::PeerIdentity& responder, const shard::HeaderAnswer& answer,
            v1::VoteResponse* message);
void Encode(const shard::PeerIdentity& responder, const shard::HeaderAnswer& answer,
            v1::BeginQuorumEpochResponse* message);
void Encode(const shard::PeerIdentity& responder, const shard::HeaderAnswer& answer,
            v1::EndQuorumEpochResponse* message);

absl::StatusOr<shard::LaneResponse> Decode(const v1::VoteResponse& message);
absl::StatusOr<shard::LaneResponse> Decode(const v1::BeginQuorumEpochResponse& message);
absl::StatusOr<shard::LaneResponse> Decode(const v1::EndQuorumEpochResponse& message);

// `answer` has one piece for each entry of `request`.
void Encode(const shard::PeerIdentity& responder, const shard::SnapshotAnswer& answer,
            const v1::FetchSnapshotRequest& request, v1::FetchSnapshotResponse* message);
// A decoded piece lies within its size. The caller must check that it is the piece that was asked
// for.
absl::StatusOr<shard::LaneResponse> Decode(const v1::FetchSnapshotResponse& message);

}  // namespace quorum::transport
