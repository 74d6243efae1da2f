// The plan: chooses the `target` and the `standby` of each partition. It leaves out members that
// are away, with their partitions, so that a short absence moves nothing.

#include <algorithm>
#include <chrono>
#include <optional>

#include "service/lead/balance.h"
#include "service/lead/group.h"

namespace quorum::lead {
namespace {

constexpr Duration kJoinWindow = std::chrono::milliseconds(200);

// The members that can take partitions, numbered for balance.h.
class Roster {
 public:
  void Add(Member* member) {
    numbers_.emplace(member, members_.size());
    members_.push_back(member);
  }
  size_t size() const { return members_.size(); }

  std::optional<size_t> NumberOf(const Member* member) const {
    const auto found = numbers_.find(member);
    return found == numbers_.end() ? std::nullopt : std::optional(found->second);
  }
  Member* At(std::optional<size_t> number) const {
    return number.has_value() ? members_[*number] : nullptr;
  }

 private:
  std::vector<Member*> members_;
  std::map<const Member*, size_t> numbers_;
};

// True if the partition waits for one member, and so stays out of the plan.
bool IsSpokenFor(const PartitionState& slot) {
  if (slot.reserved) return true;
  if (slot.phase == PartitionState::Phase::kOwned) return !slot.owner->joined_sent;
  return slot.target != nullptr && slot.target->stream.has_value() && !slot.target->joined_sent &&
         !slot.target->leaving;
}

Assignment AssignmentOf(const PartitionState& slot, const Roster& roster, bool settled) {
  Assignment assignment;
  assignment.standby = roster.NumberOf(slot.standby);
  if (slot.phase != PartitionState::Phase::kOwned) {
    assignment.owner = roster.NumberOf(slot.target);
    return assignment;
  }
  assignment.owner = roster.NumberOf(slot.owner);
  if (slot.target != slot.owner) assignment.successor = roster.NumberOf(slot.target);
  // A new coordinator does not know yet how many members there are.
  assignment.pinned = slot.claimable && !settled;
  return assignment;
}

}  // namespace

void Group::PlanSoon() {
  if (plan_at_ == kNever) plan_at_ = now() + kJoinWindow;
}

void Group::Plan() {
  plan_at_ = kNever;
  Roster roster;
  for (auto& [id, member] : members_) {
    member.planned = member.joined_sent && !member.leaving;
    if (member.planned) roster.Add(&member);
  }
  std::vector<PartitionState*> open;
  std::vector<Assignment> assignments;
  for (PartitionState& slot : slots_) {
    if (!IsSpokenFor(slot)) {
      open.push_back(&slot);
      assignments.push_back(AssignmentOf(slot, roster, settled_));
    } else if (slot.phase == PartitionState::Phase::kOwned) {
      slot.target = slot.owner;
    }
  }
  if (roster.size() > 0) SpreadOwners(roster.size(), &assignments);
  const bool standbys = topic_->settings.standbys && roster.size() > 1;
  if (standbys) SpreadStandbys(roster.size(), &assignments);
  for (size_t i = 0; i < open.size(); ++i) {
    PartitionState& slot = *open[i];
    Member* target = roster.At(assignments[i].owner);
    if (slot.phase == PartitionState::Phase::kOwned && target != slot.target) {
      slot.waits_until = now() + timeout();
    }
    slot.target = target;
    slot.standby = standbys ? roster.At(assignments[i].standby) : nullptr;
  }
  MarkAll();
}

void Group::Settle() {
  settled_ = true;
  for (PartitionState& slot : slots_) slot.reserved = false;
  // In a group that has just begun, the first members still share one plan.
  if (std::any_of(members_.begin(), members_.end(),
                  [](const auto& entry) { return entry.second.planned; })) {
    PlanNow();
  }
}

}  // namespace quorum::lead
