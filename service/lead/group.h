// Group: the coordinator's state machine for one group of writers, whose members share a topic's
// partitions as in a consumer group (docs/internals/lead.md). A member owns a partition through a
// binding: a log record that fences the previous owner. Claims are the grants of ownership that a
// member reports when it rejoins. A round is a ReadIndex round; the timeout is the session timeout.
//
// A handler only changes the state, and marks the partitions and members that it concerns as dirty.
// Finish then computes a new assignment (plan) if that is due, advances the marked partitions, and
// lists the I/O to do (effects). So a step costs what it changes. Only a plan and the check that
// comes once per timeout walk all partitions.
//
// group.cc has the sequence of a step, group_members.cc the lifecycle of a member,
// group_partitions.cc that of a partition, and group_plan.cc who should own what.
//
// Thread: that of the coordinator.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "service/lead/effects.h"
#include "service/lead/events.h"
#include "service/lead/group_state.h"
#include "service/lead/owners.h"

namespace quorum::lead {

class Group {
 public:
  Group(std::string name, uint32_t partition_count, TopicState* topic);

  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;

  void On(const Join& join);
  void On(Member* member, const Heartbeat& heartbeat);
  void On(Member* member, const Ready& ready);
  void On(Member* member, const Release& release);
  void On(Member* member, const Leave& leave);
  void On(Member* member, const StreamGone& gone);
  void On(const BindingsReported& reported);
  void OnRoundConfirmed();
  // `before` holds the settings that the members know.
  void OnSettingsChanged(const Settings& before);
  void Grow(uint32_t partition_count);

  // Ends each step in which a handler has run or `wake_at` has come.
  void Finish();
  MonoTime wake_at() const;

  const std::string& name() const { return name_; }
  bool empty() const { return members_.empty(); }
  // The group is empty, and the leases of all former members have expired.
  bool MayBeForgotten() const { return empty() && now() >= guarded_until_; }

  uint64_t version() const { return version_; }
  void Describe(Owners* owners) const;
  void AddTo(GroupCounts* counts) const;

 private:
  MonoTime now() const { return topic_->now; }
  Duration timeout() const { return topic_->settings.timeout; }
  void NoteChange() { version_ = ++topic_->version; }
  Holding HoldingOf(uint32_t partition) const;

  // group.cc
  void FireTimers();
  void MarkAll();
  // Marks the member, so that Finish sends what the caller adds.
  Outbox& OutboxOf(Member* member);
  void Flush(Member* member);
  // The call's timeout doubles with every `patience` failures of an entry.
  void FlushCall(BindingsCall* call, int patience);

  // group_members.cc
  // Returns null if the join is refused.
  Member* Admit(const Join& join);
  // Whether the join is from an instance that had the member's id before the present one.
  bool WasReplacedBy(const Member& member, const Join& join) const;
  void TakeClaims(Member* member, const std::vector<Holding>& claims);
  void VerifyClaims(Member* member);
  void ReviewMembers();
  void SendJoined(Member* member);
  void AnswerHeartbeats(Member* member);
  void EndStreamOf(Member* member, EndStream::Reason reason);
  void Detach(Member* member);
  void Remove(Member* member, EndStream::Reason reason);

  // group_partitions.cc
  void Advance(uint32_t partition);
  void AdvanceFree(uint32_t partition);
  void AdvanceOwned(uint32_t partition);
  void GrantOrFree(uint32_t partition);
  // For `phase_deadline` and `waits_until`. Both schedule the next Advance if they return false.
  bool HasDeadlinePassed(uint32_t partition);
  bool HasWaited(uint32_t partition);
  void Own(uint32_t partition, Member* member);
  void NoteUnowned(uint32_t partition);
  std::optional<Alive::Unowned> FindLongUnowned() const;
  // The owner has released the partition.
  void Free(uint32_t partition);
  // The owner has not released it, and its lease may still be valid.
  void ForceRevoke(uint32_t partition);
  void SetReader(uint32_t partition, Member* reader);
  // Adds the partition to the call of the present step.
  void Request(BindingsCall* call, uint32_t partition,
               std::optional<ConditionalBind> conditional_bind);
  void OnLookedUp(uint32_t partition, const BindingReport& report);
  void OnBindingEnded(uint32_t partition, const BindingReport& report);
  void PauseAfterFailure(uint32_t partition);
  void CheckHoldings();

  // group_plan.cc
  void PlanNow() { plan_at_ = now(); }
  // Delays the plan briefly, so that several changes share one rebalance.
  void PlanSoon();
  void Plan();
  void Settle();

  const std::string name_;
  TopicState* const topic_;
  std::map<std::string, Member> members_;
  std::vector<PartitionState> slots_;
  // The partitions without an owner, by `unowned_since`.
  std::set<std::pair<MonoTime, uint32_t>> unowned_;
  // When the group has got the first of its present members. Nobody missed an owner before.
  MonoTime joined_at_;
  // The first timeout of this leadership, in which earlier owners may reclaim, has passed.
  bool settled_ = false;
  uint64_t version_ = 0;

  MonoTime plan_at_ = kNever;
  MonoTime review_at_ = kNever;
  MonoTime check_at_ = kNever;
  // The latest `phase_deadline` that ForceRevoke has set. The group must be kept until then.
  MonoTime guarded_until_ = MonoTime::min();
  // Partitions to advance at a time, and after the next ReadIndex round. Entries may be out of
  // date.
  std::set<std::pair<MonoTime, uint32_t>> timers_;
  std::set<uint32_t> awaiting_round_;

  // Of the present step.
  std::vector<uint32_t> marked_;
  std::map<std::string, Member*> marked_members_;
  BindingsCall lookup_call_;
  BindingsCall bind_call_;
};

}  // namespace quorum::lead
