// BatchingChannel gathers a client's unary calls of keys into calls of KeyService.Batch, as the
// libraries do. Its callers and their oracle see the same outcomes as without it.

#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "quorum/v1/key.pb.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class BatchingChannel final : public PeerChannel {
 public:
  // A batch leaves `linger` after its first call. The channel must outlive the world's events.
  BatchingChannel(World* world, NodeId node, Duration linger)
      : world_(*world), node_(node), linger_(linger) {}

  const std::string& address() const override { return address_; }
  bool IsReady() override { return true; }
  void Call(const std::string& path, absl::string_view principal, const grpc::ByteBuffer& request,
            Duration timeout, std::function<void(PeerAnswer)> done) override;
  std::shared_ptr<PeerStream> NewStream(const std::string& path,
                                        absl::string_view principal) override {
    return world_.calls.Dial(node_)->NewStream(path, principal);
  }

 private:
  struct Gathered;

  void Send();

  World& world_;
  const NodeId node_;
  const Duration linger_;
  const std::string address_;
  std::shared_ptr<Gathered> next_;
};

}  // namespace quorum::sim
