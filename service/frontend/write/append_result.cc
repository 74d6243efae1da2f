#include "service/frontend/write/append_result.h"

#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/start_error.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

// Somebody has to delete topics or to add disk space, which takes longer than milliseconds.
constexpr Duration kRoomLookedForAfter = std::chrono::seconds(1);

CallError CommitUnknown(const shard::AppendResult& result, bool deadline_passed) {
  CallError error(v1::ERROR_REASON_COMMIT_UNKNOWN,
                  deadline_passed
                      ? "the append was not committed in time: it may be in the log"
                      : "the leader changed before the append was committed: it may be in the log");
  if (!deadline_passed) error.WithCode(grpc::StatusCode::UNAVAILABLE);
  if (result.epoch > Epoch(0)) error.With("offset", result.base_offset.value());
  return error;
}

// The error for a batch that the leader refused because of what its log holds, or because the disks
// are full. Empty for other refusals.
std::optional<CallError> RefusalByLog(const shard::AppendResult& result) {
  switch (result.refusal) {
    case shard::AppendRefusal::kNone:
    // Only a Txn names an owner, and it makes that error itself.
    case shard::AppendRefusal::kNotOwner:
      return std::nullopt;
    case shard::AppendRefusal::kProducerFenced:
      return CallError(v1::ERROR_REASON_PRODUCER_FENCED,
                       absl::StrCat("the producer has a newer epoch, ", result.producer_epoch))
          .With("producer_epoch", result.producer_epoch);
    case shard::AppendRefusal::kOutOfOrderSequence:
      return CallError(
                 v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE,
                 absl::StrCat("the producer's next sequence number is ", result.expected_sequence))
          .With("expected_sequence", result.expected_sequence);
    case shard::AppendRefusal::kUnknownProducer:
      return CallError(v1::ERROR_REASON_UNKNOWN_PRODUCER,
                       "the partition does not know this producer id with this epoch: get new ones "
                       "with InitProducer");
    case shard::AppendRefusal::kOffsetMismatch:
      return CallError(v1::ERROR_REASON_OFFSET_MISMATCH,
                       absl::StrCat("expected_offset does not match the log, which is committed "
                                    "up to offset ",
                                    result.committed_end.value()))
          .With("log_end", result.committed_end.value());
    case shard::AppendRefusal::kStorageFull:
      return CallError(v1::ERROR_REASON_STORAGE_FULL,
                       "the disks of most nodes that hold this partition are nearly full; appends "
                       "resume when there is free space")
          .WithRetryAfter(kRoomLookedForAfter);
    case shard::AppendRefusal::kFilesLost:
      return CallError(v1::ERROR_REASON_STORAGE_FAILED,
                       "nodes that hold this partition have lost files of their data directories, "
                       "so no write would be durable: run quorumctl backup before any node stops")
          .With(kFilesLostKey, "true")
          .WithRetryAfter(kRoomLookedForAfter);
    case shard::AppendRefusal::kRestoring:
      return Restoring();
  }
  return std::nullopt;
}

const char* WhatWaits(ThrottleCause cause) {
  switch (cause) {
    case ThrottleCause::kWriterBacklog:
      return "too many writes of the leader's partitions wait for its disk";
    case ThrottleCause::kUnsyncedBytes:
      return "too many bytes of the leader's partitions wait for an fsync";
    case ThrottleCause::kUncommittedBytes:
      return "too many bytes of the leader's partitions wait for their followers";
    case ThrottleCause::kRestorePending:
      return "the leader does not know yet whether the partition's restore is complete";
    case ThrottleCause::kCommitPace:
      return "the partition would not commit this append before its deadline";
    default:
      return "too many appends wait for this partition";
  }
}

CallError RefusalOf(const ClientParts& parts, const shard::AppendResult& result) {
  std::optional<CallError> by_log = RefusalByLog(result);
  if (by_log.has_value()) return *std::move(by_log);
  switch (result.error) {
    case raft::RaftError::kFencedLeaderEpoch:
    case raft::RaftError::kUnknownLeaderEpoch: {
      CallError error(v1::ERROR_REASON_FENCED_LEADER_EPOCH,
                      absl::StrCat("leader_epoch is not the current one, which is ",
                                   result.hint.epoch.value()));
      if (result.hint.leader.has_value()) {
        error.With("leader_id", result.hint.leader->id.value());
      }
      if (result.refuses_all_attempts) error.With("log_end", result.committed_end.value());
      return error.With("leader_epoch", result.hint.epoch.value());
    }
    case raft::RaftError::kThrottled:
      return Throttled(result.cause, WhatWaits(result.cause));
    case raft::RaftError::kRequestTimedOut:
      return CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                       "the timeout expired before the append reached the log: it is not in the "
                       "log, and can be sent again");
    case raft::RaftError::kInvalidRequest:
      return CallError(v1::ERROR_REASON_INVALID_REQUEST, "the log cannot take these records");
    case raft::RaftError::kUnknownTopicOrPartition:
    case raft::RaftError::kNotLeaderOrFollower:
    case raft::RaftError::kBrokerNotAvailable:
      return NotLeader(parts, result.hint);
    case raft::RaftError::kNone:
    case raft::RaftError::kUnsupportedVersion:
    case raft::RaftError::kInvalidVoterKey:
    case raft::RaftError::kInconsistentVoterSet:
      break;
  }
  return CallError(
      v1::ERROR_REASON_INTERNAL,
      "the replica refused the append without a reason that this node knows: report it with "
      "the server's log");
}

}  // namespace

google::rpc::Status ErrorOf(const ClientParts& parts, const shard::AppendResult& result,
                            bool deadline_passed) {
  if (result.outcome == shard::AppendResult::Outcome::kUnknown) {
    return CommitUnknown(result, deadline_passed).ToRpc();
  }
  return RefusalOf(parts, result).Refused().ToRpc();
}

}  // namespace quorum::frontend
