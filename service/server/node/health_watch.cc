// The difficult part is the margin: may this node stop, or may the next node of a rolling restart
// stop, without a partition losing its majority? Only the leader of a partition knows which of its
// voters are alive, and the leaders are spread over all nodes. So every node publishes the counts
// of the partitions that it leads, and this class asks the other nodes for theirs and adds them up.
//
// Missing answers are the trap. If the leader of a partition has not answered, that partition may
// be the one that would lose its majority. The margin is therefore unknown, and counts as "no",
// until the leader of every partition here has answered.

#include "service/server/node/health_watch.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/check.h"

namespace quorum::server {
namespace {

// How often the other nodes are asked: by a ready node, by another one, and while a start waits for
// the answers (health_pace.h).
constexpr Duration kAskPeriod = std::chrono::seconds(1);
constexpr Duration kAskPeriodAtStart = std::chrono::milliseconds(250);
constexpr Duration kAskPeriodInHaste = std::chrono::milliseconds(50);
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

// The partitions in which this disk has to take the vote of an earlier one, by the catalog.
struct Successions {
  // The controller has not given them to this disk yet, because it limits its moves.
  size_t queued = 0;
  // They move to this disk. Their replicas here may not be open yet, or may know no leader yet.
  size_t moving = 0;
};

// A partition that has lost its majority does not count, because its move cannot end.
Successions CountSuccessions(const controller::CatalogView& view, const ReplicaKey& self) {
  Successions found;
  std::set<ReplicaKey> others;
  for (const controller::NodeView& node : view.Nodes()) {
    if (node.key != self) others.insert(node.key);
  }
  const size_t all = CountPartitions(view, true, [&](const controller::PartitionView& partition) {
    const std::vector<ReplicaKey>& keys = partition.assignment;
    const bool queued = NamesEarlierDisk(keys, self);
    const bool moves =
        NamesEarlierDisk(partition.leaving, self) && std::count(keys.begin(), keys.end(), self) > 0;
    if (!partition.created || (!queued && !moves)) return false;
    const auto left = std::count_if(keys.begin(), keys.end(),
                                    [&](const ReplicaKey& key) { return others.count(key) > 0; });
    if (static_cast<size_t>(left) <= keys.size() / 2) return false;
    if (queued) ++found.queued;
    return true;
  });
  found.moving = all - found.queued;
  return found;
}

// Leaves out drained nodes, which may have stopped permanently.
std::set<NodeId> PeersInService(const controller::CatalogView& view, NodeId self) {
  std::set<NodeId> peers;
  for (const controller::NodeView& node : view.Nodes()) {
    if (node.key.id != self && !node.drained()) peers.insert(node.key.id);
  }
  return peers;
}

}  // namespace

std::string TopicName(const controller::CatalogView& catalog, TopicId id) {
  const auto topic = catalog.FindTopic(id);
  return topic == nullptr ? absl::StrCat("#", id.value()) : topic->name;
}

bool IsMember(const controller::CatalogView& catalog, const ReplicaKey& key) {
  const auto nodes = catalog.Nodes();
  return std::any_of(nodes.begin(), nodes.end(),
                     [&key](const controller::NodeView& node) { return node.key == key; });
}

NodeMeters::Names NamesIn(const controller::CatalogView& catalog) {
  NodeMeters::Names names;
  names.topic = [&catalog](TopicId id) {
    const auto topic = catalog.FindTopic(id);
    return topic == nullptr ? std::nullopt : std::make_optional(topic->name);
  };
  names.node = [nodes = catalog.Nodes()](NodeId id) -> std::optional<std::string> {
    for (const controller::NodeView& node : nodes) {
      if (node.key.id == id) return absl::StrCat(id.value());
    }
    return std::nullopt;
  };
  return names;
}

HealthWatch::HealthWatch(Self self, const Parts& parts)
    : self_(std::move(self)),
      parts_(parts),
      poll_(self_.cluster_id, self_.key.id, parts.clock, parts.channels),
      started_at_(parts.clock.Now()) {}

bool HealthWatch::Update(HealthInputs inputs) {
  const MonoTime now = parts_.clock.Now();
  inputs.now = now;
  // This order matters: a replica whose quarantine ends in between counts as refilling already.
  AddQuarantined(now, &inputs);
  NoteEvents(inputs);
  const Census census = parts_.shards.census();
  AddStanding(census, &inputs);
  AddLostFiles(&inputs);
  const Heard heard = ExchangeReports(now, census);
  TellCuts(heard);
  inputs.cut_off =
      transport::WhyCutOff(heard, self_.key.id, PeersInService(parts_.catalog, self_.key.id));
  AddMargin(now, census, heard, &inputs);
  const bool became_ready = parts_.health.Update(inputs);
  if (became_ready) pace_.NoteReady();
  TellWhyNotReady(now);
  return became_ready;
}

size_t HealthWatch::CountUnreached() const {
  std::set<NodeId> lost;
  for (const auto& [node, reach] : reachable()) {
    if (!reach.reached) lost.insert(node);
  }
  if (lost.empty()) return 0;
  const auto is_lost = [&lost](const ReplicaKey& key) { return lost.count(key.id) > 0; };
  return CountPartitions(parts_.catalog, true, [&](const controller::PartitionView& partition) {
    return std::all_of(partition.assignment.begin(), partition.assignment.end(), is_lost) &&
           std::all_of(partition.leaving.begin(), partition.leaving.end(), is_lost);
  });
}

// The events of Kubernetes show only that a probe has failed, so the log must have the reasons.
void HealthWatch::TellWhyNotReady(MonoTime now) {
  const std::string why = parts_.health.WhyNotReady();
  LOG_IF(WARNING, not_ready_notice_.IsDue(now, why))
      << "not ready: " << absl::StrJoin(absl::StrSplit(why, '\n', absl::SkipEmpty()), " | ");
}

// Asks for a new census after each event that makes the last one misleading.
void HealthWatch::NoteEvents(const HealthInputs& inputs) {
  uint64_t refills = 0;
  for (const ShardStats* stats : parts_.shards.stats()) refills += stats->refills.load();
  const MonoTime now = parts_.clock.Now();
  if (std::exchange(refills_, refills) != refills) refilled_at_ = now;
  if (inputs.caught_up && !registered_at_.has_value()) registered_at_ = now;
  const bool recount_requested = parts_.board.TakeRecountRequest();
  if (recount_requested) pace_.NoteRecountRequest(now);
  if (recount_requested || refilled_at_ == now || registered_at_ == now)
    parts_.shards.AskForCensus(now);
}

void HealthWatch::AddStanding(const Census& census, HealthInputs* inputs) {
  // Replicas that the census has missed must not make the node look ready.
  const bool misses_replicas = census.replicas != parts_.shards.replica_count();
  const bool misses_refill = refilled_at_.has_value() && census.as_of < *refilled_at_;
  inputs->in_step = census.in_step;
  inputs->catching_up = std::max<size_t>(census.catching_up, misses_replicas ? 1 : 0);
  inputs->lag = census.lag;
  inputs->loading = census.loading_members;
  inputs->refilling = std::max<size_t>(census.refilling, misses_refill ? 1 : 0);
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
  const std::vector<std::string>& vital = inputs->lost_vital_files;
  const size_t count = vital.size() + inputs->lost_record_files.size();
  const bool is_news = count > std::exchange(told_lost_files_, count);
  if (count == 0) return;
  const std::string text = absl::StrCat(
      count, " files of the data directory are lost, the first is ",
      (vital.empty() ? inputs->lost_record_files : vital).front(),
      vital.empty()
          ? "; `quorumd verify` names the partitions whose batches they held"
          : "; this node acknowledges no records, and cannot start again, so run "
            "`quorumctl backup` before you stop it. A rename brings a moved file back, but "
            "a copy does not");
  LOG_IF(ERROR, is_news) << text;
  inputs->faults.push_back(text);
}

std::set<NodeId> HealthWatch::NodesToAsk() {
  const auto departed = std::exchange(departed_, {});
  const std::map<NodeId, transport::PeerReach> peers = reachable();
  std::set<NodeId> others;
  for (const controller::NodeView& node : parts_.catalog.Nodes()) {
    const auto peer = peers.find(node.key.id);
    const bool is_down = departed.count({node.key, node.incarnation}) > 0 ||
                         (peer != peers.end() && !peer->second.reached);
    if (node.drained() && is_down) {
      departed_.emplace(node.key, node.incarnation);
    } else if (node.key.id != self_.key.id) {
      others.insert(node.key.id);
    }
  }
  return others;
}

HealthWatch::Heard HealthWatch::ExchangeReports(MonoTime now, const Census& census) {
  const std::set<NodeId> others = NodesToAsk();
  const Duration calm = parts_.health.ready() ? kAskPeriod : kAskPeriodAtStart;
  if (now >= asked_at_ + (pace_.PollsFast(now) ? kAskPeriodInHaste : calm)) {
    asked_at_ = now;
    std::optional<MonoTime> oldest;
    if (registered_at_.has_value()) oldest = pace_.OldestCount(*registered_at_, now);
    // A node that starts may not know its partners yet, for example because its disk is new.
    std::set<NodeId> partners = parts_.health.was_ready() ? census.voters : others;
    partners.insert(census.leaders.begin(), census.leaders.end());
    poll_.Ask(others, partners, oldest);
    parts_.channels.DropUnused();
  }
  Heard heard = poll_.Collect(others);
  reachable_.Set(heard.peers);
  const transport::MarginReport own{census.margin, census.as_of, heard.reached};
  parts_.board.Set(own);
  heard.reports[self_.key.id] = own;
  return heard;
}

// The leaders here need the cuts between all nodes, because any two voters may have to elect the
// next leader.
void HealthWatch::TellCuts(const Heard& heard) {
  shard::Cuts cuts;
  for (const auto& [from, report] : heard.reports) {
    for (const auto& [to, at] : report.reached) {
      if (!at.has_value()) cuts.emplace(from, to);
    }
  }
  if (told_cuts_ == cuts) return;
  told_cuts_.reset();
  if (parts_.shards.PostAll([&cuts] { return shard::ShardCall(shard::CutsCall{cuts}); })) {
    told_cuts_ = std::move(cuts);
  }
}

void HealthWatch::AddMargin(MonoTime now, const Census& census, const Heard& heard,
                            HealthInputs* inputs) {
  transport::VoterMargin sum;
  for (const auto& [node, report] : heard.reports) sum.Add(report.margin);
  cluster_margin_.Set(sum);
  if (!self_.await_voters) return;
  const transport::VoterMargin::Node own = sum.Of(self_.key.id);
  inputs->margin.reset();
  if (KnowsMargin(census, heard)) inputs->margin = HealthInputs::Margin{own.assigned, own.live};
  weak_since_ = own.weak == 0 ? std::nullopt : std::make_optional(weak_since_.value_or(now));
  inputs->weak = own.weak;
  inputs->weakness = own.weakness;
  inputs->weak_for = now - weak_since_.value_or(now);
  inputs->not_reached_by = NotReachedBy(census, heard);
  if (parts_.health.was_ready()) return;
  const Successions successions = CountSuccessions(parts_.catalog, self_.key);
  inputs->replacing = successions.queued + std::max(successions.moving, census.replacing);
}

// The margin is unknown if a replica here knows no leader, or if a leader has not answered with
// counts that are new enough. A new, empty disk knows no leaders yet, so `heard.complete` demands
// that all nodes were asked.
bool HealthWatch::KnowsMargin(const Census& census, const Heard& heard) const {
  if (!registered_at_.has_value() || census.leaderless > 0 || !heard.complete) return false;
  const auto has_answered = [&heard](NodeId node) { return heard.reports.count(node) > 0; };
  const auto is_new = [this](const auto& entry) { return entry.second.as_of >= *registered_at_; };
  return std::all_of(census.leaders.begin(), census.leaders.end(), has_answered) &&
         std::all_of(heard.reports.begin(), heard.reports.end(), is_new);
}

// A cut shows only when a call has timed out, and a quick restart is over by then. So a start waits
// for proof. Nodes that are silent, or whose version gives no proof, are not waited for.
std::vector<NodeId> HealthWatch::NotReachedBy(const Census& census, const Heard& heard) const {
  std::vector<NodeId> nodes;
  for (const auto& [node, report] : heard.reports) {
    const auto found = report.reached.find(self_.key.id);
    if (found == report.reached.end() || census.voters.count(node) == 0) continue;
    const bool proved = found->second.has_value() && *found->second >= started_at_;
    if (!proved) nodes.push_back(node);
  }
  return nodes;
}

HttpPages::Pages HealthPages(NodeHealth& health, bool secured) {
  const auto answer = [](bool good, const std::string& why) {
    return good ? HttpAnswer{200, "ok\n"} : HttpAnswer{503, why};
  };
  HttpPages::Pages pages;
  pages["/livez"] = [&health, answer] {
    return answer(health.live(), "an event loop of the process hangs\n");
  };
  pages["/readyz"] = [&health, answer] { return answer(health.ready(), health.WhyNotReady()); };
  pages["/readyz/connected"] = [&health, answer] {
    return answer(health.connected(), health.WhyNotConnected());
  };
  pages["/stoppable"] = [&health, answer] {
    return answer(health.stoppable(), health.WhyNotStoppable());
  };
  using Stage = StopNotice::Stage;
  for (const auto& [name, stage] :
       {std::pair("none", Stage::kNone), std::pair("wanted", Stage::kWanted),
        std::pair("begun", Stage::kBegun)}) {
    pages[absl::StrCat("/stop-notice/", name)] = [&health, answer, secured, reached = stage] {
      secured ? health.stop_notice().AddUnauthorized(reached) : health.stop_notice().Set(reached);
      return answer(true, "");
    };
  }
  return pages;
}

}  // namespace quorum::server
