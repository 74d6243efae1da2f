#include "tests/sim/world/sim_frontend.h"

#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "service/frontend/keys/commit_service.h"
#include "service/frontend/keys/history_service.h"
#include "service/frontend/keys/key_service.h"
#include "service/frontend/keys/turn_service.h"
#include "service/frontend/lead/bindings.h"
#include "service/frontend/lead/lead_service.h"
#include "service/frontend/log_service.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/dispatch/service.h"
#include "service/shard/api/shard_api.h"
#include "tests/sim/oracles/oracle_clients.h"

namespace quorum::sim {
namespace {

// The shards and the other nodes, as the handlers of one process reach them.
class FrontendSeams final : public shard::ShardDirectory, public Peers {
 public:
  FrontendSeams(SimCalls* calls, SimScheduler* scheduler, SimFrontend::Parts parts)
      : calls_(*calls), scheduler_(*scheduler), parts_(std::move(parts)) {}

  // From now on, nothing leaves the frontend.
  void Close() { closed_ = true; }

  void OnLeadStep(const frontend::LeadStep& step) const {
    if (!closed_ && parts_.on_lead_step) parts_.on_lead_step(step);
  }

  shard::ShardApi& ForPartition(PartitionId partition) override {
    return shards_.try_emplace(partition, this, partition).first->second;
  }
  shard::ShardApi& ForLane(Lane /*lane*/) override {
    LOG(FATAL) << "A handler of clients knows no lanes.";
  }

  std::shared_ptr<PeerChannel> Find(NodeId node, ChannelUse /*use*/) override {
    AddressBook& book = parts_.addresses;
    const auto channel = calls_.Connect(parts_.self.self.id, &scheduler_, book, node);
    if (channel == nullptr || channel->to() != NodeId(0)) return channel;
    // Nobody listens there. Like GrpcPeers, leave the address unless it is the newest one.
    for (const KnownAddress& newest : book.List()) {
      if (newest.key.id != node || newest.address == channel->address()) continue;
      book.Failed(node, channel->address(), book.Answers(node));
    }
    return calls_.Connect(parts_.self.self.id, &scheduler_, book, node);
  }
  std::shared_ptr<void> Hold() override { return closed_ ? nullptr : std::make_shared<int>(); }

  Duration lookup_delay = Duration::zero();

 private:
  class ShardOfPartition final : public shard::ShardApi {
   public:
    ShardOfPartition(FrontendSeams* seams, PartitionId partition)
        : seams_(*seams), partition_(partition) {}

    bool Post(shard::LaneRequest /*request*/, shard::PeerReply /*reply*/) override {
      LOG(FATAL) << "A handler of clients sends no requests of peers.";
    }
    bool Post(shard::ShardCall call) override {
      auto* append = std::get_if<shard::AppendCall>(&call);
      if (append != nullptr && append->only_looks_up) seams_.DelayAnswer(append);
      return !seams_.closed_ && seams_.parts_.post(partition_, std::move(call));
    }

   private:
    FrontendSeams& seams_;
    const PartitionId partition_;
  };

  // Another attempt of the write may commit meanwhile.
  void DelayAnswer(shard::AppendCall* lookup) {
    if (lookup_delay == Duration::zero() || !lookup->retry) return;
    lookup->done = [this, done = lookup->done](const shard::AppendResult& result) {
      scheduler_.RunAfter(lookup_delay, [done, result] { done(result); });
    };
  }

  SimCalls& calls_;
  SimScheduler& scheduler_;
  const SimFrontend::Parts parts_;
  std::map<PartitionId, ShardOfPartition> shards_;
  bool closed_ = false;
};

frontend::ClientLimits FrontendLimits(const SimOptions& options) {
  frontend::ClientLimits limits;
  limits.tail_bytes_max = options.fetch_bytes_max;
  limits.memory_max = options.keys.memory_max;
  limits.scan_bytes_max = options.keys.scan_bytes_max;
  limits.lease_table_bytes_max = options.keys.lease_table_bytes_max;
  limits.watch_backlog_bytes_max = options.keys.backlog_bytes_max;
  limits.table_memory = options.keys.table_memory;
  limits.key_page_entries_max = options.keys.page_entries_max;
  limits.lease_ttl_min = std::chrono::milliseconds(1);
  limits.stamp_slots = options.keys.stamp_slots;
  limits.turn_waiters_min = options.keys.turn_waiters_min;
  limits.warm_tables = options.keys.warm_tables;
  limits.lease_sweep = options.keys.sweep;
  limits.lease_grace_max = options.keys.grace_max;
  return limits;
}

}  // namespace

// The counterpart of Front in service/server/node.
struct SimFrontend::Services {
  Services(World* world, SimScheduler* scheduler, const Parts& from)
      : seams(&world->calls, scheduler, from),
        parts{from.self,
              seams,
              from.catalog,
              from.controller,
              from.hints,
              from.addresses,
              from.liveness,
              seams,
              from.clock,
              *scheduler,
              FrontendLimits(world->options)} {}

