// ClientNode: the services for clients of one node, with fake shards, reached over a real
// connection. Two such nodes can forward calls to each other.

#pragma once

#include <grpc/support/time.h>
#include <grpcpp/channel.h>

#include <atomic>
#include <memory>
#include <string>

#include "base/log/record_batch.h"
#include "base/system_clock.h"
#include "base/time.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/frontend/admin/admin_service.h"
#include "service/frontend/lead/bindings.h"
#include "service/frontend/log_service.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/address_book.h"
#include "service/rpc/leader_hints.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/peers/forward_service.h"
#include "service/transport/runtime/grpc_peers.h"
#include "service/transport/runtime/peer_channels.h"
#include "service/transport/runtime/poller_scheduler.h"
#include "tests/service/transport/common/fakes.h"

namespace quorum::frontend {

using transport::FakeCatalog;
using transport::FakeController;
using transport::FakeShards;
using transport::ForwardService;
using transport::GrpcPeers;
using transport::GrpcServer;
using transport::PeerChannels;

// Real time until the test stops it, with a fixed wall time. Timers still fire in real time, but no
// deadline passes while the clock is stopped.
class GrpcClock : public SystemClock {
 public:
  MonoTime Now() const override {
    const Duration::rep stopped_at = stopped_at_.load();
    return stopped_at == 0 ? SystemClock::Now() : MonoTime(Duration(stopped_at));
  }
  int64_t WallTimeMs() const override { return 1'700'000'000'000; }

  void Stop() { Advance(Duration::zero()); }
  // Also stops the clock.
  void Advance(Duration time) { stopped_at_.store((Now() + time).time_since_epoch().count()); }

 private:
  std::atomic<Duration::rep> stopped_at_{0};
};

class ClientNode {
 public:
  // Node `node` of the cluster "c-1", with a topic "orders" of three partitions on nodes 1 and 2.
  explicit ClientNode(int32_t node, const ClientLimits& limits = {});
  // Calls that the fake shards still hold are not answered.
  ~ClientNode();

  void Knows(const ClientNode& other);
  std::string Address() const;
  v1::LogService::Stub& log() { return *log_stub_; }
  v1::AdminService::Stub& admin() { return *admin_stub_; }
  // Ends all calls to and from this node, and prevents new ones.
  void Stop();

  const int32_t id;
  FakeShards shards;
  FakeCatalog catalog;
  FakeController controller;
  LeaderHints hints;
  AddressBook addresses;
  PeerChannels channels{addresses};
  Founding founding;
  GrpcPeers peers{channels, &founding, [this] { return catalog.FormatLevel(); }};
  GrpcClock clock;
  ClientParts parts;

 private:
  LogService log_service_{parts};
  AdminService admin_service_{parts};
  BindingService binding_service_{parts};
  ForwardService forward_service_;
  std::unique_ptr<GrpcServer> server_;
  std::shared_ptr<grpc::Channel> channel_;
  std::unique_ptr<v1::LogService::Stub> log_stub_;
  std::unique_ptr<v1::AdminService::Stub> admin_stub_;
};

// Partition `index` of "orders".
PartitionId Orders(uint32_t index);

shard::AppendResult Committed(int64_t offset, int32_t leader);
// The result of a replica that does not lead. It names the leader unless `leader` is 0.
shard::AppendResult NotLeaderResult(int32_t leader);

}  // namespace quorum::frontend
