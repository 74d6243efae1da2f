// ConsumeWorker is one process of a consumer group, which obeys the rules of LogService.Consume. A
// *plain* worker has only the four rules of a bare stub. The others send numbers and handle their
// partitions concurrently, as the libraries do.
//
// Thread: the simulator's only one.

#pragma once

#include <grpcpp/support/status.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/prng.h"
#include "quorum/v1/log.pb.h"
#include "tests/sim/oracles/oracle_consumers.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class ConsumeWorker {
 public:
  ConsumeWorker(World* world, ConsumerOracle* oracle, size_t nodes, std::string member, Prng prng);

  // The process ends. If `noticed`, the node sees its connection close.
  void Exit(bool noticed);
  void Leave();
  void Pause(Duration length) { paused_until_ = Now() + length; }
  // Its connection delivers nothing for so long, or breaks.
  void Stall(Duration length);
  void Reset();
  void Heal();

  bool alive() const { return alive_; }
  bool is_paused() const { return Now() < paused_until_; }
  // It is plain, and has a batch.
  bool owes_answer() const { return is_plain_ && Running() > 0; }
  const std::string& token() const { return token_; }
  // The time since the sending of the last request that has brought a lease.
  Duration lease_age() const { return Now() - leased_at_; }

 private:
  using Batch = v1::ConsumeResponse::Batch;

  // One grant.
  struct Share {
    int64_t token = 0;
    // The first one is being handled if `done_at` is present.
    std::deque<Batch> batches = {};
    std::optional<WorldTime> done_at = std::nullopt;
    bool is_revoked = false;
    // What a new stream repeats.
    std::string ack = {};
    std::string failed = {};
    std::string returned = {};
  };

  WorldTime Now() const { return world_.queue.now(); }
  bool HasLease() const { return is_plain_ || Now() < lease_end_; }
  size_t Running() const;
  void Tick();
  void Open();
  void OnResponse(const v1::ConsumeResponse& response);
  void OnEnd(const grpc::Status& status);
  void CheckLease();
  void Work(uint32_t partition, Share& share);
  void GiveBack(Share& share);
  void Send(v1::ConsumeRequest request);

  World& world_;
  ConsumerOracle& oracle_;
  const size_t nodes_;
  Prng prng_;
  const Duration timeout_ = world_.options.lead.settings.timeout;
  const bool is_plain_ = !world_.options.consume.calm && prng_.Chance(400'000);
  v1::ConsumeRequest first_;

  std::shared_ptr<SimChannel> channel_;
  std::shared_ptr<PeerStream> stream_;
  // What has arrived on it. It waits here during a pause.
  std::optional<v1::ConsumeResponse> arrived_;
  std::optional<grpc::Status> ended_;
  WorldTime heard_at_;
  bool is_leased_ = false;
  uint64_t node_ = prng_.Below(nodes_);

  std::string token_;
  std::map<uint32_t, Share> shares_;
  v1::ConsumeRequest answers_;
  // By number.
  std::deque<WorldTime> sent_at_ = {WorldTime::zero()};
  WorldTime leased_at_ = WorldTime::zero();
  WorldTime lease_end_ = WorldTime::zero();
  bool has_lease_ = false;

  WorldTime paused_until_ = WorldTime::zero();
  bool alive_ = true;
  bool leaving_ = false;
  bool misbehaves_ = !world_.options.consume.calm;
};

}  // namespace quorum::sim
