#include "tests/sim/clients/topics.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "base/topics/topic_config.h"

namespace quorum::sim {

using controller::ControllerError;
using controller::ControllerResult;
using Kind = CleanupPolicy::Kind;

namespace {}  // namespace

topics::TopicConfig DrawTopicConfig(CleanupPolicy::Kind kind, const World& world, Prng& prng) {
  const SimOptions& options = world.options;
  const int64_t election_ms = options.raft.election_timeout / std::chrono::milliseconds(1);
  CleanupPolicy policy;
  policy.kind = kind;
  policy.segment_bytes = options.snapshots.segment_bytes * (2 + prng.Below(5)) / 4;
  if (kind == CleanupPolicy::Kind::kDelete) {
    if (prng.Chance(600'000)) policy.retention_ms = prng.Between(0, 15 * election_ms);
    if (prng.Chance(500'000)) policy.retention_bytes = prng.Below(6 * policy.segment_bytes);
  }
  if (kind == Kind::kCompact && options.snapshots.compaction_lags && prng.Chance(800'000)) {
    policy.compaction_lag_ms = prng.Between(2 * election_ms, 30 * election_ms);
    // Only time makes such a topic fold.
    if (prng.Chance(500'000)) policy.segment_bytes = CleanupPolicy().segment_bytes;
  }
  if (kind == Kind::kCompact && options.snapshots.histories && prng.Chance(800'000)) {
    policy.history_ms = prng.Between(election_ms, 20 * election_ms);
    if (prng.Chance(500'000))
      policy.history_bytes = prng.Below(6 * options.snapshots.segment_bytes);
  }
  const bool has_members = options.lead.members + options.consume.workers > 0;
  if (has_members) {
    const lead::Settings& settings = options.lead.settings;
    constexpr std::chrono::milliseconds kMs(1);
    policy.lead = {static_cast<uint32_t>(settings.timeout / kMs),
                   static_cast<uint32_t>(settings.grace / kMs), settings.standbys ? 1u : 0u};
  }
  topics::TopicConfig config = topics::FormatTopicConfig(policy);
  // The controller would choose another grace than the one that this text omits.
  if (has_members) config["lead.grace.ms"] = std::to_string(policy.lead.grace_ms);
  return config;
}

Topics::Topics(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng)
    : world_(*world), nodes_(*nodes), prng_(prng) {
  constexpr int kPartitionsMax = 4;
  int left = world_.options.topics.partitions;
  if (world_.options.consume.workers > 0) {
    Add(static_cast<uint32_t>(left));
    Add(static_cast<uint32_t>(left + (prng_.Chance(100'000) ? 1 : 0)));
    if (world_.options.consume.holders > 0) Add(1);
    return;
  }
  while (left > 0) {
    const int most = std::min(left, kPartitionsMax);
    const int partitions = world_.options.lead.members + world_.options.keys.users > 0
                               ? most
                               : static_cast<int>(prng_.Between(1, most));
    Topic& topic = Add(static_cast<uint32_t>(partitions));
    // The first topic always exists from the beginning.
    topic.late = topics_.size() > 1 && left <= world_.options.topics.late_partitions;
    left -= partitions;
  }
}

Topics::Topic& Topics::Add(uint32_t partitions) {
  Topic topic;
  topic.name = absl::StrCat("topic-", topics_.size());
  topic.partitions = partitions;
  topics_.push_back(topic);
  return topics_.back();
}

void Topics::Start() {
  for (size_t i = 0; i < topics_.size(); ++i) {
    if (!topics_[i].late) SetGoal(i, Goal::kExists);
  }
}

void Topics::GoOn(Duration length) {
  going_on_ = true;
  for (size_t i = 0; i < topics_.size(); ++i) {
    if (topics_[i].late) {
      world_.queue.After(prng_.Between(Duration::zero(), length), [this, i] {
        if (topics_[i].goals == 0) SetGoal(i, Goal::kExists);
      });
    } else if (topics_[i].fulfilled) {
      OnFulfilled(i);
    }
  }
}

void Topics::Settle() {
  going_on_ = false;
  settled_ = true;
  // Topics that would be created later are created now.
  for (size_t i = 0; i < topics_.size(); ++i) {
    if (topics_[i].goal == Goal::kIsGone && topics_[i].fulfilled) SetGoal(i, Goal::kExists);
  }
  Add(1);
  SetGoal(topics_.size() - 1, Goal::kExists);
}

void Topics::DeleteLost(IsLost is_lost) {
  is_lost_ = std::move(is_lost);
  DeleteLost();
}

std::string Topics::CreateShortLived() {
  Add(1).short_lived = true;
  SetGoal(topics_.size() - 1, Goal::kExists);
  return topics_.back().name;
}

void Topics::AdoptFound() {
  for (const auto& [id, found] : world_.catalog.catalog().topics()) {
    const auto is_same = [&name = found.name](const Topic& topic) { return topic.name == name; };
    if (std::any_of(topics_.begin(), topics_.end(), is_same)) continue;
    Topic& topic = Add(found.partition_count);
    topic.name = found.name;
    topic.goal = Goal::kExists;
  }
}

void Topics::DeleteLost() {
  AdoptFound();
  for (size_t i = 0; i < topics_.size(); ++i) {
    // This topic is created when all nodes work again.
    if (topics_[i].short_lived) continue;
    const controller::Topic* topic = world_.catalog.catalog().FindTopic(topics_[i].name);
    if (topic == nullptr || topics_[i].goal == Goal::kIsGone || !is_lost_(topic->id)) continue;
    world_.tracer.Note(NodeId(0), absl::StrCat(topic->name, " is lost, and deleted"));
    has_deleted_lost_ = true;
    SetGoal(i, Goal::kIsGone);
  }
  world_.queue.After(world_.options.raft.election_timeout, [this] { DeleteLost(); });
}

std::string Topics::WhatIsMissing() const {
  for (const Topic& topic : topics_) {
    if (topic.fulfilled) continue;
    return absl::StrCat(topic.name,
                        topic.goal == Goal::kExists ? " is not created" : " is not deleted");
  }
  return "";
}

void Topics::SetGoal(size_t index, Goal goal) {
  Topic& topic = topics_[index];
  topic.goal = goal;
  topic.fulfilled = false;
  Try(index, ++topic.goals, Duration::zero());
}

void Topics::Try(size_t index, uint64_t goals, Duration delay) {
  world_.queue.After(delay, [this, index, goals] {
    if (topics_[index].goals == goals && !topics_[index].fulfilled) Ask(index);
  });
}

SimNode& Topics::ChooseNode() {
  if (controller_.has_value() && prng_.Chance(850'000)) {
    return *nodes_[static_cast<size_t>(controller_->value() - 1)];
  }
  return *nodes_[prng_.Below(nodes_.size())];
}

void Topics::Ask(size_t index) {
  SimNode& node = ChooseNode();
  if (!node.up()) {
    controller_.reset();
    Try(index, topics_[index].goals, world_.options.raft.election_timeout / 4);
    return;
  }
  Attempt attempt;
  attempt.topic = index;
  attempt.goal = topics_[index].goal;
  attempt.node = node.id();
  attempt.sent_at = world_.catalog.position();
  attempt.sent_level = world_.catalog.catalog().format_level();
  const uint64_t id = ++last_attempt_;
  attempts_.emplace(id, attempt);
  world_.tracer.Note(
      node.id(), absl::StrCat("is asked to ", attempt.goal == Goal::kExists ? "create " : "delete ",
                              topics_[index].name));
  Send(id, node);
}

void Topics::Send(uint64_t id, SimNode& node) {
  const Attempt& attempt = attempts_.at(id);
  const Topic& topic = topics_[attempt.topic];
  const Duration election = world_.options.raft.election_timeout;
  MonoTime deadline =
      node.clock().Now() + prng_.Between(election, world_.options.topics.deadline_max);
  // On worn disks, the producers' requests for ids can keep the controller's queue as long as their
  // own deadline. Only a call that waits longer gets its turn then.
  constexpr int kThrottlesMax = 8;
  if (topic.throttles > kThrottlesMax) deadline += 4 * world_.options.disk.worn_extra;
  const auto done = [this, id](const ControllerResult& result) { OnAnswer(id, result); };
  if (attempt.goal == Goal::kIsGone) {
    controller::TopicRemoval removal;
    removal.name = topic.name;
    removal.deadline = deadline;
    node.controller()->ServeClient(removal, done);
    return;
  }
  controller::TopicCreation creation;
  creation.name = topic.name;
  creation.partitions = topic.partitions;
  const bool wide = prng_.Chance(world_.options.topics.wide_ppm);
  const auto voters = static_cast<uint64_t>(world_.options.voter_nodes);
  // After the heal, some nodes may be permanently lost. Then the controller chooses the number of
  // replicas.
  if (!settled_) {
    creation.replicas = static_cast<uint32_t>(wide ? voters : 1 + prng_.Below(voters));
  }
  if (topic.short_lived) {
    creation.config = {
        {"cleanup.policy", "delete"}, {"retention.bytes", "0"}, {"segment.bytes", "1"}};
  } else {
    DrawCleanup(&creation);
  }
  creation.deadline = deadline;
  node.controller()->ServeClient(creation, done);
}

void Topics::DrawCleanup(controller::TopicCreation* creation) {
  if (world_.options.consume.workers > 0) {
    if (creation->name == kInputTopic) return;
    creation->config = DrawTopicConfig(Kind::kCompact, world_, prng_);
    if (creation->name != kLockTopic) return;
    creation->config.insert({{"key.partitioner", "murmur2"}, {"key.leases", "true"}});
    return;
  }
  constexpr Kind kKinds[] = {Kind::kNone,    Kind::kDelete,   Kind::kDelete,
                             Kind::kDelete,  Kind::kCompact,  Kind::kCompact,
                             Kind::kCompact, Kind::kSnapshot, Kind::kSnapshot};
  const Kind drawn = kKinds[prng_.Below(std::size(kKinds))];
  const KeyOptions& keys = world_.options.keys;
  creation->config = DrawTopicConfig(keys.users > 0 ? Kind::kCompact : drawn, world_, prng_);
  if (keys.users > 0 && prng_.Chance(keys.leases ? 900'000 : 500'000)) {
    creation->config["key.partitioner"] = keys.by_prefix ? "prefix" : "murmur2";
    if (keys.leases) creation->config["key.leases"] = "true";
  }
  if (!prng_.Chance(world_.options.snapshots.restore_ppm)) return;
  creation->origins.resize(creation->partitions);
  for (auto& origin : creation->origins) {
    if (prng_.Chance(800'000))
      origin = OffsetAndEpoch{Offset(prng_.Between(1, 40)), Epoch(prng_.Between(1, 9))};
  }
}

void Topics::OnAnswer(uint64_t id, const ControllerResult& result) {
  world_.tracer.Mix(id << 8 | static_cast<uint64_t>(result.error));
  Attempt& attempt = attempts_.at(id);
  if (attempt.outcome != Outcome::kPending) {
    world_.failure.Report("admin", topics_[attempt.topic].name, " a call is answered twice");
    return;
  }
  const bool fulfilled = Judge(attempt, result);
  world_.tracer.Note(attempt.node,
                     absl::StrCat("answers about ", topics_[attempt.topic].name, ": ",
                                  fulfilled ? "done" : "not done", ", error ",
                                  static_cast<int>(result.error), " ", result.message));
  controller_ = HintedNode(result.hint, nodes_.size());
  Topic& topic = topics_[attempt.topic];
  // If the administrator wants something else by now, it has already asked for that.
  if (topic.goal != attempt.goal || topic.fulfilled) return;
  if (fulfilled) {
    topic.fulfilled = true;
    OnFulfilled(attempt.topic);
    return;
  }
  if (settled_ && result.error == ControllerError::kThrottled) ++topic.throttles;
  const Duration election = world_.options.raft.election_timeout;
  Try(attempt.topic, topic.goals, prng_.Between(Duration::zero(), election / 2));
}

bool Topics::Judge(Attempt& attempt, const ControllerResult& result) {
  attempt.outcome = Outcome::kRefused;
  switch (result.error) {
    case ControllerError::kNone:
      attempt.outcome = Outcome::kDone;
      attempt.done_at = result.catalog_offset;
      CheckDone(attempt, result);
      return true;
    case ControllerError::kOutcomeUnknown:
      attempt.outcome = Outcome::kUnknown;
      return false;
    case ControllerError::kTopicAlreadyExists:
      CheckInTheWay(attempt, result);
      return attempt.goal == Goal::kExists;
    case ControllerError::kUnknownTopic:
      CheckUnknownTopic(attempt);
      return attempt.goal == Goal::kIsGone;
    case ControllerError::kLevelTooLow:
      if (attempt.sent_level >= kFormatLevelMin) {
        world_.failure.Report("admin", topics_[attempt.topic].name,
                              " is refused because of a format level that was over");
      }
      return false;
    case ControllerError::kNotController:
    case ControllerError::kNotEnoughNodes:
    case ControllerError::kThrottled:
      return false;
    default:
      world_.failure.Report("admin", topics_[attempt.topic].name, " is answered with error ",
                            static_cast<int>(result.error), " ", result.message);
      return false;
  }
}

// An acknowledged change must be in the committed catalog, at the offset that the answer names.
void Topics::CheckDone(const Attempt& attempt, const ControllerResult& result) {
  const Topic& topic = topics_[attempt.topic];
  const bool creation = attempt.goal == Goal::kExists;
  const TopicId id = creation && result.topic != nullptr ? result.topic->id : result.deleted;
  const auto found = world_.catalog.topics().find(id);
  const bool known = found != world_.catalog.topics().end() && found->second.name == topic.name;
  const bool stands = known && (creation ? found->second.created_at == result.catalog_offset
                                         : found->second.deleted_at == result.catalog_offset);
  if (stands && result.catalog_offset >= attempt.sent_at) return;
  world_.failure.Report("admin", topic.name, creation ? " creation" : " deletion",
                        " is acknowledged as topic ", id.value(), " at ",
                        result.catalog_offset.value(), ", and the catalog does not say so");
}

// A refusal must have been true at some moment of the call, even if it comes from a controller that
// was replaced without knowing it.
void Topics::CheckInTheWay(const Attempt& attempt, const ControllerResult& result) {
  const Topic& topic = topics_[attempt.topic];
  const TopicId id = result.topic == nullptr ? TopicId(0) : result.topic->id;
  const auto found = world_.catalog.topics().find(id);
  const bool existed = found != world_.catalog.topics().end() && found->second.name == topic.name &&
                       found->second.deleted_at.value_or(kOffsetLimit) >= attempt.sent_at;
  if (existed && attempt.goal == Goal::kExists) return;
  world_.failure.Report("admin", topic.name, " is said to exist as topic ", id.value(),
                        ", and did not during the call");
}

void Topics::CheckUnknownTopic(const Attempt& attempt) {
  const Topic& topic = topics_[attempt.topic];
  const controller::Topic* present = world_.catalog.catalog().FindTopic(topic.name);
  const bool existed =
      present != nullptr && world_.catalog.topics().at(present->id).created_at < attempt.sent_at;
  if (!existed && attempt.goal == Goal::kIsGone) return;
  world_.failure.Report("admin", topic.name,
                        " is said not to exist, and did during the whole call");
}

void Topics::OnFulfilled(size_t index) {
  const Duration mean = world_.options.topics.life_mean;
  if (!going_on_ || mean == Duration::zero()) return;
  const bool exists = topics_[index].goal == Goal::kExists;
  const Duration pause = prng_.Between(Duration::zero(), exists ? 2 * mean : mean / 4);
  world_.queue.After(pause, [this, index, exists, goals = topics_[index].goals] {
    if (topics_[index].goals != goals || !going_on_) return;
    SetGoal(index, exists ? Goal::kIsGone : Goal::kExists);
  });
}

void Topics::OnStopped(NodeId node) {
  for (auto& [id, attempt] : attempts_) {
    if (attempt.node != node || attempt.outcome != Outcome::kPending) continue;
    attempt.outcome = Outcome::kUnknown;
    Topic& topic = topics_[attempt.topic];
    if (topic.goal != attempt.goal || topic.fulfilled) continue;
    Try(attempt.topic, topic.goals, world_.options.raft.election_timeout / 4);
  }
}

void Topics::OnRecovered(Offset from) {
  for (auto& [id, attempt] : attempts_) {
    const bool lost = attempt.outcome == Outcome::kDone && attempt.done_at >= from;
    if (lost) attempt.outcome = Outcome::kUnknown;
  }
  for (size_t i = 0; i < topics_.size(); ++i) {
    if (topics_[i].goals > 0 && topics_[i].fulfilled) SetGoal(i, topics_[i].goal);
  }
}

void Topics::Finish() {
  struct Count {
    int done = 0;
    int perhaps = 0;
    int committed = 0;
  };
  std::map<std::pair<std::string, Goal>, Count> counts;
  for (const auto& [id, attempt] : attempts_) {
    Count& count = counts[{topics_[attempt.topic].name, attempt.goal}];
    count.done += attempt.outcome == Outcome::kDone ? 1 : 0;
    count.perhaps += attempt.outcome == Outcome::kUnknown ? 1 : 0;
    if (attempt.outcome != Outcome::kPending) continue;
    world_.failure.Report("liveness", topics_[attempt.topic].name, " a call was never answered");
  }
  for (const auto& [id, fact] : world_.catalog.topics()) {
    if (!fact.found) ++counts[{fact.name, Goal::kExists}].committed;
    if (fact.deleted_at.has_value()) ++counts[{fact.name, Goal::kIsGone}].committed;
  }
  for (const auto& [what, count] : counts) {
    if (count.done <= count.committed && count.committed <= count.done + count.perhaps) continue;
    world_.failure.Report("admin", what.first,
                          what.second == Goal::kExists ? " was created " : " was deleted ",
                          count.committed, " times; acknowledged were ", count.done,
                          ", and without a known outcome ", count.perhaps);
  }
}

}  // namespace quorum::sim
