// CoordinatorOracle sees each step of the product's coordinators, and each binding that reaches a
// shard. It passes their messages to LeadOracle at the moment when they leave, tells LeadWorkload
// when the cluster has last disturbed a coordinator, and checks (docs/internals/lead.md, "Proof"):
//
//   L4  A stream counts as closed only if its member has closed it.
//   L5  No deposed coordinator acknowledges a heartbeat.
//
// Each driver numbers its streams itself. Here a stream has the number that its member has given
// it, which travels as the address of its `join`.
//
// Thread: the simulator's only one.

#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "service/frontend/lead/lead_driver.h"
#include "service/lead/coordinator.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/oracles/oracle_lead.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class CoordinatorOracle {
 public:
  CoordinatorOracle(World* world, LeadOracle* oracle) : world_(*world), oracle_(*oracle) {}

  void OnStep(const SimNode& node, const frontend::LeadStep& step);
  // Wraps the completion of a call that goes to a shard.
  void Watch(shard::BindIfCall* call);

  // Returns the number of a member's new stream.
  lead::StreamId OnOpened() { return ++last_stream_; }
  void OnClosed(lead::StreamId stream) { closed_.insert(stream); }
  // The stream has ended, or its member has given it up.
  void OnLeft(lead::StreamId stream);
  // The groups are at rest from now on.
  void OnRest() { last_before_rest_ = last_stream_; }

  // The only coordinator of the topic, if it leads and has exactly these streams. Otherwise null.
  std::shared_ptr<const lead::Coordinator> SoleCoordinator(TopicId topic,
                                                           const std::set<lead::StreamId>& ids);
  // The last moment at which the cluster has failed a coordinator or a join, has kept a coordinator
  // waiting, or has changed it. It may lie ahead.
  WorldTime DisturbedAt();
  void Disturb(WorldTime at) { disturbed_at_ = std::max(disturbed_at_, at); }

 private:
  struct Stream {
    // With the member's number of the stream.
    lead::Join join;
    // The first heartbeat that has arrived after a later leader had committed.
    std::optional<uint64_t> stale_beat = std::nullopt;
  };
  struct Request {
    WorldTime slow_at;
    std::optional<ConditionalBind> conditional_bind;
  };
  // One coordinator, for one epoch.
  struct Term {
    const SimNode* node = nullptr;
    TopicId topic;
    Epoch epoch;
    std::weak_ptr<const lead::Coordinator> coordinator;
    // By the driver's numbers.
    std::map<lead::StreamId, Stream> streams = {};
    // When the ReadIndex that is out becomes slow.
    WorldTime round_slow_at = WorldTime::max();
    // The unanswered entries, by call and partition.
    std::map<std::pair<uint64_t, uint32_t>, Request> requests = {};
    // The groups and partitions whose leader has told this coordinator who is bound.
    std::set<std::pair<std::string, uint32_t>> told = {};
  };

  WorldTime Now() const { return world_.queue.now(); }
  WorldTime SlowAt() const { return Now() + world_.options.lead.settings.timeout / 4; }
  Term& TermOf(const SimNode& node, const frontend::LeadStep& step);
  void DropEndedTerms();
  static bool Leads(const Term& term);
  // Whether a later leader of partition 0 has committed, in a run without recoveries.
  bool IsSuperseded(const Term& term) const;
  // Whether a coordinator still waits for the answer to this conditional bind.
  bool IsAwaited(PartitionId partition, const ConditionalBind& conditional_bind) const;

  void On(Term& term, const lead::Join& join);
  void On(Term& term, const lead::Heartbeat& heartbeat);
  void On(Term& term, const lead::StreamGone& gone);
  void On(Term& term, const lead::RoundEnded& ended);
  void On(Term& term, const lead::BindingsReported& reported);
  void On(Term& term, const lead::Send& send);
  void On(Term& term, const lead::EndStream& end);
  void On(Term& term, const lead::ConfirmLeadership&) { term.round_slow_at = SlowAt(); }
  void On(Term& term, const lead::BindingsCall& call);
  template <typename OtherEvent>
  void On(Term&, const OtherEvent&) {}

  World& world_;
  LeadOracle& oracle_;
  std::list<Term> terms_;
  lead::StreamId last_stream_ = 0;
  lead::StreamId last_before_rest_ = 0;
  // The streams that have reached a coordinator, and those that their members have left or closed.
  std::set<lead::StreamId> arrived_;
  std::set<lead::StreamId> left_;
  std::set<lead::StreamId> closed_;
  WorldTime disturbed_at_ = WorldTime::zero();
};

}  // namespace quorum::sim
