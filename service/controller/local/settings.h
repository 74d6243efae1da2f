// Sends this node's shards (the event-loop threads that run the replicas) the cluster's format
// level (the version of its record formats), the topic settings, and a lease on these settings.
//
// A user who has lengthened a retention expects that the records stay. But the leader of a
// partition may be cut off from the metadata log, and still know the short retention. So each node
// gets the high watermark of `__metadata` by a ReadIndex round, once in each renewal period. When
// it has read that far and has told its replicas, retention may run until two periods after the
// request. A change above that high watermark was acknowledged after the request, so it is in force
// two periods later.
//
// Thread: the controller's thread.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "service/controller/local/replicas.h"

namespace quorum::controller {

class ShardSettings : CatalogUser {
 public:
  ShardSettings(const CatalogUser& user, const NodeReplicas& replicas)
      : CatalogUser(user), replicas_(replicas) {}

  // The settings of the topic may have changed.
  void NoteSettings(TopicId topic);
  void OnRewound() { confirmed_ = Confirmation(); }
  void TellShards();
  // Confirms periodically, by ReadIndex, that the catalog (the applied metadata log) is current.
  void RenewSettingsLease();
  MonoTime NextRenewal() const { return renew_at_ > loop_.now ? renew_at_ : kNever; }
  // The format level that every shard has got.
  uint32_t told_level() const { return told_.format_level; }
  // True while an old cluster has not raised its level, and an older node is registered, which
  // would take a compressed batch for corruption. The shards then get no policy and no plan.
  // Without such a node they must, or a rolling upgrade would wait for replicas that nobody
  // creates.
  bool IsHeldBack() const;

 private:
  bool IsBelowLowestLevel() const;
  // A catalog that reaches `position` may decide about retention until `until`.
  struct Confirmation {
    Offset position;
    MonoTime until = MonoTime::min();
  };

  bool TellPolicy(PartitionId id);
  bool IsWorthCompacting() const;
  void TellMetadataPolicy();
  void TellView();
  void OnConfirmed(MonoTime asked_at, std::optional<Offset> position);

  const NodeReplicas& replicas_;
  // Replicas that do not know the present settings of their topic.
  std::set<PartitionId> untold_;
  // The offset below which `__metadata` was last asked to compact (PolicyCall::fold_below); absent
  // before its first PolicyCall.
  std::optional<Offset> fold_below_;
  // The format level and lease that all shards have received, and those of each shard. The map is
  // never iterated.
  shard::CatalogViewCall told_;
  std::map<const shard::ShardApi*, shard::CatalogViewCall> told_by_shard_;
  Confirmation confirmed_;
  bool renewing_ = false;
  MonoTime renew_at_;
};

}  // namespace quorum::controller
