// The difficult part is the margin: may this node stop, or may the next node of a rolling restart
// stop, without a partition losing its majority? Only the leader of a partition knows which of its
// voters are alive, and the leaders are spread over all nodes. So every node publishes the counts
// of the partitions that it leads, and this class asks all other nodes for theirs and adds them up.
//
// Missing answers are the trap. If the leader of a partition has not answered, that partition may
// be the one that would lose its majority. The margin is therefore unknown, and counts as "no",
// until the leader of every partition here has answered.

#include "service/server/health/health_watch.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/base/format_level.h"

namespace quorum::server {
namespace {

// How often the other nodes are asked. At the start it is more often, because a rolling restart
// waits for this node.
constexpr Duration kAskPeriod = std::chrono::seconds(1);
constexpr Duration kAskPeriodAtStart = std::chrono::milliseconds(250);
// The time after which the reports of the leaders are new enough. They count their voters once a
// second, so before that they may still count the disk that this one replaces.
constexpr Duration kSettleTime = std::chrono::milliseconds(2500);
// A quarantined replica is logged with the name of its topic. The log line waits this long for the
// catalog, which tells the name.
constexpr Duration kNameWait = std::chrono::seconds(10);
// The number of replicas that the health page names. The log names all of them.
constexpr size_t kNamedMax = 10;

// Counts the partitions for which `counts` is true; the catalog itself only with `internal`. Reads
// the catalog in pages.
template <typename Counts>
size_t CountPartitions(const controller::CatalogView& view, bool internal, const Counts& counts) {
  constexpr size_t kPage = 1'000;
  size_t count = 0;
  std::string after;
  for (;;) {
    const auto topics = view.ListTopics(after, kPage);
    for (const auto& topic : topics) {
      if (topic->internal && !internal) continue;
      const auto& partitions = topic->partitions;
      count += static_cast<size_t>(std::count_if(partitions.begin(), partitions.end(), counts));
    }
    if (topics.size() < kPage) return count;
    after = topics.back()->name;
  }
}

// Counts the replicas that the catalog assigns to `self`, without the replica of the catalog
// itself.
size_t CountAssigned(const controller::CatalogView& view, const ReplicaKey& self) {
  return CountPartitions(view, false, [&self](const controller::PartitionView& partition) {
    return std::count(partition.assignment.begin(), partition.assignment.end(), self) > 0;
  });
}

// True if one of the replicas has the node id of `self` and another disk.
bool NamesEarlierDisk(const std::vector<ReplicaKey>& keys, const ReplicaKey& self) {
  return std::any_of(keys.begin(), keys.end(),
                     [&self](const ReplicaKey& key) { return key.id == self.id && key != self; });
}

bool ReplacesADisk(const controller::CatalogView& view, const ReplicaKey& self) {
  return CountPartitions(view, true, [&self](const controller::PartitionView& partition) {
           return NamesEarlierDisk(partition.assignment, self) ||
                  NamesEarlierDisk(partition.leaving, self);
         }) > 0;
}

// Counts the partitions that the controller will give to this disk, but has not yet, because it
// limits its moves. They have no replica here that could count itself. A partition that has lost
// its majority does not count, because its move cannot end.
size_t CountQueued(const controller::CatalogView& view, const ReplicaKey& self) {
  if (view.FormatLevel() < kLevelOfVoterChanges) return 0;
  std::set<ReplicaKey> current;
  for (const controller::NodeView& node : view.Nodes()) current.insert(node.key);
  return CountPartitions(view, true, [&](const controller::PartitionView& partition) {
    const std::vector<ReplicaKey>& keys = partition.assignment;
    if (!partition.created || !NamesEarlierDisk(keys, self)) return false;
    const auto left = std::count_if(keys.begin(), keys.end(),
                                    [&](const ReplicaKey& key) { return current.count(key) > 0; });
    return static_cast<size_t>(left) > keys.size() / 2;
  });
}

}  // namespace

std::string TopicName(const controller::CatalogView& catalog, TopicId id) {
  const auto topic = catalog.FindTopic(id);
  return topic == nullptr ? absl::StrCat("#", id.value()) : topic->name;
}

HealthWatch::HealthWatch(Self self, const Parts& parts)
    : self_(std::move(self)), parts_(parts), poll_(self_.cluster_id, parts.clock, parts.channels) {}

bool HealthWatch::Update(HealthInputs inputs) {
  const MonoTime now = parts_.clock.Now();
  // This order matters: a replica whose quarantine ends in between counts as refilling already.
  AddQuarantined(now, &inputs);
  AddStanding(&inputs);
  AddLostFiles(&inputs);
  AddMargin(now, &inputs);
  return parts_.health.Update(inputs);
}

void HealthWatch::AddStanding(HealthInputs* inputs) {
  const ShardPool::Standing standing = parts_.shards.standing();
  inputs->in_step = standing.in_step;
  inputs->catching_up = standing.catching_up;
  inputs->lag = standing.lag;
  inputs->loading = standing.loading;
  inputs->refilling = standing.refilling;
  if (inputs->caught_up && !parts_.health.ready()) {
    inputs->assigned = CountAssigned(parts_.catalog, self_.key);
  }
}

void HealthWatch::AddQuarantined(MonoTime now, HealthInputs* inputs) {
  std::map<PartitionId, MonoTime> still;
  size_t unnamed = 0;
  for (const QuarantinedReplica& replica : parts_.shards.Quarantined()) {
    const std::string topic = parts_.topic_name(replica.partition.topic);
    const std::string name = absl::StrCat(topic, ":", replica.partition.index);
    const auto known = quarantined_.find(replica.partition);
    MonoTime since = known == quarantined_.end() ? now : known->second;
    const bool named = !absl::StartsWith(topic, "#") || now - since >= kNameWait;
    if (since != kNever && named) {
      LOG(ERROR) << "[p=" << name
                 << "] quarantined, it neither votes nor serves: " << replica.reason;
      since = kNever;
    }
    still[replica.partition] = since;
    if (still.size() <= kNamedMax) {
      inputs->faults.push_back(absl::StrCat(name, " is quarantined here: ", replica.reason));
    } else {
      ++unnamed;
    }
  }
  if (unnamed > 0) {
    inputs->faults.push_back(absl::StrCat(unnamed, " more replicas are quarantined; see the log"));
  }
  quarantined_ = std::move(still);
}

void HealthWatch::AddLostFiles(HealthInputs* inputs) {
  const std::vector<std::string> lost = lost_files_.Get();
  if (lost.empty()) return;
  const std::string text =
      absl::StrCat(lost.size(), " files of the data directory are lost, the first is ",
                   lost.front(), "; `quorumd verify` names the partitions whose batches they held");
  LOG_IF(ERROR, lost.size() > told_lost_files_) << text;
  told_lost_files_ = std::max(told_lost_files_, lost.size());
  inputs->faults.push_back(text);
}

void HealthWatch::AddMargin(MonoTime now, HealthInputs* inputs) {
  const ShardPool::Voters voters = parts_.shards.voters();
  parts_.board.Set(voters.margin);
  std::vector<NodeId> others;
  for (const controller::NodeView& node : parts_.catalog.Nodes()) {
    if (node.key.id != self_.key.id) others.push_back(node.key.id);
  }
  if (now >= ask_at_) {
    ask_at_ = now + (parts_.health.ready() ? kAskPeriod : kAskPeriodAtStart);
    poll_.Ask(others);
  }
  if (inputs->caught_up && !settled_at_.has_value()) {
    settled_at_ = now + (ReplacesADisk(parts_.catalog, self_.key) ? kSettleTime : Duration::zero());
  }
  transport::MarginPoll::Heard heard = poll_.Sum(others);
  heard.margin.Add(voters.margin);
  cluster_margin_.Set(heard.margin);
  if (!self_.await_voters) return;
  const size_t queued = parts_.health.was_ready() ? 0 : CountQueued(parts_.catalog, self_.key);
  // The last of these replicas needs a moment to open and to find its leader.
  if (queued > 0) opened_at_ = now + kSettleTime;
  inputs->replacing = std::max<size_t>(voters.replacing + queued, now < opened_at_ ? 1 : 0);
  const bool settled = settled_at_.has_value() && now >= *settled_at_;
  inputs->margin = settled ? JudgeMargin(heard, voters) : std::nullopt;
}

// The margin is unknown if a replica here knows no leader, or if a leader has not answered. A new,
// empty disk knows no leaders yet, so `heard.complete` demands that all nodes were asked.
std::optional<HealthInputs::Margin> HealthWatch::JudgeMargin(
    const transport::MarginPoll::Heard& heard, const ShardPool::Voters& voters) const {
  if (voters.leaderless > 0 || !heard.complete) return std::nullopt;
  for (const NodeId& leader : voters.leaders) {
    if (std::find(heard.nodes.begin(), heard.nodes.end(), leader) == heard.nodes.end()) {
      return std::nullopt;
    }
  }
  const transport::VoterMargin::Node own = heard.margin.Of(self_.key.id);
  return HealthInputs::Margin{own.assigned, own.live};
}

HttpPages::Pages HealthPages(const NodeHealth& health) {
  const auto answer = [](bool good, const std::string& why) {
    return good ? HttpAnswer{200, "ok\n"} : HttpAnswer{503, why};
  };
  HttpPages::Pages pages;
  pages["/livez"] = [&health, answer] {
    return answer(health.live(), "an event loop of the process hangs\n");
  };
  pages["/readyz"] = [&health, answer] { return answer(health.ready(), health.WhyNotReady()); };
  pages["/stoppable"] = [&health, answer] {
    return answer(health.stoppable(), health.WhyNotStoppable());
  };
  return pages;
}

}  // namespace quorum::server
