#include "service/transport/peers/error_code.h"

#include <utility>

#include "service/rpc/enum_table.h"

namespace quorum::transport {
namespace {

using raft::RaftError;
using shard::SessionError;
using shard::SnapshotError;

constexpr std::pair<RaftError, v1::ErrorCode> kRaftErrors[] = {
    {RaftError::kNone, v1::ERROR_CODE_NONE},
    {RaftError::kUnknownTopicOrPartition, v1::ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION},
    {RaftError::kNotLeaderOrFollower, v1::ERROR_CODE_NOT_LEADER_OR_FOLLOWER},
    {RaftError::kBrokerNotAvailable, v1::ERROR_CODE_BROKER_NOT_AVAILABLE},
    {RaftError::kUnsupportedVersion, v1::ERROR_CODE_UNSUPPORTED_VERSION},
    {RaftError::kInvalidRequest, v1::ERROR_CODE_INVALID_REQUEST},
    {RaftError::kFencedLeaderEpoch, v1::ERROR_CODE_FENCED_LEADER_EPOCH},
    {RaftError::kUnknownLeaderEpoch, v1::ERROR_CODE_UNKNOWN_LEADER_EPOCH},
    {RaftError::kInvalidVoterKey, v1::ERROR_CODE_INVALID_VOTER_KEY},
    {RaftError::kInconsistentVoterSet, v1::ERROR_CODE_INCONSISTENT_VOTER_SET},
    {RaftError::kThrottled, v1::ERROR_CODE_THROTTLING_QUOTA_EXCEEDED},
    {RaftError::kRequestTimedOut, v1::ERROR_CODE_REQUEST_TIMED_OUT},
};

constexpr std::pair<SnapshotError, v1::ErrorCode> kSnapshotErrors[] = {
    {SnapshotError::kNone, v1::ERROR_CODE_NONE},
    {SnapshotError::kUnknownTopicOrPartition, v1::ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION},
    {SnapshotError::kSnapshotNotFound, v1::ERROR_CODE_SNAPSHOT_NOT_FOUND},
    {SnapshotError::kPositionOutOfRange, v1::ERROR_CODE_POSITION_OUT_OF_RANGE},
    {SnapshotError::kThrottled, v1::ERROR_CODE_THROTTLING_QUOTA_EXCEEDED},
};

constexpr std::pair<SessionError, v1::ErrorCode> kSessionErrors[] = {
    {SessionError::kNone, v1::ERROR_CODE_NONE},
    {SessionError::kSessionIdNotFound, v1::ERROR_CODE_FETCH_SESSION_ID_NOT_FOUND},
    {SessionError::kInvalidSessionEpoch, v1::ERROR_CODE_INVALID_FETCH_SESSION_EPOCH},
    {SessionError::kInconsistentLaneCount, v1::ERROR_CODE_INCONSISTENT_LANE_COUNT},
    {SessionError::kInvalidRequest, v1::ERROR_CODE_INVALID_REQUEST},
};

}  // namespace

v1::ErrorCode ToErrorCode(RaftError error) {
  return ToWire(kRaftErrors, error).value_or(v1::ERROR_CODE_UNKNOWN_SERVER_ERROR);
}

RaftError ToRaftError(v1::ErrorCode code) {
  return FromWire(kRaftErrors, code).value_or(RaftError::kBrokerNotAvailable);
}

v1::ErrorCode ToErrorCode(SessionError error) {
  return ToWire(kSessionErrors, error).value_or(v1::ERROR_CODE_INVALID_REQUEST);
}

SessionError ToSessionError(v1::ErrorCode code) {
  return FromWire(kSessionErrors, code).value_or(SessionError::kInvalidRequest);
}

v1::ErrorCode ToErrorCode(SnapshotError error) {
  return ToWire(kSnapshotErrors, error).value_or(v1::ERROR_CODE_UNKNOWN_SERVER_ERROR);
}

SnapshotError ToSnapshotError(v1::ErrorCode code) {
  return FromWire(kSnapshotErrors, code).value_or(SnapshotError::kSnapshotNotFound);
}

}  // namespace quorum::transport
