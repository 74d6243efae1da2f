// The errors with which this node refuses a whole request of another node.
//
// Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/exchange.h"
#include "service/rpc/receiver.h"
#include "service/rpc/scheduler.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/shard_api.h"

namespace quorum::transport {

// The refusal of a node whose cluster has the same id, but was founded by other voters.
CallError OtherFounding(const Receiver& receiver);

// The refusal of a request that could not be decoded. `status` is the error of the codec.
grpc::Status RefusalOf(const absl::Status& status, const Receiver& receiver);
// The refusal of a request whose envelope the shard does not accept.
grpc::Status RefusalOf(shard::EnvelopeError error, const Receiver& receiver);

// Gives the request to the shard of its lane, and ends the call if that shard refuses it. Otherwise
// `done` gets the answer, on the shard's thread, and must finish the call.
template <typename Done>
void PostToLane(shard::ShardDirectory& shards, shard::LaneRequest request, const Receiver& receiver,
                UnaryResponder* call, Done done) {
  shard::ShardApi& owner = shards.ForLane(request.envelope.lane);
  const bool taken =
      owner.Post(std::move(request), [&receiver, call, done](shard::LaneResponse answer) {
        const auto* refused = std::get_if<shard::RefusedRequest>(&answer.body);
        if (refused != nullptr) return call->Finish(RefusalOf(refused->error, receiver));
        done(Share(std::move(answer)));
      });
  if (!taken) call->Finish(RefusalOf(shard::EnvelopeError::kThrottled, receiver));
}

}  // namespace quorum::transport
