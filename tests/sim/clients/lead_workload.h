// LeadWorkload: the members of the oldest topic's groups, their supervisor, and their faults. It
// checks the invariants that are about all members (docs/internals/lead.md, "Proof"):
//
//   L3  When the faults have ended, the groups come to rest within a limit: each partition has a
//       live owner, and the counts are even.
//   L5  With leases, no two members believe at the same time that they own a partition.
//
// The groups stay *at rest* until the topic grows, a member ends, starts or leaves, or its lease
// lapses. No fault of a node ends the rest by itself, and LeadOracle reports each move during it
// (L4).
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "tests/sim/clients/lead_member.h"
#include "tests/sim/clients/open_calls.h"
#include "tests/sim/oracles/oracle_coordinators.h"
#include "tests/sim/oracles/oracle_lead.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class LeadWorkload {
 public:
  // Starts the members.
  LeadWorkload(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng);

  void Heal();
  void OnRecovered(PartitionId partition);
  // Empty if the groups have been at rest for longer than a timeout since Heal.
  std::string WhatIsMissing() const;
  void Finish() { oracle_.Finish(); }
  // The most calls that members and coordinators may have waiting in a shard.
  size_t pending() const;

 private:
  // One copy of the program, across its processes.
  struct Copy {
    std::string group;
    std::string id;
    WorldTime starts_at = WorldTime::zero();
  };

  // Absent if there is no topic, or if it lacks a partition or the settings of the run.
  std::optional<TopicId> OldestTopic() const;
  // 0 for a deleted topic.
  uint32_t PartitionCount(TopicId topic) const;
  std::vector<LeadMember*> Living();
  void Supervise();
  void Start(const Copy& copy, TopicId topic);
  void DisturbSometimes();
  void Disturb(LeadMember& member);
  void CallInitProducer(const LeadMember& member);
  void OnShardCall(SimNode& node, shard::ShardCall& call);
  // The binding reaches the shard up to two timeouts late, when its caller may have given up.
  void Delay(SimNode& node, shard::BindIfCall call);

  // Empty if the groups could be at rest. Then `holdings` has all their grants.
  std::string WhatIsAstir(TopicId topic, std::vector<LeadOracle::Held>* holdings);
  std::string WhatIsAstir(const lead::Owners& owners, const std::string& group,
                          std::vector<LeadOracle::Held>* holdings);
  void CheckRest(TopicId topic);
  void CheckBelief(const LeadMember& member);

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  const LeadOptions& options_;
  Prng prng_;
  LeadOracle oracle_;
  CoordinatorOracle coordinators_;
  OpenCalls calls_;
  LeadMember::Surroundings around_;
  std::vector<Copy> copies_;
  // Also those that have ended, because events of the queue point to them.
  std::deque<LeadMember> members_;
  std::optional<WorldTime> healed_at_;
  // When the members have last moved to another topic.
  WorldTime moved_at_ = WorldTime::zero();
  std::optional<TopicId> topic_;
  bool recovered_ = false;
  std::string astir_;
};

}  // namespace quorum::sim
