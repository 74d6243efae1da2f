#include "tests/service/transport/cluster_node.h"

#include <grpcpp/create_channel.h>

#include <chrono>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/format_level.h"

namespace quorum::transport {
namespace {

using frontend::ClientLimits;
using frontend::Orders;

constexpr Duration kRound = std::chrono::milliseconds(1);

// Long enough for a busy machine, and short enough for a test.
raft::Config Timeouts() {
  raft::Config config;
  config.election_timeout = std::chrono::milliseconds(500);
  config.fetch_timeout = std::chrono::milliseconds(1500);
  config.request_timeout = std::chrono::milliseconds(1000);
  config.fetch_max_wait = std::chrono::milliseconds(300);
  return config;
}

}  // namespace

ClusterNode::ClusterNode(int32_t node, const std::vector<int32_t>& voters,
                         const CleanupPolicy& policy, std::optional<OffsetAndEpoch> origin)
    : id(node),
      parts_{Receiver{"c-1", KeyOf(node), 1},
             *this,
             catalog_,
             controller_,
             hints_,
             addresses_,
             channels_.liveness(),
             peers_,
             clock_,
             PollerScheduler(),
             ClientLimits{}},
      voter_service_(parts_.self, *this, addresses_) {
  catalog_.Add(2, "orders", 1, voters, policy);
  for (const int32_t voter : voters) {
    controller::NodeView view;
    view.key = KeyOf(voter);
    catalog_.nodes.push_back(view);
  }
  storage::FormatPlan plan;
  plan.identity.cluster_id = "c-1";
  plan.identity.node = NodeId(node);
  plan.identity.directory = KeyOf(node).directory;
  plan.identity.lanes = 1;
  CHECK(!disk_.Format(plan).has_value());
  storage::RecoveredStore recovered;
  CHECK(!disk_.Recover({"c-1", NodeId(node)}, &recovered).has_value());

  shard::ShardConfig config;
  config.raft = Timeouts();
  config.cluster_id = "c-1";
  config.self = KeyOf(node);
  config.incarnation = recovered.node.incarnation;
  config.lane_count = 1;
  config.snapshots.retry = std::chrono::milliseconds(50);
  config.seed = static_cast<uint64_t>(node);
  shard_ = std::make_unique<shard::Shard>(
      config,
      shard::ShardSeams{clock_, disk_, disk_, transport_, keeper_, *recovered.starts, pulse_,
                        windows_, disk_.images()},
      [] {});
  shard_->Open({});
  observer_service_ = std::make_unique<ObserverService>(
      parts_.self, config.incarnation,
      ObserverService::Parts{*this, catalog_, controller_, hints_, clock_, addresses_});
  auto server =
      GrpcServer::Start({"127.0.0.1:0"}, {&voter_service_, observer_service_.get(), &log_service_,
                                          &admin_service_, &forward_service_});
  CHECK(server.ok()) << server.status();
  server_ = *std::move(server);
  address_ = absl::StrCat("127.0.0.1:", server_->port());
  const auto channel = grpc::CreateChannel(address_, grpc::InsecureChannelCredentials());
  log_ = v1::LogService::NewStub(channel);
  admin_ = v1::AdminService::NewStub(channel);
  CHECK(shard_->Post(shard::CatalogViewCall{kFormatLevelMin, kNever}));
  Birth(voters, policy, origin);
  Pump();
}

ClusterNode::~ClusterNode() { Stop(); }

void ClusterNode::Birth(const std::vector<int32_t>& voters, const CleanupPolicy& policy,
                        std::optional<OffsetAndEpoch> origin) {
  std::vector<Voter> set;
  shard::BirthCall call;
  call.partition = Orders(0);
  call.policy = policy;
  call.origin = origin;
  for (const int32_t voter : voters) {
    if (voter == id) call.position = set.size();
    set.push_back(Voter{KeyOf(voter), ""});
    call.discovery_peers.push_back(KeyOf(voter));
  }
  call.initial_voters = VoterSet(std::move(set));
  call.done = [] {};
  CHECK(shard_->Post(std::move(call)));
}

void ClusterNode::Pump() {
  if (stopping_.load()) {
    stopped_.Set();
    return;
  }
  (void)shard_->RunOnce();
  disk_.CompleteWrites(SIZE_MAX);
  disk_.CompleteReads(SIZE_MAX);
  PollerScheduler().RunAfter(kRound, [this] { Pump(); });
}

void ClusterNode::Stop() {
  if (server_ == nullptr) return;
  parts_.shutting_down.store(true);
  peers_.Shutdown();
  transport_.Shutdown();
  server_->Shutdown(Duration::zero());
  server_.reset();
  stopping_.store(true);
  CHECK(stopped_.Wait());
}

}  // namespace quorum::transport
