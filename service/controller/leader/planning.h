// Starts and completes the controller's automatic partition reassignments (moves), on the leader of
// `__metadata`.
//
// arrangement.h decides what moves. That decision reads every partition, which an idle cluster must
// not do. So this file keeps the few facts that the decision depends on besides the catalog (the
// applied metadata log): which nodes are alive, since when, and how many reassignments are running.
// It asks again only when the catalog or one of these facts has changed.
//
// All timers restart with each leadership. A new controller may therefore act late, but never
// early.
//
// Thread: the controller's thread.

#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "service/controller/catalog/arrangement.h"
#include "service/controller/catalog/judgement.h"
#include "service/controller/follower/follower.h"

namespace quorum::controller {

class Planning : CatalogUser {
 public:
  using AddChange = std::function<void(ChangeRequest, ControllerDone)>;

  Planning(const CatalogUser& user, const NodeLiveness& nodes, AddChange add_change)
      : CatalogUser(user), nodes_(nodes), add_change_(std::move(add_change)) {}

  // Notes since when each node is alive or silent (not heard from). Call it after each change of
  // the live nodes.
  void NotePresence();
  // False early in a leadership, while a live node may not have been heard from yet.
  bool IsLivenessKnown() const;
  void NoteFinished(const std::vector<FinishedPlan>& finished);
  void OnLeadEnded();
  void RunPlanning();
  Judgement JudgeRearrangement() const;
  Judgement JudgeSettlement() const;

 private:
  struct Presence {
    bool live = false;
    // For a silent node, this is advanced by any outage that it shared with nodes that are back, so
    // that the last node to return is not replaced at once.
    MonoTime since;
  };
  struct Move {
    Offset version;
    MonoTime since;
  };
  // The state of one leadership of `__metadata`.
  struct LeaderEpoch {
    // When this leadership first looked for live nodes.
    std::optional<MonoTime> began;
    std::map<NodeId, Presence> nodes;
    // The nodes that have replicas and are not alive, as of the last decision.
    std::set<NodeId> silent;
    std::map<PartitionId, Move> moves;
    // The assignment versions whose reassignment the partition leaders have reported as complete.
    std::map<PartitionId, Offset> finished;
    // The catalog position and the other inputs (Survey) for which nothing had to move.
    std::optional<std::pair<Offset, Survey>> idle_at;
    // A Rearrangement, or a ReassignmentCompletion, is queued or in flight.
    bool rearranging = false;
    bool settling = false;
    MonoTime look_at;
    MonoTime settle_at;
  };

  bool HasLasted(MonoTime since, Duration limit) const;
  bool LacksNodes(const PartitionPlan& plan) const;
  bool IsStalled(PartitionId id) const;
  Survey TakeSurvey() const;
  void DiscountSharedSilence();
  void NoteMoves();
  void Submit(ChangeRequest request, bool LeaderEpoch::* running);
  void SettleIfDue();
  void RearrangeIfDue();

  const NodeLiveness& nodes_;
  const AddChange add_change_;
  LeaderEpoch leader_epoch_;
};

}  // namespace quorum::controller
