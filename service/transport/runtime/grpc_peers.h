// GrpcPeers implements Peers, through which RPC handlers call other nodes, on gRPC channels.
//
// Thread: any.

#pragma once

#include <memory>

#include "service/rpc/founding.h"
#include "service/rpc/peer_calls.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/peer_channels.h"

namespace quorum::transport {

class GrpcPeers final : public Peers {
 public:
  // Both must outlive this object. `founding` is the cluster's bootstrap state. If it is null,
  // calls carry no bootstrap voters.
  explicit GrpcPeers(PeerChannels& channels, const Founding* founding = nullptr)
      : channels_(channels), founding_(founding) {}

  std::shared_ptr<PeerChannel> Find(NodeId node, ChannelUse use) override;
  std::shared_ptr<void> Hold() override;

  // As OutstandingCalls::CancelAndWait.
  void Shutdown() { calls_.CancelAndWait(); }

 private:
  class Channel;

  PeerChannels& channels_;
  const Founding* const founding_;
  OutstandingCalls calls_;
};

}  // namespace quorum::transport
