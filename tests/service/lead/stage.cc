#include "tests/service/lead/stage.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/overloaded.h"

namespace quorum::lead {

Stage::Stage(uint32_t partitions, const Settings& settings)
    : partitions_(partitions), settings_(settings) {
  Elect();
}

void Stage::Elect() {
  for (Actor& actor : actors_) {
    actor.joined = false;
    actor.beats_at = kNever;
  }
  held_.clear();
  coordinator_ = std::make_unique<Coordinator>(partitions_, settings_, now_);
}

Actor& Stage::Start(const std::string& id, const std::string& group) {
  Actor& actor = actors_.emplace_back();
  actor.id = id;
  actor.group = group;
  actor.instance = actors_.size();
  Rejoin(&actor);
  return actor;
}

std::vector<Actor*> Stage::StartMany(int count) {
  std::vector<Actor*> started;
  for (int i = 0; i < count; ++i) started.push_back(&Start("m" + std::to_string(i)));
  Pass(seconds(1));
  return started;
}

void Stage::Rejoin(Actor* actor) {
  actor->stream = ++last_stream_;
  actor->joined = false;
  actor->ended.reset();
  actor->beats_at = kNever;
  streams_[actor->stream] = actor;
  Join join{actor->stream, actor->group, actor->id, actor->instance, "at " + actor->id};
  for (const auto& [partition, holding] : actor->owns) join.claims.push_back(holding);
  Do(join);
}

void Stage::Disconnect(Actor* actor, StreamGone::Cause cause) {
  actor->joined = false;
  actor->beats_at = kNever;
  Do(StreamGone{actor->stream, cause});
}

void Stage::Do(Event event) {
  events_.push_back(std::move(event));
  Drain();
}

void Stage::Drain() {
  for (; !events_.empty(); events_.pop_front()) {
    ++steps;
    for (const Effect& effect : coordinator_->Step(events_.front(), now_)) {
      std::visit([this](const auto& kind) { Perform(kind); }, effect);
    }
    CHECK(coordinator_->wake_at() > now_) << "The coordinator would wake endlessly.";
  }
}

void Stage::Pass(Duration time) {
  const MonoTime end = now_ + time;
  while (true) {
    MonoTime next = coordinator_->wake_at();
    for (const Actor& actor : actors_) next = std::min(next, actor.beats ? actor.beats_at : kNever);
    if (next > end) break;
    now_ = std::max(now_, next);
    for (Actor& actor : actors_) {
      if (!actor.beats || actor.beats_at > now_) continue;
      actor.beats_at = now_ + settings_.heartbeat_interval();
      Do(Heartbeat{actor.stream, ++actor.sent});
    }
    if (coordinator_->wake_at() <= now_) Do(TimePassed{});
  }
  now_ = end;
}

void Stage::Resume() {
  for (const Effect& effect : std::exchange(held_, {})) {
    if (const auto* prove = std::get_if<ConfirmLeadership>(&effect)) {
      events_.emplace_back(RoundEnded{prove->round, !rounds_fail});
    } else {
      holds_binds = false;
      Perform(std::get<BindingsCall>(effect));
    }
  }
  Drain();
}

void Stage::Perform(const Send& send) {
  Actor& actor = *streams_.at(send.stream);
  CHECK_EQ(send.stream, actor.stream);
  CHECK_EQ(actor.joined, !std::holds_alternative<Joined>(send.message));
  const auto on_joined = [&](const Joined& joined) {
    actor.joined = true;
    actor.beats_at = now_;
    actor.losses += static_cast<int>(actor.owns.size() - joined.claims.size());
    actor.owns.clear();
    actor.reads.clear();
    for (const Holding& holding : joined.claims) actor.owns[holding.partition] = holding;
  };
  const auto on_standby = [&](const Standby& standby) {
    actor.reads.insert(standby.add.begin(), standby.add.end());
    for (const uint32_t partition : standby.remove) actor.reads.erase(partition);
    if (actor.answers_standby) events_.emplace_back(Ready{actor.stream, standby.add});
  };
  const auto on_grant = [&](const Granted& grant) {
    for (const Granted::Partition& granted : grant.partitions) {
      actor.owns[granted.holding.partition] = granted.holding;
      ++actor.grants;
      actor.warm_grants += static_cast<int>(actor.reads.erase(granted.holding.partition));
    }
  };
  const auto on_revoke = [&](const Revoke& revoke) {
    for (const Holding& holding : revoke.partitions) {
      actor.revoked.insert(holding.partition);
      if (actor.answers_revoke) actor.owns.erase(holding.partition);
    }
    if (actor.answers_revoke) events_.emplace_back(Release{actor.stream, revoke.partitions});
  };
  const auto on_lost = [&](const Lost& lost) {
    for (const Holding& holding : lost.partitions) {
      actor.losses += static_cast<int>(actor.owns.erase(holding.partition));
    }
  };
  const auto on_alive = [&](const Alive& alive) {
    actor.answered = alive.number;
    actor.unowned = alive.unowned;
    actor.warnings += alive.unowned.has_value() ? 1 : 0;
  };
  std::visit(Overloaded{on_joined, on_standby, on_grant, on_revoke, on_lost, on_alive},
             send.message);
}

void Stage::Perform(const EndStream& end) {
  Actor& actor = *streams_.at(end.stream);
  if (end.stream != actor.stream) {
    CHECK(end.reason == EndStream::Reason::kSuperseded);
    return;
  }
  actor.joined = false;
  actor.ended = end.reason;
  actor.beats_at = kNever;
}

void Stage::Perform(const ConfirmLeadership& prove) {
  ++rounds;
  if (holds_rounds) {
    held_.emplace_back(prove);
  } else {
    events_.emplace_back(RoundEnded{prove.round, !rounds_fail});
  }
}

void Stage::Perform(const BindingsCall& call) {
  const bool binds = call.entries.front().conditional_bind.has_value();
  if (binds && holds_binds) {
    held_.emplace_back(call);
    return;
  }
  if (!binds) ++asks;
  const bool lost = binds && answers_to_lose > 0;
  if (lost) --answers_to_lose;
  BindingsReported reported{call.group, call.call, {}};
  for (const BindingsCall::Entry& entry : call.entries) {
    BindingReport report = Execute(call.group, entry);
    if (lost) report = {BindingReport::Outcome::kUnknown, std::nullopt, {}};
    reported.entries.push_back(
        {entry.partition, report, leaderless.count(entry.partition) > 0 ? "no leader" : ""});
  }
  events_.emplace_back(reported);
}

BindingReport Stage::Execute(const std::string& group, const BindingsCall::Entry& entry) {
  if (leaderless.count(entry.partition) > 0) return {};
  std::optional<NameHolder>& holder = bindings_[{group, entry.partition}];
  const auto present = holder.has_value() ? std::optional(holder->producer) : std::nullopt;
  if (!entry.conditional_bind.has_value() || present != entry.conditional_bind->replaces) {
    return {BindingReport::Outcome::kFound, holder, {}};
  }
  holder = NameHolder{{7, present.value_or(BoundProducer()).epoch + 1},
                      OwnershipGrant{Offset(++writes), Epoch(1), entry.conditional_bind->instance}};
  return {BindingReport::Outcome::kBound, holder, {}};
}

void Stage::InitProducer(uint32_t partition) {
  std::optional<NameHolder>& holder = bindings_[{"lead", partition}];
  holder = NameHolder{{7, holder.value_or(NameHolder()).producer.epoch + 1}, std::nullopt};
  ++writes;
}

}  // namespace quorum::lead
