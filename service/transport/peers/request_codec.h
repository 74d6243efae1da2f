// Converts requests between nodes from shard::LaneRequest to quorum.v1 messages and back.
//
// The code behind the decoder does not check the form of a request again. So a decoded request
// always has a complete envelope, complete replica keys, and a partition in each entry. The decoder
// does not check the ranges of epochs and offsets. The core does that for each entry, so that one
// wrong entry does not fail the others. The ids of snapshots and images, and the
// places of digests, are checked here.
//
// Errors: INVALID_ARGUMENT if the message is malformed, FAILED_PRECONDITION if it comes from
// another cluster, ABORTED if the sender's cluster was founded by other voters. No part of the
// request may be executed then.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"
#include "service/shard/api/peer_messages.h"
#include "service/transport/peers/envelope_codec.h"

namespace quorum::transport {

v1::VoteRequest EncodeVote(const shard::Envelope& envelope, const shard::VoteBatch& batch);
v1::VoteRequest EncodeStartQuestion(const shard::Envelope& envelope);
// `address` is the address of the sender. It may be empty.
v1::BeginQuorumEpochRequest EncodeBegin(const shard::Envelope& envelope,
                                        const shard::BeginBatch& batch, const std::string& address);
v1::EndQuorumEpochRequest EncodeEnd(const shard::Envelope& envelope, const shard::EndBatch& batch,
                                    const std::string& address);
// The envelope names the sender only if that is a replica.
v1::FetchRequest EncodeFetch(const shard::Envelope& envelope, const shard::FetchBatch& batch);
v1::FetchSnapshotRequest EncodeFetchSnapshot(const shard::Envelope& envelope,
                                             const shard::SnapshotBatch& batch);

absl::StatusOr<shard::LaneRequest> Decode(const v1::VoteRequest& message, const Receiver& receiver);
absl::StatusOr<shard::LaneRequest> Decode(const v1::BeginQuorumEpochRequest& message,
                                          const Receiver& receiver);
absl::StatusOr<shard::LaneRequest> Decode(const v1::EndQuorumEpochRequest& message,
                                          const Receiver& receiver);
// A fetch without a session may have no envelope, or one without a sender. It is anonymous then,
// unless it has a `reading_node`. If it names no lane, it goes to the lane of its first partition.
absl::StatusOr<shard::LaneRequest> Decode(const v1::FetchRequest& message,
                                          const Receiver& receiver);

// The most entries of one FetchSnapshot.
inline constexpr size_t kSnapshotEntriesMax = 1'000;
// The envelope is treated like that of a fetch without a session. All partitions must belong to its
// lane.
absl::StatusOr<shard::LaneRequest> Decode(const v1::FetchSnapshotRequest& message,
                                          const Receiver& receiver);

}  // namespace quorum::transport
