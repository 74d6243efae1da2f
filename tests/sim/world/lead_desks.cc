#include "tests/sim/world/lead_desks.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "service/base/overloaded.h"

namespace quorum::sim {
namespace {

lead::Binding ToLeadBinding(const NameHolder& holder) {
  const OwnershipGrant grant = holder.grant.value_or(OwnershipGrant());
  return lead::Binding{
      {holder.producer.id, holder.producer.epoch}, grant.instance, grant.token, grant.leader_epoch};
}

std::string HoldingsText(const std::vector<lead::Holding>& holdings) {
  return absl::StrJoin(holdings, " ", [](std::string* text, const lead::Holding& holding) {
    absl::StrAppend(text, holding.partition, "@", holding.token.value());
  });
}

// Empty for a message that is too frequent for the trace.
std::string MessageText(const lead::Message& message) {
  const auto grant_text = [](const lead::Granted& grant) {
    std::vector<lead::Holding> holdings;
    for (const auto& granted : grant.partitions) holdings.push_back(granted.holding);
    return "grant " + HoldingsText(holdings);
  };
  return std::visit(
      Overloaded{grant_text,
                 [](const lead::Joined& joined) { return "joined " + HoldingsText(joined.claims); },
                 [](const lead::Standby& set) { return "standby " + absl::StrJoin(set.add, " "); },
                 [](const lead::Revoke& ends) { return "revoke " + HoldingsText(ends.partitions); },
                 [](const lead::Lost& lost) { return "lost " + HoldingsText(lost.partitions); },
                 [](const lead::Alive&) { return std::string(); }},
      message);
}

}  // namespace

LeadDesks::LeadDesks(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes,
                     LeadOracle* oracle, Prng prng)
    : world_(*world),
      nodes_(*nodes),
      oracle_(*oracle),
      prng_(prng),
      calls_(world, nodes, oracle, prng_.Fork("calls")),
      rounds_(world) {
  Watch();
}

void LeadDesks::Heal() {
  healed_ = true;
  calls_.Heal();
}

WorldTime LeadDesks::disturbed_at() const {
  const WorldTime now = world_.queue.now();
  if (!slow_at_.empty() && *slow_at_.begin() < now) return now;
  return std::max(disturbed_at_, calls_.failed_at());
}

void LeadDesks::Watch() {
  for (Desk& desk : desks_) {
    if (desk.coordinator != nullptr) Watch(desk);
  }
  for (const lead::StreamId id : std::set(open_)) Watch(streams_.at(id));
  world_.queue.After(world_.options.raft.election_timeout / 2, [this] { Watch(); });
}

// A desk learns late that its leadership has ended. Until then only its rounds fail.
void LeadDesks::Watch(Desk& desk) {
  Run(desk);
  if (desk.coordinator == nullptr || desk.node->paused()) return;
  const bool exists = world_.catalog.partitions().count({desk.topic, 0}) > 0;
  if (exists && Leads(desk)) return;
  Deliver(desk, exists ? lead::Event(lead::LeadershipEnded{}) : lead::TopicDeleted{});
  desk.coordinator.reset();
  disturbed_at_ = world_.queue.now();
}

bool LeadDesks::Leads(const Desk& desk) {
  const raft::Replica* replica = desk.node->Find({desk.topic, 0});
  return desk.node->life() == desk.life && replica != nullptr &&
         replica->role() == raft::RoleKind::kLeader && replica->election().epoch == desk.epoch;
}

bool LeadDesks::IsSuperseded(const Desk& desk) const {
  if (world_.options.Has(FaultKind::kLostMajority)) return false;
  const ReplicaLog& committed = world_.oracle.Committed({desk.topic, 0});
  return committed.size() > 0 && committed[committed.size() - 1].epoch() > desk.epoch;
}

LeadDesks::Desk* LeadDesks::DeskAt(SimNode& node, TopicId topic) {
  const raft::Replica* replica = node.Find({topic, 0});
  const controller::Topic* known = world_.catalog.catalog().FindTopic(topic);
  if (replica == nullptr || replica->role() != raft::RoleKind::kLeader || known == nullptr) {
    return nullptr;
  }
  for (Desk& desk : desks_) {
    if (desk.node == &node && desk.topic == topic && desk.coordinator != nullptr && Leads(desk)) {
      return &desk;
    }
  }
  world_.statistics.Add(Counter::kCoordinators);
  if (oracle_.rests_since().has_value()) world_.statistics.Add(Counter::kCoordinatorsAtRest);
  world_.tracer.Note(node.id(), absl::StrCat("coordinates topic ", topic.value()));
  disturbed_at_ = world_.queue.now();
  const MonoTime since = std::get<raft::Leader>(replica->state().role).since;
  return &desks_.emplace_back(
      Desk{&node, node.life(), topic, replica->election().epoch,
           std::make_unique<lead::Coordinator>(known->partition_count, world_.options.lead.settings,
                                               since)});
}

void LeadDesks::Deliver(Desk& desk, lead::Event event) {
  desk.inbox.push_back(std::move(event));
  Run(desk);
}

void LeadDesks::Run(Desk& desk) {
  if (desk.coordinator != nullptr && desk.node->life() != desk.life) {
    desk.coordinator.reset();
    disturbed_at_ = world_.queue.now();
  }
  if (desk.coordinator == nullptr || desk.node->paused()) return;
  const MonoTime now = desk.node->clock().Now();
  // After a pause, the timer comes before the heartbeats that have waited.
  if (desk.coordinator->wake_at() <= now) desk.inbox.push_front(lead::TimePassed{});
  for (const lead::Event& event : std::exchange(desk.inbox, {})) {
    for (const lead::Effect& effect : desk.coordinator->Step(event, now)) {
      world_.tracer.Mix(effect.index());
      std::visit([&](const auto& kind) { Perform(desk, kind); }, effect);
    }
  }
  const MonoTime wake_at = desk.coordinator->wake_at();
  if (wake_at <= now) world_.failure.Report("busy loop", "a coordinator wakes endlessly");
  if (wake_at == kNever) return;
  const WorldTime at = desk.node->clock().WorldTimeOf(wake_at);
  if (desk.wakes_at > world_.queue.now() && desk.wakes_at <= at) return;
  desk.wakes_at = at;
  world_.queue.At(at, [this, &desk] { Run(desk); });
}

void LeadDesks::Perform(Desk& desk, const lead::Send& send) {
  Stream& stream = streams_.at(send.stream);
  const lead::Join& join = stream.join;
  const std::string text = MessageText(send.message);
  if (!text.empty()) {
    world_.tracer.Note(desk.node->id(), absl::StrCat("to ", join.member, "/", join.instance,
                                                     " on stream ", send.stream, ": ", text));
  }
  const auto is_unanswered = [&](const lead::Holding& claim) {
    return desk.told.count({join.group, claim.partition}) == 0;
  };
  if (std::holds_alternative<lead::Joined>(send.message) &&
      std::any_of(join.claims.begin(), join.claims.end(), is_unanswered)) {
    oracle_.EndRest("a claimed partition has no leader");
  }
  const auto* alive = std::get_if<lead::Alive>(&send.message);
  if (alive != nullptr && stream.stale_beat.has_value() && alive->number >= *stream.stale_beat) {
    world_.failure.Report("L5", "a replaced coordinator prolongs the lease of ", join.member);
  }
  oracle_.OnMessage(desk.topic, join, send.message);
  if (!stream.over) Tell(stream, send.message);
}

void LeadDesks::Perform(Desk& desk, const lead::EndStream& end) {
  Stream& stream = streams_.at(end.stream);
  world_.tracer.Note(desk.node->id(), absl::StrCat("ends stream ", end.stream, " of ",
                                                   stream.join.member, ", reason ", end.reason));
  if (end.reason == lead::EndStream::Reason::kExpired) {
    world_.statistics.Add(Counter::kMembersExpired);
  }
  if (!stream.over) Tell(stream, LeadClient::Ending(end.reason));
  Break(stream, false, false);
}

void LeadDesks::Perform(Desk& desk, const lead::ProveLeadership& prove) {
  const shard::DescribeCall call{{desk.topic, 0}, nullptr, true, prove.deadline};
  // An answer that was lost before the healing can stall a fetch session for seconds (ADR 0011).
  const auto slow_at =
      slow_at_.insert(world_.queue.now() + world_.options.lead.settings.timeout / 4);
  rounds_.Post<shard::PartitionDescription>(
      *desk.node, call, [this, &desk, slow_at, round = prove.round](const auto* description) {
        const bool proved = description != nullptr &&
                            description->error == raft::RaftError::kNone &&
                            description->hint.epoch == desk.epoch;
        if (!proved || *slow_at < world_.queue.now()) disturbed_at_ = world_.queue.now();
        slow_at_.erase(slow_at);
        Deliver(desk, lead::RoundEnded{round, proved});
      });
}

void LeadDesks::Perform(Desk& desk, const lead::AskBindings& ask) {
  for (const uint32_t partition : ask.partitions) {
    const auto done = [this, &desk, group = ask.group, call = ask.call,
                       partition](const BindingReport& report) {
      lead::BindingsTold::Entry entry{partition, report.outcome == BindingReport::Outcome::kFound};
      if (entry.answered) desk.told.emplace(group, partition);
      if (report.holder.has_value()) entry.binding = ToLeadBinding(*report.holder);
      Deliver(desk, lead::BindingsTold{group, call, {entry}});
    };
    calls_.Send(*desk.node, {{desk.topic, partition}, ask.group}, std::nullopt,
                desk.node->clock().WorldTimeOf(ask.deadline), done);
  }
}

void LeadDesks::Perform(Desk& desk, const lead::Bind& bind) {
  oracle_.OnBind(desk.topic, bind);
  for (const lead::Bind::Entry& wanted : bind.entries) {
    world_.tracer.Note(desk.node->id(), absl::StrCat("binds ", bind.group, " in ", wanted.partition,
                                                     " for ", wanted.instance));
    GrantWish wish{std::nullopt, wanted.instance};
    if (wanted.replaces.has_value()) {
      wish.replaces = BoundProducer{wanted.replaces->id, wanted.replaces->epoch};
    }
    const auto slow_at =
        slow_at_.insert(world_.queue.now() + world_.options.lead.settings.timeout / 4);
    const auto done = [this, &desk, slow_at, group = bind.group, call = bind.call,
                       partition = wanted.partition](const BindingReport& report) {
      if (*slow_at < world_.queue.now()) disturbed_at_ = world_.queue.now();
      slow_at_.erase(slow_at);
      lead::BindEnded::Entry entry{partition, std::nullopt, report.data_end};
      if (report.outcome == BindingReport::Outcome::kBound) {
        entry.committed = ToLeadBinding(report.holder.value());
      }
      Deliver(desk, lead::BindEnded{group, call, {entry}});
    };
    calls_.Send(*desk.node, {{desk.topic, wanted.partition}, bind.group}, wish,
                desk.node->clock().WorldTimeOf(bind.deadline), done);
  }
}

const lead::Coordinator* LeadDesks::SoleCoordinator(TopicId topic,
                                                    const std::set<lead::StreamId>& ids) const {
  const Desk* sole = nullptr;
  for (const Desk& desk : desks_) {
    if (desk.coordinator == nullptr || desk.topic != topic) continue;
    if (sole != nullptr || !desk.inbox.empty() || !Leads(desk)) return nullptr;
    sole = &desk;
  }
  if (sole == nullptr || !std::includes(open_.begin(), open_.end(), ids.begin(), ids.end())) {
    return nullptr;
  }
  for (const lead::StreamId id : open_) {
    const Stream& stream = streams_.at(id);
    if (ids.count(id) > 0 ? stream.desk != sole : !stream.up.items.empty()) return nullptr;
  }
  return sole->coordinator.get();
}

}  // namespace quorum::sim
