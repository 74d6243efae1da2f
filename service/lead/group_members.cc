// The lifecycle of a member: it joins with claims, is sent Joined, sends heartbeats, and goes.

#include <algorithm>
#include <tuple>

#include "base/check.h"
#include "base/plant.h"
#include "service/lead/group.h"

namespace quorum::lead {
namespace {

// How many earlier instances of a member's id are remembered.
constexpr size_t kReplacedMax = 8;
// Heartbeats cause at most so many rounds in one of their intervals.
constexpr int kRoundsPerHeartbeat = 10;

bool IsOlder(const Holding& a, const Holding& b) {
  return std::tie(a.leader_epoch, a.token) < std::tie(b.leader_epoch, b.token);
}

}  // namespace

void Group::On(const Join& join) {
  Member* member = Admit(join);
  if (member == nullptr) return;
  member->address = join.address;
  member->stream = join.stream;
  CHECK(topic_->streams.emplace(join.stream, std::pair(this, member)).second);
  member->leaving = false;
  member->expiry = ConfirmedDeadline(now() + timeout());
  member->join_round = topic_->read_index_rounds.Now(now());
  // A member that waits for Joined tries other nodes. That must not prolong its wait.
  member->claims_until = std::min(member->claims_until, now() + timeout() / 2);
  TakeClaims(member, join.claims);
  review_at_ = now();
  NoteChange();
}

Member* Group::Admit(const Join& join) {
  const auto refuse = [&](EndStream::Reason reason) -> Member* {
    topic_->effects.emplace_back(EndStream{join.stream, reason});
    return nullptr;
  };
  const auto found = members_.find(join.member);
  if (found == members_.end()) {
    if (members_.size() >= kMembersMax) return refuse(EndStream::Reason::kTooManyMembers);
    if (empty()) {
      MarkAll();
      joined_at_ = now();
      check_at_ = now() + timeout();
      topic_->names_version = ++topic_->version;
    }
    Member* member = &members_[join.member];
    member->id = join.member;
    member->instance = join.instance;
    // An earlier coordinator may have answered its heartbeats.
    member->acts_until = topic_->settling.at();
    return member;
  }
  Member* member = &found->second;
  if (member->instance == join.instance) {
    EndStreamOf(member, EndStream::Reason::kSuperseded);
    return member;
  }
  if (WasReplacedBy(*member, join)) return refuse(EndStream::Reason::kReplaced);
  for (const uint32_t partition : std::set(member->owns)) ForceRevoke(partition);
  EndStreamOf(member, EndStream::Reason::kReplaced);
  member->replaced.push_back(std::exchange(member->instance, join.instance));
  if (member->replaced.size() > kReplacedMax) member->replaced.pop_front();
  member->claims_until = kNever;
  return member;
}

bool Group::WasReplacedBy(const Member& member, const Join& join) const {
  if (std::count(member.replaced.begin(), member.replaced.end(), join.instance) > 0) return true;
  // An earlier coordinator may have seen the replacement. Then the grants show who came later.
  return std::any_of(join.claims.begin(), join.claims.end(), [&](const Holding& claim) {
    const auto waiting = member.claims.find(claim.partition);
    if (waiting != member.claims.end()) return IsOlder(claim, waiting->second.holding);
    return member.owns.count(claim.partition) > 0 && IsOlder(claim, HoldingOf(claim.partition));
  });
}

void Group::TakeClaims(Member* member, const std::vector<Holding>& claims) {
  member->claims.clear();
  for (const Holding& claim : claims) {
    CHECK_LT(claim.partition, slots_.size());
    member->claims[claim.partition].holding = claim;
  }
  for (const uint32_t partition : std::set(member->owns)) {
    const auto claim = member->claims.extract(partition);
    // A missing claim is no release: the join may be older than the grant.
    if (claim.empty() || !(claim.mapped().holding == HoldingOf(partition))) ForceRevoke(partition);
  }
}

void Group::VerifyClaims(Member* member) {
  for (auto next = member->claims.begin(); next != member->claims.end();) {
    const auto& [partition, claim] = *next;
    PartitionState& slot = slots_[partition];
    if (slot.claimable && !slot.known) {
      ++next;
      continue;
    }
    if (Planted(Plant::kClaimIsBelievedUnchecked) && slot.claimable) {
      slot.binding = NameHolder{
          slot.binding.value_or(NameHolder()).producer,
          OwnershipGrant{claim.holding.token, claim.holding.leader_epoch, member->instance}};
    }
    if (slot.claimable && slot.owner == nullptr && slot.IsBoundFor(member->instance) &&
        HoldingOf(partition) == claim.holding) {
      Own(partition, member);
      member->planned = false;
      if (claim.released) Free(partition);
    }
    next = member->claims.erase(next);
  }
}

void Group::ReviewMembers() {
  review_at_ = kNever;
  for (auto next = members_.begin(); next != members_.end();) {
    Member* member = &(next++)->second;
    // A coordinator that wakes so late was paused, and heartbeats may wait in its sockets. The
    // round alone gives them no time if partition 0 has one voter.
    const Duration beat = topic_->settings.heartbeat_interval();
    if (!member->expiry.noticed() && now() > member->expiry.at() + beat) {
      member->expiry = ConfirmedDeadline(now() + beat);
    }
    if (member->expiry.Passed(now(), &topic_->read_index_rounds)) {
      Remove(member, EndStream::Reason::kExpired);
      continue;
    }
    VerifyClaims(member);
    if (member->stream.has_value() && !member->joined_sent &&
        topic_->read_index_rounds.Covers(member->join_round) &&
        (member->claims.empty() || now() >= member->claims_until)) {
      SendJoined(member);
    }
    AnswerHeartbeats(member);
    for (const MonoTime at : {member->expiry.at(), member->claims_until}) {
      if (at > now()) review_at_ = std::min(review_at_, at);
    }
  }
}

void Group::SendJoined(Member* member) {
  // These partitions have no leader. The member gets them back with new grants.
  for (const auto& [partition, claim] : std::exchange(member->claims, {})) {
    if (slots_[partition].target == nullptr) slots_[partition].target = member;
  }
  member->claims_until = kNever;
  member->joined_sent = true;
  member->acts_until = std::max(member->acts_until, now() + timeout());
  // The member may have waited for long, and sends its first heartbeat only now.
  member->expiry = ConfirmedDeadline(now() + timeout());
  Outbox& outbox = OutboxOf(member);
  outbox = Outbox();
  outbox.joined = Joined{{}, topic_->settings};
  for (const uint32_t partition : member->owns) {
    outbox.joined->claims.push_back(HoldingOf(partition));
    if (slots_[partition].phase == PartitionState::Phase::kRevoked) {
      outbox.revoke.partitions.push_back(HoldingOf(partition));
    }
    marked_.push_back(partition);
  }
  for (const uint32_t partition : member->reads) {
    slots_[partition].ready = false;
    outbox.standby[partition] = true;
  }
  if (std::exchange(member->inherits, false) || member->leaving) {
    PlanNow();
  } else if (!member->planned) {
    PlanSoon();
  }
}

void Group::On(Member* member, const Heartbeat& heartbeat) {
  member->expiry = ConfirmedDeadline(now() + timeout());
  review_at_ = std::min(review_at_, member->expiry.at());
  if (Planted(Plant::kAliveWithoutReadRound)) {
    member->pending_heartbeats = {Member::PendingHeartbeat{heartbeat.number, 0}};
    return AnswerHeartbeats(member);
  }
  const uint64_t round =
      topic_->read_index_rounds.Soon(topic_->settings.heartbeat_interval() / kRoundsPerHeartbeat);
  if (!member->pending_heartbeats.empty() && member->pending_heartbeats.back().round == round)
    member->pending_heartbeats.pop_back();
  member->pending_heartbeats.push_back(Member::PendingHeartbeat{heartbeat.number, round});
  // One waits for the round that is out, and one for the next. Older rounds have failed.
  if (member->pending_heartbeats.size() > 2) member->pending_heartbeats.pop_front();
}

void Group::AnswerHeartbeats(Member* member) {
  while (member->joined_sent && !member->pending_heartbeats.empty() &&
         topic_->read_index_rounds.Covers(member->pending_heartbeats.front().round)) {
    OutboxOf(member).alive = Alive{member->pending_heartbeats.front().number, FindLongUnowned()};
    member->acts_until = std::max(member->acts_until, now() + timeout());
    member->pending_heartbeats.pop_front();
  }
}

void Group::On(Member* member, const Ready& ready) {
  for (const uint32_t partition : ready.partitions) {
    if (member->reads.count(partition) == 0) continue;
    slots_[partition].ready = true;
    marked_.push_back(partition);
  }
}

void Group::On(Member* member, const Release& release) {
  for (const Holding& holding : release.partitions) {
    const auto claim = member->claims.find(holding.partition);
    if (claim != member->claims.end() && claim->second.holding.token == holding.token) {
      claim->second.released = true;
    } else if (member->owns.count(holding.partition) > 0 &&
               HoldingOf(holding.partition).token == holding.token) {
      Free(holding.partition);
    }
  }
}

void Group::On(Member* member, const Leave&) {
  if (std::exchange(member->leaving, true)) return;
  marked_members_.emplace(member->id, member);
  PlanNow();
  NoteChange();
}

void Group::On(Member* member, const StreamGone& gone) {
  // A member that waits for Joined in vain closes that stream, and tries another node.
  const bool gave_up = !member->joined_sent && !(member->owns.empty() && member->claims.empty());
  const bool closed = (gone.cause == StreamGone::Cause::kClosedByMember && !gave_up) ||
                      Planted(Plant::kLostRelayCountsAsClose);
  Detach(member);
  const MonoTime end_of_grace = now() + topic_->settings.grace;
  if (closed && end_of_grace < member->expiry.at()) {
    member->expiry = ConfirmedDeadline(end_of_grace);
    review_at_ = std::min(review_at_, end_of_grace);
  }
}

void Group::EndStreamOf(Member* member, EndStream::Reason reason) {
  if (!member->stream.has_value()) return;
  Flush(member);
  topic_->effects.emplace_back(EndStream{*member->stream, reason});
  Detach(member);
}

void Group::Detach(Member* member) {
  topic_->streams.erase(member->stream.value());
  member->stream.reset();
  member->joined_sent = false;
  member->pending_heartbeats.clear();
  if (std::exchange(member->inherits, false)) PlanNow();
  NoteChange();
}

void Group::Remove(Member* member, EndStream::Reason reason) {
  for (const uint32_t partition : std::set(member->owns)) ForceRevoke(partition);
  EndStreamOf(member, reason);
  for (const uint32_t partition : std::set(member->reads)) SetReader(partition, nullptr);
  for (PartitionState& slot : slots_) {
    if (slot.target == member) slot.target = nullptr;
    if (slot.standby == member) slot.standby = nullptr;
  }
  marked_members_.erase(member->id);
  members_.erase(members_.find(member->id));
  PlanNow();
  NoteChange();
  if (empty()) {
    check_at_ = kNever;
    topic_->names_version = ++topic_->version;
  }
}

}  // namespace quorum::lead
