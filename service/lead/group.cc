// The course of a step: timers, the plan, the marked partitions, and then the effects.

#include "service/lead/group.h"

#include <algorithm>
#include <chrono>
#include <numeric>

namespace quorum::lead {
namespace {

constexpr Duration kSlowestCall = std::chrono::seconds(8);

// A call may take a fifth of the timeout, so that a claim survives a leader that is gone. Each
// failure doubles that, because a binding that ends late gives no grant.
Duration LimitOfCall(Duration timeout, int failures) {
  return std::min(timeout / 5 * (1 << failures), std::max(timeout / 5 * 4, kSlowestCall));
}

}  // namespace

Group::Group(std::string name, uint32_t partition_count, TopicState* topic)
    : name_(std::move(name)), topic_(topic), slots_(partition_count) {
  for (uint32_t partition = 0; partition < partition_count; ++partition) NoteUnowned(partition);
}

Holding Group::HoldingOf(uint32_t partition) const {
  const OwnershipGrant& grant = slots_[partition].binding.value().grant.value();
  return Holding{partition, grant.token, grant.leader_epoch};
}

void Group::OnRoundConfirmed() {
  review_at_ = now();
  marked_.insert(marked_.end(), awaiting_round_.begin(), awaiting_round_.end());
  awaiting_round_.clear();
}

void Group::OnSettingsChanged(const Settings& before) {
  const Settings& settings = topic_->settings;
  if (settings.standbys != before.standbys) PlanNow();
  if (settings.timeout == before.timeout && settings.grace == before.grace) return;
  if (!empty()) check_at_ = std::min(check_at_, now() + timeout());
  for (auto& [id, member] : members_) EndStreamOf(&member, EndStream::Reason::kSettingsChanged);
}

// An earlier coordinator may have learned of the new partitions first, and granted them. So they
// start like all others: their bindings are looked up, and wait for claims during the first
// timeout.
void Group::Grow(uint32_t partition_count) {
  PartitionState added;
  added.reserved = !settled_;
  while (slots_.size() < partition_count) {
    slots_.push_back(added);
    NoteUnowned(static_cast<uint32_t>(slots_.size() - 1));
  }
  MarkAll();
  // The members learn the count when they rejoin, and then share one plan.
  for (auto& [id, member] : members_) {
    member.planned = false;
    EndStreamOf(&member, EndStream::Reason::kSettingsChanged);
  }
}

void Group::FireTimers() {
  if (!settled_ && !empty() && topic_->settling.Passed(now(), &topic_->read_index_rounds)) Settle();
  if (now() >= review_at_) ReviewMembers();
  if (now() >= check_at_) CheckHoldings();
  while (!timers_.empty() && timers_.begin()->first <= now()) {
    marked_.push_back(timers_.begin()->second);
    timers_.erase(timers_.begin());
  }
}

void Group::Finish() {
  FireTimers();
  while (now() >= plan_at_ || !marked_.empty() || !marked_members_.empty()) {
    if (now() >= plan_at_) {
      Plan();
    } else if (!marked_.empty()) {
      for (const uint32_t partition : std::exchange(marked_, {})) Advance(partition);
    } else {
      Member* member = marked_members_.begin()->second;
      Flush(member);
      if (member->leaving && member->joined_sent && member->owns.empty()) {
        Remove(member, EndStream::Reason::kLeft);
      }
    }
  }
  // A lookup is cheap to repeat, and the next one may go to a leader that lives.
  FlushCall(&lookup_call_, /*patience=*/4);
  FlushCall(&bind_call_, /*patience=*/1);
}

MonoTime Group::wake_at() const {
  MonoTime at = std::min({plan_at_, review_at_, check_at_});
  if (!timers_.empty()) at = std::min(at, timers_.begin()->first);
  if (topic_->settling.at() > now()) at = std::min(at, topic_->settling.at());
  if (empty() && guarded_until_ > now()) at = std::min(at, guarded_until_);
  return at;
}

void Group::MarkAll() {
  marked_.resize(slots_.size());
  std::iota(marked_.begin(), marked_.end(), 0);
}

Outbox& Group::OutboxOf(Member* member) {
  marked_members_.emplace(member->id, member);
  return member->outbox;
}

void Group::Flush(Member* member) {
  marked_members_.erase(member->id);
  Outbox outbox = std::exchange(member->outbox, {});
  // Joined tells a member everything that it has missed before.
  if (!member->joined_sent) return;
  const auto send = [&](Message message) {
    topic_->effects.emplace_back(Send{*member->stream, std::move(message)});
  };
  if (outbox.joined.has_value()) send(std::move(*outbox.joined));
  if (!outbox.lost.partitions.empty()) send(std::move(outbox.lost));
  if (!outbox.grant.partitions.empty()) send(std::move(outbox.grant));
  if (!outbox.standby.empty()) {
    Standby standby;
    for (const auto& [partition, enters] : outbox.standby) {
      (enters ? standby.add : standby.remove).push_back(partition);
    }
    send(std::move(standby));
  }
  if (!outbox.revoke.partitions.empty()) send(std::move(outbox.revoke));
  // Alive comes after Lost, because it must not let the member act on a lost partition.
  if (outbox.alive.has_value()) send(*outbox.alive);
}

void Group::FlushCall(BindingsCall* call, int patience) {
  if (call->entries.empty()) return;
  int failures = 0;
  for (const BindingsCall::Entry& entry : call->entries) {
    failures = std::max(failures, slots_[entry.partition].failures);
  }
  call->group = name_;
  call->deadline = now() + LimitOfCall(timeout(), failures / patience);
  topic_->effects.emplace_back(std::exchange(*call, {}));
}

void Group::Describe(Owners* owners) const {
  for (const auto& [id, member] : members_) {
    Owners::Member& told = owners->members.emplace_back();
    told.id = id;
    told.address = member.address;
    for (const uint32_t partition : member.owns) told.partitions.push_back(HoldingOf(partition));
    told.standby.assign(member.reads.begin(), member.reads.end());
    told.disconnected = !member.stream.has_value();
    told.leaving = member.leaving;
  }
  for (uint32_t partition = 0; partition < slots_.size(); ++partition) {
    if (slots_[partition].owner == nullptr) owners->unowned.push_back(partition);
  }
}

void Group::AddTo(GroupCounts* counts) const {
  if (empty()) return;
  size_t owned = 0;
  for (const auto& [id, member] : members_) owned += member.owns.size();
  ++counts->groups;
  counts->members += members_.size();
  counts->owned += owned;
  counts->unowned += slots_.size() - owned;
}

}  // namespace quorum::lead
