#include "tests/sim/clients/lead_workload.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"

namespace quorum::sim {

LeadWorkload::LeadWorkload(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes,
                           Prng prng)
    : world_(*world),
      nodes_(*nodes),
      options_(world->options.lead),
      prng_(prng),
      oracle_(world),
      coordinators_(world, &oracle_),
      calls_(world),
      around_{world_,        nodes_, oracle_,
              coordinators_, calls_, [this](const LeadMember& member) { CheckBelief(member); }} {
  world_.statistics.Add(Counter::kMemberSeeds);
  for (const auto& node : nodes_) {
    SimNode& at = *node;
    at.WatchCoordinators([this, &at](const auto& step) { coordinators_.OnStep(at, step); });
    at.WatchCalls([this, &at](shard::ShardCall& call) { OnShardCall(at, call); });
  }
  for (int i = 0; i < options_.members; ++i) {
    const bool late = options_.fault_every > Duration::zero() && prng_.Chance(300'000);
    const Duration delay =
        late ? prng_.Between(Duration::zero(), world_.options.safety_length) : Duration::zero();
    copies_.push_back(Copy{absl::StrCat("group-", i % options_.groups), absl::StrCat("member-", i),
                           world_.queue.now() + delay});
  }
  Supervise();
  DisturbSometimes();
}

size_t LeadWorkload::pending() const {
  // Each node may coordinate. It has a subscription, a ReadIndex, and a question and a binding for
  // each group and partition. It may have given up an earlier one of each.
  const size_t partitions = world_.options.grows()
                                ? kGrownPartitionsMax
                                : static_cast<size_t>(world_.options.topics.partitions);
  const size_t places = static_cast<size_t>(options_.groups) * partitions;
  return calls_.size() + nodes_.size() * 2 * (2 + 2 * places);
}

void LeadWorkload::Heal() {
  healed_at_ = world_.queue.now();
  for (LeadMember* member : Living()) member->Heal();
}

void LeadWorkload::OnRecovered(PartitionId partition) {
  recovered_ = true;
  oracle_.OnRecovered(partition);
}

std::optional<TopicId> LeadWorkload::OldestTopic() const {
  const auto first = world_.catalog.partitions().upper_bound(kMetadataPartition);
  if (first == world_.catalog.partitions().end()) return std::nullopt;
  // A topic that a recovery has found again may lack partitions, or its settings.
  for (uint32_t index = 0; index < PartitionCount(first->first.topic); ++index) {
    if (world_.catalog.partitions().count({first->first.topic, index}) == 0) return std::nullopt;
  }
  const controller::Topic* topic = world_.catalog.catalog().FindTopic(first->first.topic);
  const std::chrono::milliseconds timeout(topic == nullptr ? 0 : topic->policy.lead.timeout_ms);
  return timeout == options_.settings.timeout ? std::optional(topic->id) : std::nullopt;
}

uint32_t LeadWorkload::PartitionCount(TopicId topic) const {
  const controller::Topic* known = world_.catalog.catalog().FindTopic(topic);
  return known == nullptr ? 0 : known->partition_count;
}

std::vector<LeadMember*> LeadWorkload::Living() {
  std::vector<LeadMember*> living;
  for (LeadMember& member : members_) {
    if (member.alive()) living.push_back(&member);
  }
  return living;
}

void LeadWorkload::Supervise() {
  world_.queue.After(options_.settings.timeout / 20, [this] { Supervise(); });
  if (topic_ != OldestTopic()) {
    for (LeadMember* member : Living()) member->Exit(true);
    topic_ = OldestTopic();
    moved_at_ = world_.queue.now();
  }
  if (!topic_.has_value()) return;
  const std::vector<LeadMember*> living = Living();
  for (const Copy& copy : copies_) {
    const bool runs = std::any_of(living.begin(), living.end(), [&](const LeadMember* member) {
      return member->identity().id == copy.id;
    });
    if (runs || (!healed_at_.has_value() && world_.queue.now() < copy.starts_at)) continue;
    Start(copy, *topic_);
  }
  CheckRest(*topic_);
}

void LeadWorkload::Start(const Copy& copy, TopicId topic) {
  // A double may be started just after the deletion of its topic.
  const controller::Topic* known = world_.catalog.catalog().FindTopic(topic);
  if (known == nullptr) return;
  oracle_.EndRest("a member starts");
  const LeadMember::Identity identity{topic, known->name, copy.group, copy.id, members_.size() + 1};
  LeadMember& member = members_.emplace_back(&around_, identity, prng_.Fork("member"));
  if (healed_at_.has_value()) member.Heal();
}

void LeadWorkload::DisturbSometimes() {
  const bool calm = options_.fault_every == Duration::zero();
  const Duration every = calm ? options_.settings.timeout : options_.fault_every;
  world_.queue.After(prng_.Between(Duration::zero(), 2 * every), [this, calm] {
    if (healed_at_.has_value()) return;
    DisturbSometimes();
    const std::vector<LeadMember*> living = Living();
    if (living.empty()) return;
    LeadMember& member = *living[prng_.Below(living.size())];
    // An interruption is a fault of the node.
    if (calm || prng_.Chance(100'000)) return member.Interrupt();
    Disturb(member);
  });
}

void LeadWorkload::Disturb(LeadMember& member) {
  const std::string& id = member.identity().id;
  const Duration length = prng_.Between(Duration::zero(), 2 * options_.settings.timeout);
  const auto copy = std::find_if(copies_.begin(), copies_.end(),
                                 [&](const Copy& other) { return other.id == id; });
  const auto note = [&](const char* what) {
    world_.tracer.Note(NodeId(0), absl::StrCat(id, "/", member.identity().instance, " ", what));
  };
  const uint64_t kind = prng_.Below(8);
  if (kind < 2) {
    note("pauses");
    return member.Pause(length);
  }
  if (kind == 2) {
    note("loses its links");
    return member.LoseLinks(length);
  }
  if (kind == 3) return CallInitProducer(member);
  if (copy == copies_.end()) return member.Exit(true);
  if (kind == 4) {
    note("gets a double");
    if (prng_.Chance(500'000)) member.LoseLinks(length);
    return Start(*copy, member.identity().topic);
  }
  copy->starts_at = world_.queue.now() + (prng_.Chance(500'000) ? length : Duration::zero());
  if (kind == 5) {
    note("leaves");
    return member.Leave();
  }
  member.Exit(prng_.Chance(600'000));
  // The pod of a Deployment returns under another name.
  if (prng_.Chance(500'000)) copy->id += "+";
}

void LeadWorkload::CallInitProducer(const LeadMember& member) {
  const std::vector<lead::Holding> holdings = member.Holdings();
  if (holdings.empty()) return;
  const PartitionId partition{member.identity().topic,
                              holdings[prng_.Below(holdings.size())].partition};
  SimNode* leader = AnyLeaderOf(nodes_, partition, prng_);
  if (leader == nullptr) return;
  world_.tracer.Note(leader->id(), absl::StrCat(ToText(partition), " gets an InitProducer"));
  const MonoTime deadline = leader->clock().Now() + options_.settings.timeout;
  calls_.Post<shard::BindProducerResult>(
      *leader, shard::BindProducerCall{partition, member.identity().group, deadline, nullptr},
      [](const auto*) {});
}

void LeadWorkload::OnShardCall(SimNode& node, shard::ShardCall& call) {
  auto* bind = std::get_if<shard::BindIfCall>(&call);
  if (bind == nullptr) return;
  if (healed_at_.has_value() || !prng_.Chance(options_.late_bind_ppm)) {
    return coordinators_.Watch(bind);
  }
  // A harmless call takes its place, because a shard that refuses the post must never answer.
  call = shard::DescribeCall{bind->partition,
                             [this, &node, late = *bind](const auto&) { Delay(node, late); }};
}

void LeadWorkload::Delay(SimNode& node, shard::BindIfCall call) {
  call.done = [first = std::make_shared<decltype(call.done)>(call.done)](const auto& result) {
    if (*first) std::exchange(*first, nullptr)(result);
  };
  const Duration left = std::max(call.deadline - node.clock().Now(), Duration::zero());
  world_.queue.After(left, [&node, life = node.life(), done = call.done] {
    shard::BindingResult unknown;
    unknown.report.outcome = BindingReport::Outcome::kUnknown;
    if (node.life() == life) done(unknown);
  });
  const Duration delay = prng_.Between(Duration::zero(), 2 * options_.settings.timeout);
  coordinators_.Disturb(world_.queue.now() + delay);
  coordinators_.Watch(&call);
  world_.queue.After(delay, [&node, life = node.life(), call, left]() mutable {
    // The timeout of a forwarded call is relative, so the receiver cannot see how late it is.
    call.deadline = node.clock().Now() + left;
    if (node.life() == life) node.Post(call.partition, call);
  });
}

std::string LeadWorkload::WhatIsAstir(TopicId topic, std::vector<LeadOracle::Held>* holdings) {
  std::set<lead::StreamId> streams;
  std::set<std::string> groups;
  for (const LeadMember* member : Living()) {
    const std::optional<lead::StreamId> stream = member->SteadyStream();
    if (!stream.has_value()) return member->identity().id + " has not joined, or leaves";
    streams.insert(*stream);
    groups.insert(member->identity().group);
  }
  const auto coordinator = coordinators_.SoleCoordinator(topic, streams);
  if (coordinator == nullptr || groups.empty()) return "the members share no coordinator";
  if (coordinator->Count().members != streams.size()) return "a dead member is still counted";
  if (coordinator->Describe("").unowned.size() < PartitionCount(topic)) {
    coordinators_.Disturb(world_.queue.now());
    return "the coordinator has not learned of the growth";
  }
  for (const std::string& group : groups) {
    const std::string astir = WhatIsAstir(coordinator->Describe(group), group, holdings);
    if (!astir.empty()) return absl::StrCat(group, ": ", astir);
  }
  return "";
}

std::string LeadWorkload::WhatIsAstir(const lead::Owners& owners, const std::string& group,
                                      std::vector<LeadOracle::Held>* holdings) {
  if (!owners.unowned.empty()) return absl::StrCat(owners.unowned.front(), " has no owner");
  std::set<size_t> counts;
  for (const LeadMember* member : Living()) {
    const LeadMember::Identity& identity = member->identity();
    if (identity.group != group) continue;
    const auto told = std::find_if(owners.members.begin(), owners.members.end(),
                                   [&](const auto& other) { return other.id == identity.id; });
    if (told == owners.members.end() || told->partitions != member->Holdings()) {
      return identity.id + " and the coordinator disagree";
    }
    counts.insert(told->partitions.size());
    for (const lead::Holding& grant : told->partitions) {
      const LeadPlace place{{identity.topic, grant.partition}, group};
      if (!oracle_.Stands(place, grant, member->SteadyStream().value())) {
        return absl::StrCat(grant.partition, " is about to move");
      }
      holdings->push_back(LeadOracle::Held{place, identity.instance, grant});
    }
  }
  return *counts.rbegin() - *counts.begin() > 1 ? "the counts are uneven" : "";
}

void LeadWorkload::CheckRest(TopicId topic) {
  const WorldTime now = world_.queue.now();
  const Duration timeout = options_.settings.timeout;
  // A coordinator whose clock runs fast shortens the timeout.
  const bool wrong_clocks = world_.options.Has(FaultKind::kClock);
  oracle_.EndRestIfDisturbed();
  if (oracle_.rests_since().has_value() ||
      (wrong_clocks && (!healed_at_.has_value() || now < *healed_at_ + timeout))) {
    return;
  }
  std::vector<LeadOracle::Held> holdings;
  astir_ = WhatIsAstir(topic, &holdings);
  if (astir_.empty()) {
    coordinators_.OnRest();
    return oracle_.BeginRest(std::move(holdings), [this, topic, count = PartitionCount(topic)] {
      if (PartitionCount(topic) > count) return true;
      const std::vector<LeadMember*> living = Living();
      return !std::all_of(living.begin(), living.end(),
                          [](const LeadMember* member) { return member->HasLease(); });
    });
  }
  if (!healed_at_.has_value()) return;
  // After the timeout come a pause before a repeated call, the window of the joins, and the
  // members' work. With leases, a loss that the check finds at the end of a timeout needs another
  // one.
  const Duration limit = timeout * (options_.settings.leases() ? 11 : 6) / 5 +
                         std::chrono::milliseconds(200) + 10 * options_.round_trip;
  if (now <= std::max({*healed_at_, moved_at_, coordinators_.DisturbedAt()}) + limit) return;
  world_.failure.Report("L3", "no rest within ", limit.count() / 1'000'000, " ms: ", astir_);
}

std::string LeadWorkload::WhatIsMissing() const {
  if (!OldestTopic().has_value()) return "";
  const std::optional<WorldTime> since = oracle_.rests_since();
  if (!since.has_value()) return "no rest: " + astir_;
  const WorldTime end = std::max(*since, healed_at_.value()) + options_.settings.timeout * 6 / 5;
  return world_.queue.now() < end ? "the rest is still short" : "";
}

void LeadWorkload::CheckBelief(const LeadMember& member) {
  // A lease needs clocks that agree, and a log that remembers its grants.
  if (!options_.settings.leases() || world_.options.Has(FaultKind::kClock) || recovered_) return;
  for (const lead::Holding& holding : member.Holdings()) {
    if (!member.Believes(holding.partition)) continue;
    world_.statistics.Add(Counter::kLeasesChecked);
    for (const LeadMember& other : members_) {
      if (&other == &member || other.identity().group != member.identity().group ||
          !other.Believes(holding.partition)) {
        continue;
      }
      world_.failure.Report("L5", member.identity().id, "/", member.identity().instance, " and ",
                            other.identity().id, "/", other.identity().instance,
                            " both believe that they own partition ", holding.partition);
    }
  }
}

}  // namespace quorum::sim
