// BatchCall: the call that appends one batch of a producer. Its first attempt may share a request
// with batches of other partitions (append_gatherer.h). Every other attempt is a unary Append RPC.
//
// Thread: the event loop's.

#pragma once

#include <functional>
#include <map>
#include <memory>

#include "client/cpp/append/append_gatherer.h"
#include "client/cpp/append/producer_batch.h"
#include "client/cpp/calls/unary_call.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

// The gatherers of one producer, by node. Bounded by the addresses that the client knows.
using Gatherers = std::map<const NodeStubs*, std::shared_ptr<AppendGatherer>>;

class BatchCall final : public UnaryCall<v1::AppendRequest, v1::AppendResponse> {
 public:
  // If `gatherers` is null, the batch gets a request of its own. `done` runs once.
  BatchCall(ClientCore& core, CallSettings settings, const ProducerBatchPointer& batch,
            std::shared_ptr<Gatherers> gatherers,
            std::function<void(Result<v1::AppendResponse>)> done);

 protected:
  void Send(NodeStubs& node) override;
  void CancelSend() override;

 private:
  bool Gather(NodeStubs& node);

  const ProducerBatchPointer batch_;
  // Null from the first attempt on.
  std::shared_ptr<Gatherers> gatherers_;
  // Set while the attempt is queued or in flight in a gatherer.
  std::shared_ptr<GatheredAppend> gathered_;
};

}  // namespace quorum::client
