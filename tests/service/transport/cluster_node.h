// ClusterNode: one node of a cluster that runs inside the test. It has a real shard with a disk in
// memory, and all services of the transport. Timers of gRPC run the shard.
//
// Thread: that of the test. The shard runs on gRPC's threads, one round after the other.

#pragma once

#include <grpcpp/channel.h>

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/format_level.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/shard/shard.h"
#include "service/shard/shared/peer_windows.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/peers/forward_service.h"
#include "service/transport/peers/grpc_peer_transport.h"
#include "service/transport/peers/observer_service.h"
#include "service/transport/peers/voter_service.h"
#include "tests/service/frontend/client_node.h"
#include "tests/sim/disk/memory_disk.h"

namespace quorum::transport {

using frontend::AdminService;
using frontend::ClientParts;
using frontend::GrpcClock;
using frontend::LogService;

// Updates the leader hints from the shard's trace, as the daemon does.
class HintKeeper : public shard::ShardObserver {
 public:
  explicit HintKeeper(LeaderHints& hints) : hints_(hints) {}
  void OnTrace(PartitionId partition, const raft::TraceEvent& event) override {
    if (event.kind == raft::TraceKind::kTransition) {
      hints_.Note(partition, {event.leader, event.epoch});
    }
  }

 private:
  LeaderHints& hints_;
};

class ClusterNode : public shard::ShardDirectory {
 public:
  // Creates the node with one partition, "orders"-0, whose first voters are `voters`. With an
  // origin, the partition waits for a restore.
  ClusterNode(int32_t node, const std::vector<int32_t>& voters, const CleanupPolicy& policy = {},
              std::optional<OffsetAndEpoch> origin = std::nullopt);
  ~ClusterNode() override;

  void Knows(const ClusterNode& other) { addresses_.Learn(At(other.id, other.Address())); }
  std::string Address() const { return address_; }
  v1::LogService::Stub& log() { return *log_; }
  v1::AdminService::Stub& admin() { return *admin_; }

  // Ends all calls to and from this node, then stops the shard.
  void Stop();

  shard::ShardApi& ForPartition(PartitionId /*partition*/) override { return *shard_; }
  shard::ShardApi& ForLane(Lane /*lane*/) override { return *shard_; }

  const int32_t id;

 private:
  void Birth(const std::vector<int32_t>& voters, const CleanupPolicy& policy,
             std::optional<OffsetAndEpoch> origin);
  // Runs the shard and its disk once, and starts a timer for the next round until the node stops.
  void Pump();

  FakeCatalog catalog_;
  FakeController controller_;
  LeaderHints hints_;
  HintKeeper keeper_{hints_};
  AddressBook addresses_;
  PeerChannels channels_{addresses_};
  GrpcPeerTransport transport_{channels_};
  GrpcPeers peers_{channels_, nullptr, [] { return kFormatLevelMax; }};
  GrpcClock clock_;
  storage::MemoryDisk disk_{&clock_};
  PeerPulse pulse_;
  PeerWindows windows_;
  std::unique_ptr<shard::Shard> shard_;
  ClientParts parts_;
  VoterService voter_service_;
  std::unique_ptr<ObserverService> observer_service_;
  LogService log_service_{parts_};
  AdminService admin_service_{parts_};
  ForwardService forward_service_;
  std::unique_ptr<GrpcServer> server_;
  std::string address_;
  std::unique_ptr<v1::LogService::Stub> log_;
  std::unique_ptr<v1::AdminService::Stub> admin_;
  std::atomic<bool> stopping_{false};
  Latch stopped_;
};

}  // namespace quorum::transport
