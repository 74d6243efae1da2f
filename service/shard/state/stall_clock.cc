#include "service/shard/state/stall_clock.h"

#include <algorithm>
#include <chrono>
#include <variant>

namespace quorum::shard {
namespace {

// The time to notice a silent leader and to elect another one. Shorter timeouts do not lower it,
// because a busy machine does not elect faster with them.
Duration StallPatience(const raft::Config& config) {
  return std::max<Duration>(std::chrono::seconds(4),
                            config.fetch_timeout + 2 * config.election_timeout);
}

// The deadline of a follower moves whenever its leader is heard.
MonoTime LeaderHeardAt(const raft::Replica& replica, MonoTime now) {
  const auto* follower = std::get_if<raft::Follower>(&replica.state().role);
  if (follower == nullptr || !follower->has_fetched) return MonoTime::min();
  return std::min(now, follower->fetch_deadline - follower->fetch_timeout);
}

}  // namespace

void StallClock::Wait::Note(std::optional<Offset> awaited, MonoTime now) {
  if (awaited == offset) return;
  offset = awaited;
  since = awaited.has_value() ? now : kNever;
}

void StallClock::BeforeStep(const raft::Replica& replica, MonoTime now) {
  led_ = replica.role() == raft::RoleKind::kLeader;
  epoch_ = replica.election().epoch;
  contact_ = std::max(contact_.value_or(now), LeaderHeardAt(replica, now));
}

void StallClock::AfterStep(const raft::Replica& replica, const raft::Event& event,
                           std::optional<Offset> unreached, MonoTime now) {
  const bool timed_out = std::holds_alternative<raft::TimerFired>(event);
  if (led_) {
    // A leader that resigns by its timer has been without a majority for some time already.
    contact_ = timed_out ? now - replica.state().config.fetch_timeout : now;
  } else if (replica.election().epoch != epoch_ && !timed_out) {
    // A message with a new epoch shows that an election is under way, and that it reaches this
    // node.
    contact_ = now;
  }
  std::optional<Offset> unsynced;
  if (replica.log().durable_end() < replica.log().end()) unsynced = replica.log().durable_end();
  sync_.Note(unsynced, now);
  // A replica that loads a snapshot or is being rebuilt may know no watermark to wait for.
  if (replica.loading().has_value() || replica.election().promised_end.has_value()) {
    unreached = kOffsetLimit;
  }
  records_.Note(unreached, now);
}

Freshness StallClock::Judge(const raft::Replica& replica, const std::vector<raft::PeerSeen>& seen,
                            bool resting, bool lacks_room, MonoTime now) const {
  const bool leads = replica.role() == raft::RoleKind::kLeader;
  MonoTime contact = leads ? now : std::max(contact_.value_or(now), LeaderHeardAt(replica, now));
  for (const raft::PeerSeen& leader : seen) contact = std::max(contact, leader.at);
  const Duration patience = StallPatience(replica.state().config);
  const MonoTime oldest = now - patience;
  if (sync_.since <= oldest) return {Stall::kDiskStuck, kNever};
  if (contact <= oldest) return {Stall::kNoLeader, kNever};
  if (lacks_room && !leads) return {Stall::kDiskFull, kNever};
  if (records_.since <= oldest) return {Stall::kBehind, kNever};
  // A leader or a resting follower that loses contact is stepped long before the limit.
  const MonoTime since =
      std::min({leads || resting ? kNever : contact, sync_.since, records_.since});
  return {Stall::kNone, since == kNever ? kNever : since + patience};
}

}  // namespace quorum::shard
