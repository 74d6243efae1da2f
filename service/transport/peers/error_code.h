// Converts the errors in messages between nodes, such as RaftError, to ErrorCode and back
// (proto/quorum/v1/error.proto).
//
// Thread: any.

#pragma once

#include "quorum/v1/error.pb.h"
#include "service/raft/errors.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::transport {

v1::ErrorCode ToErrorCode(raft::RaftError error);
// A code that has no RaftError, or that this version does not know, becomes kBrokerNotAvailable, so
// that the replica treats the peer as one that cannot answer now.
raft::RaftError ToRaftError(v1::ErrorCode code);

v1::ErrorCode ToErrorCode(shard::SessionError error);
// An unknown code becomes kInvalidRequest, which ends the session.
shard::SessionError ToSessionError(v1::ErrorCode code);

v1::ErrorCode ToErrorCode(shard::SnapshotError error);
// An unknown code becomes kSnapshotNotFound, so that the replica looks for the bytes elsewhere.
shard::SnapshotError ToSnapshotError(v1::ErrorCode code);

}  // namespace quorum::transport
