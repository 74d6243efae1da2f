// The lifecycle of a partition: free, binding, bound, owned, revoked, and free again.

#include <algorithm>
#include <chrono>

#include "base/check.h"
#include "service/lead/group.h"

namespace quorum::lead {
namespace {

// The pause after a failed call. It doubles with each failure, up to a tenth of the timeout.
constexpr Duration kFirstPause = std::chrono::milliseconds(10);
constexpr int kFailuresMax = 16;
// An election or a rebalance leaves no partition without an owner for so long.
constexpr Duration kLongUnowned = std::chrono::seconds(5);

// The member that should read the partition. A target that has begun to read goes on until its
// grant, also if the owner is gone.
Member* ReaderFor(const PartitionState& slot) {
  if (slot.target != nullptr && slot.target != slot.owner &&
      (slot.owner != nullptr || slot.reader == slot.target)) {
    return slot.target;
  }
  return slot.standby == slot.owner ? nullptr : slot.standby;
}

}  // namespace

void Group::Advance(uint32_t partition) {
  switch (slots_[partition].phase) {
    case PartitionState::Phase::kFree:
      AdvanceFree(partition);
      break;
    case PartitionState::Phase::kBinding:
      break;
    case PartitionState::Phase::kBound:
      if (HasDeadlinePassed(partition)) GrantOrFree(partition);
      break;
    case PartitionState::Phase::kOwned:
      AdvanceOwned(partition);
      break;
    case PartitionState::Phase::kRevoked:
      if (HasDeadlinePassed(partition)) ForceRevoke(partition);
      break;
  }
  SetReader(partition, ReaderFor(slots_[partition]));
}

void Group::AdvanceFree(uint32_t partition) {
  PartitionState& slot = slots_[partition];
  if (!slot.known) {
    if (empty() || slot.call != 0 || !HasWaited(partition)) return;
    return Request(&lookup_call_, partition, std::nullopt);
  }
  if (slot.reserved || slot.target == nullptr) return;
  if (!slot.target->stream.has_value()) return PlanNow();
  if (!slot.target->joined_sent) {
    slot.target->inherits = true;
    return;
  }
  if (!HasDeadlinePassed(partition)) return;
  slot.phase = PartitionState::Phase::kBinding;
  slot.claimable = false;
  ConditionalBind conditional_bind{std::nullopt, slot.target->instance};
  if (slot.binding.has_value()) conditional_bind.replaces = slot.binding->producer;
  Request(&bind_call_, partition, conditional_bind);
}

void Group::Request(BindingsCall* call, uint32_t partition,
                    std::optional<ConditionalBind> conditional_bind) {
  if (call->entries.empty()) call->call = ++topic_->last_call;
  slots_[partition].call = call->call;
  call->entries.push_back({partition, conditional_bind});
}

void Group::GrantOrFree(uint32_t partition) {
  PartitionState& slot = slots_[partition];
  Member* member = slot.target;
  if (member == nullptr || !member->joined_sent || !slot.IsBoundFor(member->instance)) {
    // Nobody has got this binding, so the next one need not wait.
    slot.phase = PartitionState::Phase::kFree;
    marked_.push_back(partition);
    return;
  }
  Own(partition, member);
  Outbox& outbox = OutboxOf(member);
  // The grant itself ends the standby.
  outbox.standby.erase(partition);
  outbox.grant.partitions.push_back(
      Granted::Partition{HoldingOf(partition), slot.binding->producer, slot.data_end});
}

void Group::AdvanceOwned(uint32_t partition) {
  PartitionState& slot = slots_[partition];
  if (slot.target == slot.owner || !slot.owner->joined_sent) return;
  // Without a target, the last member leaves.
  if (slot.target != nullptr) {
    if (!slot.target->joined_sent) return PlanNow();
    SetReader(partition, slot.target);
    if (!slot.ready && !HasWaited(partition)) return;
  }
  slot.phase = PartitionState::Phase::kRevoked;
  slot.phase_deadline = ConfirmedDeadline(now() + timeout());
  timers_.emplace(slot.phase_deadline.at(), partition);
  OutboxOf(slot.owner).revoke.partitions.push_back(HoldingOf(partition));
}

bool Group::HasDeadlinePassed(uint32_t partition) {
  ConfirmedDeadline& phase_deadline = slots_[partition].phase_deadline;
  if (phase_deadline.Passed(now(), &topic_->read_index_rounds)) return true;
  if (now() < phase_deadline.at()) {
    timers_.emplace(phase_deadline.at(), partition);
  } else {
    awaiting_round_.insert(partition);
  }
  return false;
}

bool Group::HasWaited(uint32_t partition) {
  const MonoTime until = slots_[partition].waits_until;
  if (now() < until) timers_.emplace(until, partition);
  return now() >= until;
}

void Group::Own(uint32_t partition, Member* member) {
  PartitionState& slot = slots_[partition];
  CHECK(slot.owner == nullptr);
  if (slot.reader == member) SetReader(partition, nullptr);
  slot.phase = PartitionState::Phase::kOwned;
  slot.owner = member;
  slot.target = member;
  slot.reserved = false;
  slot.failures = 0;
  unowned_.erase({slot.unowned_since, partition});
  member->owns.insert(partition);
  NoteChange();
}

void Group::NoteUnowned(uint32_t partition) {
  slots_[partition].failure.clear();
  slots_[partition].unowned_since = now();
  unowned_.emplace(now(), partition);
}

std::optional<Alive::Unowned> Group::FindLongUnowned() const {
  if (unowned_.empty()) return std::nullopt;
  const auto [since, partition] = *unowned_.begin();
  const Duration duration = now() - std::max(since, joined_at_);
  if (duration < kLongUnowned) return std::nullopt;
  const PartitionState& slot = slots_[partition];
  if (!slot.failure.empty()) return Alive::Unowned{partition, duration, slot.failure};
  const bool waits = slot.known && (slot.reserved || now() < slot.phase_deadline.at());
  return Alive::Unowned{partition, duration,
                        waits ? "its former owner may act on it until that member's timeout ends"
                              : "its grant is under way"};
}

void Group::Free(uint32_t partition) {
  PartitionState& slot = slots_[partition];
  Member* owner = std::exchange(slot.owner, nullptr);
  owner->owns.erase(partition);
  NoteUnowned(partition);
  marked_members_.emplace(owner->id, owner);
  slot.phase = PartitionState::Phase::kFree;
  slot.claimable = false;
  slot.phase_deadline = ConfirmedDeadline();
  marked_.push_back(partition);
  // A plan may have left this partition where it was, because its owner was away.
  if (owner->leaving && slot.target == owner) PlanNow();
  NoteChange();
}

void Group::ForceRevoke(uint32_t partition) {
  PartitionState& slot = slots_[partition];
  Member* owner = slot.owner;
  OutboxOf(owner).lost.partitions.push_back(HoldingOf(partition));
  Free(partition);
  slot.phase_deadline = ConfirmedDeadline(topic_->settings.leases() ? owner->acts_until : now());
  guarded_until_ = std::max(guarded_until_, slot.phase_deadline.at());
}

void Group::SetReader(uint32_t partition, Member* reader) {
  PartitionState& slot = slots_[partition];
  if (slot.reader == reader) return;
  if (slot.reader != nullptr) {
    slot.reader->reads.erase(partition);
    OutboxOf(slot.reader).standby[partition] = false;
  }
  slot.reader = reader;
  slot.ready = false;
  if (reader != nullptr) {
    reader->reads.insert(partition);
    OutboxOf(reader).standby[partition] = true;
  }
  NoteChange();
}

void Group::PauseAfterFailure(uint32_t partition) {
  PartitionState& slot = slots_[partition];
  slot.waits_until = now() + std::min(kFirstPause * (1 << slot.failures), timeout() / 10);
  slot.failures = std::min(slot.failures + 1, kFailuresMax);
}

void Group::CheckHoldings() {
  check_at_ = now() + timeout();
  for (uint32_t partition = 0; partition < slots_.size(); ++partition) {
    const PartitionState& slot = slots_[partition];
    if (slot.owner != nullptr && slot.call == 0) Request(&lookup_call_, partition, std::nullopt);
  }
}

void Group::On(const BindingsReported& reported) {
  for (const auto& [partition, report, error] : reported.entries) {
    CHECK_LT(partition, slots_.size());
    PartitionState& slot = slots_[partition];
    if (slot.call != reported.call) continue;
    slot.call = 0;
    if (!error.empty()) slot.failure = error;
    if (slot.phase == PartitionState::Phase::kBinding) {
      OnBindingEnded(partition, report);
    } else {
      OnLookedUp(partition, report);
    }
  }
}

void Group::OnLookedUp(uint32_t partition, const BindingReport& report) {
  PartitionState& slot = slots_[partition];
  const bool answered = report.outcome == BindingReport::Outcome::kFound;
  if (slot.known && (!answered || slot.binding == report.holder)) return;
  marked_.push_back(partition);
  if (!answered) return PauseAfterFailure(partition);
  if (slot.owner != nullptr) ForceRevoke(partition);
  // A newer coordinator may have made this binding. Only a new round can rule that out.
  if (!(slot.binding == report.holder))
    slot.phase_deadline = ConfirmedDeadline(slot.phase_deadline.at());
  slot.known = true;
  slot.binding = report.holder;
  const bool may_be_leased = topic_->settings.restored && topic_->settings.leases();
  if (slot.reserved && !slot.binding.has_value() && !may_be_leased) {
    slot.reserved = false;
    PlanSoon();
  }
  review_at_ = now();
}

void Group::OnBindingEnded(uint32_t partition, const BindingReport& report) {
  PartitionState& slot = slots_[partition];
  marked_.push_back(partition);
  if (report.outcome == BindingReport::Outcome::kBound) {
    slot.phase = PartitionState::Phase::kBound;
    slot.binding = report.holder;
    slot.data_end = report.data_end;
    slot.phase_deadline = ConfirmedDeadline(now());
  } else {
    slot.phase = PartitionState::Phase::kFree;
    slot.known = false;
    PauseAfterFailure(partition);
  }
}

}  // namespace quorum::lead
