// RefillReplica passes an operator's command to a quarantined replica. The call goes to the node
// that the request names, and not to the leader.
#include <expected>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/rpc/call_error.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

namespace {

grpc::Status StatusOfVerdict(shard::RefillVerdict verdict,
                             const v1::RefillReplicaRequest& request) {
  const auto refuse = [&request](const char* why,
                                 v1::ErrorReason reason = v1::ERROR_REASON_REFILL_REFUSED) {
    return CallError(reason,
                     absl::StrCat(request.topic(), ":", request.partition(),
                                  " cannot be rebuilt on node ", request.node_id(), ": ", why))
        .ToGrpc();
  };
  switch (verdict) {
    case shard::RefillVerdict::kBegun:
      break;
    case shard::RefillVerdict::kUnknownPartition:
      return refuse(
          "the node has no replica of it; `quorumctl quorum describe` names the replicas");
    case shard::RefillVerdict::kNotQuarantined:
      return refuse("the replica is not quarantined, so it needs no rebuild");
    case shard::RefillVerdict::kElectionDamaged:
      return refuse("the replica may have lost a vote; replace the data directory of the node");
    case shard::RefillVerdict::kNoPeer:
      return refuse("there is no other replica to load from; restore the topic from a backup");
    case shard::RefillVerdict::kNoSource:
      return refuse(
          "no leader has answered, and no voter has shown a log that reaches the end of this "
          "replica; start the missing voters and retry, or use `quorumctl recover plan`");
    case shard::RefillVerdict::kEndUnknown:
      return refuse(
          "no leader has answered, and corruption hides the voters or the log end of this replica; "
          "start the missing voters and retry, or use `quorumctl recover plan`");
  }
  return grpc::Status::OK;
}

class Refill : public RoutedCall {
 public:
  explicit Refill(const ClientCall<v1::RefillReplicaRequest, v1::RefillReplicaResponse>& call)
      : RoutedCall(call.parts, call.options, {/*may_wait=*/call.options.may_forward}),
        request_(call.request),
        answer_(*call.answer) {}

 private:
  NodeId node() const { return NodeId(request_.node_id()); }

  // The result names no partition, so the route knows no leader, and tries only the one node.
  std::expected<FoundPartition, CallError> Find() const override {
    if (!request_.has_partition()) return std::unexpected(MissingIndex("partition"));
    const auto found = LookUp(parts_, options(), request_.topic(), request_.partition());
    if (!found) return found;
    if (node() != parts_.self.self.id) {
      if (!parts_.addresses.Find(node()).has_value()) {
        return std::unexpected(
            InvalidField("node_id", "is required, and must name a node of the cluster"));
      }
      if (!options().may_forward) {
        return std::unexpected(InvalidField(
            "node_id", "names another node: send the call there, or allow forwarding"));
      }
    }
    return FoundPartition{PartitionId(), {node()}};
  }

  void TryHere() override {
    const auto found = LookUp(parts_, options(), request_.topic(), request_.partition());
    if (!found) return End(found.error().ToGrpc());
    const PartitionId id = found->id;
    shard::RefillCall call{id, [this, self = shared_from_this()](shard::RefillVerdict verdict) {
                             End(StatusOfVerdict(verdict, request_));
                           }};
    if (parts_.shards.ForPartition(id).Post(std::move(call))) return;
    End(ShardQueueFull().ToGrpc());
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    ForwardCall<v1::RefillReplicaResponse>(
        parts_, options().caller.get(), *channel, request_, options().deadline,
        [this, self = shared_from_this()](const grpc::Status& status,
                                          const v1::RefillReplicaResponse&) {
          if (LeaveWrongPort(RpcStatusOf(status))) return Ended(AttemptResult::kNotSent);
          End(status);
        });
  }

  // Every outcome is final, because no other node can execute the call.
  void End(const grpc::Status& status) {
    status_ = status;
    Ended(AttemptResult::kDone);
  }

  void Answer() override { answer_.Finish(status_); }

  void Refuse(const CallError& error) override {
    const bool tried = !partition().replicas.empty();
    if (!tried || error.reason() != v1::ERROR_REASON_LEADER_NOT_AVAILABLE) {
      return answer_.Finish(error.ToGrpc());
    }
    answer_.Finish(
        CallError(error.reason(), absl::StrCat("node ", node().value(),
                                               " was not reached in time: start it, and retry"))
            .ToGrpc());
  }

  const v1::RefillReplicaRequest& request_;
  UnaryResponder& answer_;
};

}  // namespace

void ServeRefillReplica(
    const ClientCall<v1::RefillReplicaRequest, v1::RefillReplicaResponse>& call) {
  std::make_shared<Refill>(call)->Start();
}

}  // namespace quorum::frontend