  FrontendSeams seams;
  frontend::ClientParts parts;
  frontend::LogService log_service{parts};
  frontend::KeyService key_service{log_service.tables()};
  frontend::CommitService commit_service{key_service};
  frontend::HistoryService history_service{*log_service.tables()};
  frontend::TurnService turn_service{key_service};
  frontend::BindingService binding_service{parts};
  frontend::LeadService lead_service{parts, /*ages=*/nullptr,
                                     [this](const auto& step) { seams.OnLeadStep(step); }};
  const std::vector<const Service*> all{&log_service,     &key_service,  &commit_service,
                                        &history_service, &turn_service, &binding_service,
                                        &lead_service};
};

SimFrontend::SimFrontend(World* world, const Parts& parts, Prng prng)
    : world_(*world),
      id_(parts.self.self.id),
      scheduler_(std::make_shared<SimScheduler>(&world->queue, &parts.clock, &parts.paused_until,
                                                world->options.round_cost, prng)),
      services_(std::make_unique<Services>(world, scheduler_.get(), parts)),
      lacks_commit_(prng.Fork("commit").Chance(world->options.keys.without_commit_ppm)) {
  services_->parts.draw = [draws = prng.Fork("draws")]() mutable { return draws.Next(); };
  // The users have block 0.
  constexpr uint32_t kIds = 1 << 20;
  const auto block = static_cast<int64_t>(1 + prng.Fork("ids").Below(uint64_t{1} << 40));
  services_->parts.producer_ids.Add(kKeyStampIds + block * kIds, world->options.keys.producer_ids);
  // This refill never ends, as if the controller were silent.
  CHECK(services_->parts.producer_ids.BeginRefill(INT64_MAX));
  if (world->options.keys.late_commit_ppm > 0) {
    services_->seams.lookup_delay = 2 * world->options.raft.election_timeout;
  }
  if (world->options.keys.leases || world->options.keys.warm_tables) services_->key_service.Start();
}

SimFrontend::~SimFrontend() = default;

void SimFrontend::Serve(const std::string& path, ServerCall& call, bool from_client) {
  if (from_client && lacks_commit_ &&
      (services_->commit_service.handlers().count(path) > 0 ||
       services_->turn_service.handlers().count(path) > 0)) {
    return call.Finish({grpc::StatusCode::UNIMPLEMENTED, ""});
  }
  for (const Service* service : services_->all) {
    const auto handler = service->handlers().find(path);
    if (handler != service->handlers().end()) return handler->second(call);
  }
  LOG(FATAL) << "No simulated service has " << path;
}

KeyStats SimFrontend::key_stats() const { return services_->key_service.stats(); }

std::vector<frontend::TenantSize> SimFrontend::LargestTenants(PartitionId partition) const {
  return services_->key_service.LargestTenants(partition);
}

bool SimFrontend::LoadsKeys(PartitionId partition) const {
  return services_->key_service.IsLoading(partition);
}

size_t SimFrontend::many_tails() const { return services_->parts.many_tails; }

size_t SimFrontend::reader_bytes() const {
  return services_->parts.memory.Held(MemoryUse::kRecords);
}

void SimFrontend::Stop() {
  services_->parts.shutting_down = true;
  scheduler_->Drain();
  world_.calls.OnStopping(id_);
  scheduler_->Drain();
}

void SimFrontend::End() {
  services_->parts.shutting_down = true;
  services_->seams.Close();
  scheduler_->Drain();
  scheduler_->Stop();
  world_.calls.Drop(id_);
}

}  // namespace quorum::sim
