// Front: the part of a node that answers gRPC calls: the listener, our own services, health and
// reflection.
//
// Thread: Start, Drain and Shutdown from the owner's; SetHealth and AddStats from any.

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "service/base/fatal_error.h"
#include "service/base/ids.h"
#include "service/base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/rpc/founding.h"
#include "service/rpc/leader_hints.h"
#include "service/server/health/metrics.h"
#include "service/server/health/stop_notice.h"
#include "service/server/node/node_security.h"
#include "service/server/node/server_config.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/peers/margin_report.h"
#include "service/transport/runtime/peer_channels.h"
#include "storage/api/recovery.h"

namespace quorum::server {

class Front {
 public:
  // All of them outlive the front.
  struct Parts {
    const storage::NodeIdentity& node;
    shard::ShardDirectory& shards;
    const controller::CatalogView& catalog;
    controller::ControllerApi& controller;
    transport::LeaderHints& hints;
    transport::PeerChannels& channels;
    transport::Founding& founding;
    transport::VoterMarginBoard& margins;
    StopNotice& stop_notice;
    const Clock& clock;
    // Null without TLS.
    NodeSecurity* security;
    // The values of the node without those that AddStats adds. Any thread calls it.
    std::function<NodeStats()> stats;
  };

  // Starts to answer calls. Returns PORT_IN_USE if an address cannot be bound.
  static std::optional<FatalError> Start(const ServeConfig& config, const Parts& parts,
                                         std::unique_ptr<Front>* front);
  // Like Shutdown without a grace period.
  ~Front();
  Front(const Front&) = delete;
  Front& operator=(const Front&) = delete;

  // Sets the answer of grpc.health.v1 for a name (node_health.h).
  void SetHealth(const std::string& name, bool serving);

  // Adds the calls, their errors and memory, and the credentials.
  NodeStats AddStats(NodeStats stats) const;

  // From now on, new calls of clients are refused, and calls that wait give up.
  void Drain();

  // Takes no new calls, and cancels those that run longer than `grace`. Returns when the last call
  // has been answered, so the shards and the controller must still run.
  void Shutdown(Duration grace);

 private:
  struct Impl;
  explicit Front(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace quorum::server
