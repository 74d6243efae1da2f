// Makes the controller's own changes of assignments, on the leader of `__metadata`.
//
// arrangement.h decides what moves. That decision reads every partition, which an idle cluster must
// not do. So this file keeps the few facts that the decision depends on besides the catalog (the
// applied metadata log): which nodes are alive, since when, and how many reassignments are running.
// It asks again only when the catalog or one of these facts has changed.
//
// All times begin with this leadership. A new controller therefore waits longer than it must, and
// never too short.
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

  // Notes since when each node is alive or silent. Call it after each change of the live nodes.
  void NotePresence();
  // See Facts.
  bool IsLivenessKnown() const;
  void NoteFinished(const std::vector<FinishedPlan>& finished);
  void OnLeadEnded();
  void RunPlanning();
  Judgement JudgeRearrangement() const;
  Judgement JudgeSettlement() const;

 private:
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
  // The state of one leadership of `__metadata`.
  struct LeaderEpoch {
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

  bool HasLasted(MonoTime since, Duration limit) const;
  bool LacksNodes(const PartitionPlan& plan) const;
  bool IsStalled(PartitionId id) const;
  Survey TakeSurvey() const;
  void DiscountSharedSilence();
  void NoteMoves();
  void Submit(ChangeRequest request, bool LeaderEpoch::*running);
  void SettleIfDue();
  void RearrangeIfDue();

  const NodeLiveness& nodes_;
  const AddChange add_change_;
  LeaderEpoch leader_epoch_;
};

}  // namespace quorum::controller
