// GrpcPeers implements Peers, through which RPC handlers call other nodes, on gRPC channels.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "service/rpc/founding.h"
#include "service/rpc/peer_calls.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/peer_channels.h"

namespace quorum::transport {

class GrpcPeers final : public Peers {
 public:
  // Both must outlive this object. `founding` is the cluster's bootstrap state. If it is null,
  // calls carry no bootstrap voters. `format_level` returns the cluster's committed level.
  GrpcPeers(PeerChannels& channels, const Founding* founding,
            std::function<uint32_t()> format_level)
      : channels_(channels), founding_(founding), format_level_(std::move(format_level)) {}

  std::shared_ptr<PeerChannel> Find(NodeId node, ChannelUse use) override;
  std::shared_ptr<void> Hold() override;

  // As OutstandingCalls::CancelAndWait.
  void Shutdown() { calls_.CancelAndWait(); }

 private:
  class Channel;

  PeerChannels& channels_;
  const Founding* const founding_;
  const std::function<uint32_t()> format_level_;
  OutstandingCalls calls_;
};

}  // namespace quorum::transport
