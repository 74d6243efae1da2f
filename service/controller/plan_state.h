// The parts of ControllerState that deal with plans (docs/internals/voters.md).
//
// Thread: the controller's thread.

#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "service/base/ids.h"
#include "service/base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/controller/catalog/arrangement.h"

namespace quorum::controller {

// The controller's own changes: new assignments, and the end of moves that were reported as done.
struct Rearrangement {};
struct Settlement {};

// The facts that tell two PlanCalls for one replica apart.
struct ToldPlan {
  Offset version;
  bool moving = false;
  std::vector<ReplicaKey> unfit;

  friend bool operator==(const ToldPlan& a, const ToldPlan& b) {
    return a.version == b.version && a.moving == b.moving && a.unfit == b.unfit;
  }
};

// A set of local replicas that are described in turn, a limited number at a time.
struct ReplicaPoll {
  std::set<PartitionId> replicas;
  // The replica that was asked last.
  PartitionId cursor;
  size_t awaited = 0;
  MonoTime ask_at;
};

// local_plans.cc
struct LocalPlans {
  // Replicas whose plan may have changed. With `all_untold`, that holds for every replica.
  std::set<PartitionId> untold;
  bool all_untold = true;
  std::map<PartitionId, ToldPlan> told;
  // Removed replicas that hear no leader: since when, or when they last introduced themselves.
  std::map<PartitionId, MonoTime> stranded_since;
  // Replicas that move, or that are no longer assigned.
  ReplicaPoll watched;
  std::vector<FinishedPlan> finished;
};

// leader_return.cc
struct LeaderReturn {
  struct Wish {
    MonoTime due;
    int requests = 0;
  };
  // Partitions that this node may be the preferred leader of, and was not seen to lead.
  std::map<PartitionId, Wish> wishes;
  PartitionId cursor;
  // Since then this node checks whether its replicas have caught up. Each new replica sets it
  // again. Absent without wishes.
  std::optional<MonoTime> began;
  // The replicas that were not seen caught up yet.
  ReplicaPoll behind;
  // The time of the next request. Absent while some replica is behind.
  std::optional<MonoTime> request_at;
};

// planning.cc. It is valid for one leadership of `__metadata`.
struct Planning {
  struct Presence {
    bool live = false;
    // For a silent node, this is later by the time that it has shared with nodes that have
    // returned.
    MonoTime since;
  };
  struct Move {
    Offset version;
    MonoTime since;
  };
  // When this leadership first looked for live nodes.
  std::optional<MonoTime> began;
  std::map<NodeId, Presence> nodes;
  // See Arrangement::silent; from the last decision.
  std::set<NodeId> silent;
  std::map<PartitionId, Move> moves;
  // The versions that leaders have reported as done.
  std::map<PartitionId, Offset> finished;
  // The catalog position and the survey for which nothing was to do.
  std::optional<std::pair<Offset, Survey>> idle_at;
  // Such a change is waiting or under way.
  bool rearranging = false;
  bool settling = false;
  MonoTime look_at;
  MonoTime settle_at;
};

}  // namespace quorum::controller
