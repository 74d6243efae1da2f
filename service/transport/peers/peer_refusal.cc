#include "service/transport/peers/peer_refusal.h"

#include "absl/strings/str_cat.h"

namespace quorum::transport {

CallError OtherFounding(const Receiver& receiver) {
  const std::string voters = receiver.founding->voters();
  return CallError(
             v1::ERROR_REASON_INCONSISTENT_FOUNDING,
             absl::StrCat("node ", receiver.self.id.value(), " belongs to a cluster ",
                          receiver.cluster_id, " that was bootstrapped with the voters ", voters,
                          ". The node that was formatted with other --initial-voters has to "
                          "be formatted again, with --join"))
      .With("voters", voters);
}

grpc::Status RefusalOf(const absl::Status& status, const Receiver& receiver) {
  if (absl::IsAborted(status)) return OtherFounding(receiver).ToGrpc();
  if (absl::IsFailedPrecondition(status)) return OtherCluster(receiver.cluster_id).ToGrpc();
  return CallError(v1::ERROR_REASON_INVALID_REQUEST, std::string(status.message())).ToGrpc();
}

grpc::Status RefusalOf(shard::EnvelopeError error, const Receiver& receiver) {
  switch (error) {
    case shard::EnvelopeError::kInconsistentClusterId:
      return OtherCluster(receiver.cluster_id).ToGrpc();
    case shard::EnvelopeError::kInvalidRequest:
      return CallError(v1::ERROR_REASON_INVALID_REQUEST, "the envelope is malformed").ToGrpc();
    case shard::EnvelopeError::kFencedStart:
      return CallError(
                 v1::ERROR_REASON_FENCED_INCARNATION,
                 absl::StrCat("node ", receiver.self.id.value(),
                              " refuses the sender's data directory: it has lost data that an "
                              "earlier process on it had confirmed"))
          .ToGrpc();
    case shard::EnvelopeError::kThrottled:
      return Throttled(ThrottleCause::kPeerRequests, "too many requests wait for this lane")
          .ToGrpc();
    // The reason stays THROTTLED in the next two cases, because the sender should ask again later.
    case shard::EnvelopeError::kAwaitsVoters:
      return Throttled(ThrottleCause::kPeerRequests,
                       absl::StrCat("node ", receiver.self.id.value(),
                                    " does not vote yet: after its start, it waits for the other "
                                    "voters to confirm that its data directory is current"))
          .ToGrpc();
    case shard::EnvelopeError::kCannotJudgeStart:
      return Throttled(ThrottleCause::kPeerRequests,
                       absl::StrCat("node ", receiver.self.id.value(),
                                    " cannot tell yet whether the sender's data directory is "
                                    "current: it has missed too many of the sender's starts"))
          .ToGrpc();
  }
  return grpc::Status(grpc::StatusCode::INTERNAL, "");
}

}  // namespace quorum::transport
