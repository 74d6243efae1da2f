// LeadMember: one process of a program that uses Lead. It follows the steps of rpc Lead in
// proto/quorum/v1/lead.proto, and appends to each partition that it has not heard of losing, also
// when its lease has lapsed. Some members lie about their claims, and some answer no standby and no
// revoke.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log/record_batch.h"
#include "base/prng.h"
#include "tests/sim/clients/lead_link.h"
#include "tests/sim/clients/open_calls.h"
#include "tests/sim/oracles/oracle_coordinators.h"
#include "tests/sim/oracles/oracle_lead.h"
#include "tests/sim/world/sim_clock.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

// A random one of the nodes that believe that they lead the partition; null if there is none.
SimNode* AnyLeaderOf(const std::vector<std::unique_ptr<SimNode>>& nodes, PartitionId partition,
                     Prng& prng);

class LeadMember {
 public:
  // Shared by all members.
  struct Surroundings {
    World& world;
    const std::vector<std::unique_ptr<SimNode>>& nodes;
    LeadOracle& oracle;
    CoordinatorOracle& coordinators;
    OpenCalls& appends;
    // Runs when a member may have begun to believe that it owns a partition.
    std::function<void(const LeadMember&)> on_belief;
    uint64_t last_payload = 0;
  };
  struct Identity {
    TopicId topic;
    std::string topic_name;
    std::string group;
    std::string id;
    uint64_t instance = 0;
  };

  // Starts the process.
  LeadMember(Surroundings* around, Identity identity, Prng prng);

  // If `noticed`, the nodes see its connections close.
  void Exit(bool noticed);
  void Leave();
  void Pause(Duration length);
  // Stalls one direction of its connections, or both.
  void LoseLinks(Duration length);
  // Makes the node end its stream, as it would at the maximum age of a connection.
  void Interrupt();
  // It runs, is reached, tells the truth and answers from now on. It makes no new batch.
  void Heal();

  const Identity& identity() const { return identity_; }
  bool alive() const { return alive_; }
  // By its own clock.
  bool HasLease() const { return alive_ && clock_.Now() < acts_until_; }
  bool Believes(uint32_t partition) const { return HasLease() && owns_.count(partition) > 0; }
  // Sorted by partition.
  std::vector<lead::Holding> Holdings() const;
  // Its only stream, if it has joined on that, has a lease, and does not leave.
  std::optional<lead::StreamId> SteadyStream() const;

 private:
  struct Owned {
    lead::Holding grant;
    ProducerStamp stamp;
    bool revoked = false;
    // The batch that it sends until it knows the outcome.
    std::optional<BatchDraft> batch = std::nullopt;
    bool sending = false;
  };

  void OnMessage(lead::StreamId stream, const v1::LeadResponse& message);
  void OnEnd(lead::StreamId stream, const grpc::Status& status);
  void On(const v1::LeadResponse::Joined& joined);
  void On(const v1::LeadResponse::Standby& standby);
  void On(const v1::LeadResponse::Grant& grant);
  // Returns null unless the member has this grant.
  Owned* Find(const v1::Holding& holding);

  WorldTime Now() const { return world_.queue.now(); }
  LeadPlace PlaceOf(uint32_t partition) const;
  void Tick();
  void Join();
  void Beat();
  void Renew(MonoTime sent_at);
  // Answers the standbys and the revokes that are open, after a moment of work.
  void AnswerSoon();
  void Release(const lead::Holding& grant);
  void Append(Owned& owned);
  void OnAppended(const lead::Holding& grant, const shard::AppendResult* result);

  Surroundings& around_;
  World& world_;
  const Identity identity_;
  const Duration timeout_;
  Prng prng_;
  SimClock clock_;
  LeadLink link_;
  bool alive_ = true;
  bool healed_ = false;
  bool lies_ = false;
  bool answers_ = true;
  bool leaving_ = false;
  WorldTime paused_until_ = WorldTime::zero();

  // The stream on which it has joined, and the one on which it waits for that; 0 if there is none.
  lead::StreamId stream_ = 0;
  lead::StreamId attempt_ = 0;
  MonoTime attempt_at_;
  // When it tries another node.
  MonoTime patient_until_;
  MonoTime acts_until_;
  // When each heartbeat was sent.
  std::vector<MonoTime> beats_;

  std::map<uint32_t, Owned> owns_;
  std::set<uint32_t> to_read_;
  std::set<uint32_t> reads_;
  // The newest grant of each partition.
  std::map<uint32_t, std::pair<Epoch, Offset>> newest_;
};

}  // namespace quorum::sim
