// LeadOracle: compares the grants of Lead with the committed logs (docs/internals/lead.md,
// "Proof").
//
//   L1  The records of a grant lie above its token and below the next binding of its name. So a
//       grant is committed before it leaves, and its `data_end` covers all earlier records.
//   L2  No binding is granted twice, and only the instance that got it can claim it. A grant
//       replaces the binding that its coordinator has named.
//   L4  While the groups are *at rest*, no coordinator takes, revokes or binds a partition.
//
// The members say when the groups are at rest, and they check L3 and L5 (lead_workload.h).
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/grant.h"
#include "base/ids.h"
#include "service/lead/effects.h"
#include "service/lead/events.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

// A partition, and the name of a group.
using LeadPlace = std::pair<PartitionId, std::string>;

class LeadOracle {
 public:
  explicit LeadOracle(World* world) : world_(*world) {}

  // A partition has answered that the conditional bind has succeeded.
  void OnBound(const LeadPlace& place, const ConditionalBind& conditional_bind,
               const OwnershipGrant& grant);
  // A coordinator sends the message to the member that has joined with `join`.
  void OnMessage(TopicId topic, const lead::Join& join, const lead::Message& message);
  void OnBind(const LeadPlace& place) { OnMove(place, "binds"); }
  // A member has made a batch under this grant.
  void OnMade(uint64_t payload, const LeadPlace& place, const lead::Holding& grant);
  void OnRecovered(PartitionId partition);
  void Finish();

  // Whether the grant is the newest binding of the log, and was neither revoked nor taken on this
  // stream. A later coordinator may confirm a grant whose loss has never reached the member.
  bool Stands(const LeadPlace& place, const lead::Holding& grant, lead::StreamId stream);
  // All grants that were ever made in the place, for members that lie.
  const std::vector<lead::Holding>& GrantsOf(const LeadPlace& place) { return all_[place]; }

  // The groups are at rest from now on. `is_excused` is asked before L4 is reported.
  struct Held {
    LeadPlace place;
    uint64_t instance = 0;
    lead::Holding grant;
  };
  void BeginRest(std::vector<Held> holdings, std::function<bool()> is_excused);
  // Something has happened after which partitions may move.
  void EndRest(const std::string& why);
  // Ends the rest if a member has lost its lease, or a grant is no longer the newest binding.
  void EndRestIfDisturbed();
  // Since when the groups are at rest; absent if they are not.
  std::optional<WorldTime> rests_since() const { return rests_since_; }

 private:
  struct Logged {
    Epoch leader_epoch;
    ProducerBinding binding;
    // The end of the clients' records below the binding.
    Offset data_end;
  };
  struct Log {
    size_t taken = 0;
    Offset data_end;
    // By name and offset.
    std::map<std::string, std::map<Offset, Logged>> bindings;
  };
  using GrantId = std::tuple<LeadPlace, Epoch, Offset>;

  static GrantId IdOf(const LeadPlace& place, const lead::Holding& grant) {
    return {place, grant.leader_epoch, grant.token};
  }
  // The committed bindings of the name.
  const std::map<Offset, Logged>& BindingsOf(const LeadPlace& place);
  void Advance(PartitionId partition);
  bool IsNewest(const LeadPlace& place, const lead::Holding& grant);
  void CheckGrant(const LeadPlace& place, uint64_t instance, const lead::Granted::Partition& grant);
  void CheckJoined(TopicId topic, const lead::Join& join, const lead::Joined& joined);
  void OnMove(const LeadPlace& place, const char* what);

  World& world_;
  std::map<PartitionId, Log> logs_;
  // The instance that each grant was sent to.
  std::map<GrantId, uint64_t> granted_;
  std::set<std::pair<lead::StreamId, GrantId>> ended_;
  std::map<LeadPlace, std::vector<lead::Holding>> all_;
  std::map<uint64_t, std::pair<LeadPlace, lead::Holding>> made_;

  std::optional<WorldTime> rests_since_;
  std::vector<Held> resting_;
  std::function<bool()> is_excused_;
};

}  // namespace quorum::sim
